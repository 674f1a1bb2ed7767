package coordinator_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/coordinator"
	"github.com/dsvault/dsv/internal/dotenv"
	"github.com/dsvault/dsv/tests/core"
)

// The bound on work leaves room for the largest files that people have, in every dialect.
func TestLargeFilesAreRendered(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "K", "p@ss word")
		put(t, n, "PEM", strings.Repeat(strings.Repeat("x", 63)+"\n", dsv.MaxValue/64))
		many := "HOST=db\n"
		for i := range dotenv.MaxSecret {
			many += fmt.Sprintf("# the database of customer %d\nURL_%[1]d=\"postgres://app:urlencode(K)@${HOST}/customer%[1]d\"\n", i)
		}
		for _, dialect := range dotenv.Dialects() {
			for _, text := range []string{many, "PEM=secret(PEM)\n"} {
				if dialect == "docker" && text != many { // it has no line ends
					continue
				}
				if e, err := coordinator.Env(ctx, n.Coord, n.Session(), path("K").NS, dsv.EnvRequest{Text: []byte(text), Dialect: dialect}, coordinator.Meta{}); err != nil || len(e.Rendered) < 100_000 {
					t.Errorf("%s, %.10q: %d bytes, %.200v", dialect, text, len(e.Rendered), err)
				}
			}
		}
	})
}

// The work on a file ends when its caller hangs up, or has used up his share of memory.
func TestWorkOnAFileEndsWithTheRequest(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, full := c.Nodes[0], errors.New("the share is used up")
		for _, want := range []error{coordinator.ErrLate, full} {
			request, hangUp := context.WithCancel(ctx)
			s, calls := n.Session(), 0
			s.Hold = func(int) error {
				if calls++; calls == 3000 && want == full {
					return full
				} else if calls == 3000 {
					hangUp()
				}
				return nil
			}
			_, err := coordinator.Env(request, n.Coord, s, path("K").NS, dsv.EnvRequest{Text: []byte(strings.Repeat("A=x\n", 1000))}, coordinator.Meta{})
			if hangUp(); err != want || calls != 3000 {
				t.Errorf("%v after %d passes, want %v", err, calls, want)
			}
		}
	})
}

// A list that looks through many deleted names waits for its token's turn. A page of live ones does not.
func TestLongScansTakeTurns(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, ns := c.Nodes[0], path("K").NS
		for i := range 10 {
			for _, kind := range []dsv.OpKind{dsv.OpCreate, dsv.OpDelete} {
				ops := make([]dsv.Op, dsv.MaxBatchOps)
				for j := range ops {
					if ops[j] = (dsv.Op{Kind: kind, Key: path(fmt.Sprint("K", i, "_", j)).Key}); kind == dsv.OpCreate {
						ops[j].Value = dsv.SecretOf([]byte("v"))
					}
				}
				_, err := n.Coord.Batch(ctx, n.Session(), ns, ops, coordinator.Meta{})
				c.Must(err)
			}
		}
		list := func(ctx context.Context, deleted bool) (time.Duration, error) {
			began := time.Now()
			_, err := n.Coord.List(ctx, n.Session(), ns, dsv.ListOptions{Limit: 1000, Deleted: deleted, Consistency: dsv.Local})
			return time.Since(began), err
		}
		end, err := n.Coord.Turn(ctx, n.Session())
		c.Must(err)
		time.AfterFunc(time.Second, end)
		if took, err := list(ctx, true); took > 0 || err != nil {
			t.Errorf("one page: %v after %v", err, took)
		}
		if took, err := list(ctx, false); took != 2*time.Second || err != nil {
			t.Errorf("all names: %v after %v", err, took)
		}
		gone, hangUp := context.WithCancel(ctx)
		hangUp()
		_, err = list(gone, false)
		kind(t, "a list that nobody waits for", err, dsv.KindUnavailable)
	})
}
