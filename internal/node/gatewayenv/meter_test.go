package gatewayenv_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/node/gatewayenv"
	shared "github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// The bound on work leaves room for the largest files that people have, in every dialect.
func TestLargeFilesAreRendered(t *testing.T) {
	long.Only(t)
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
				if e, err := gatewayenv.Process(ctx, n.Gateway.Secrets, n.Session(), request(dsv.EnvRequest{Text: []byte(text), Dialect: dialect}, "")); err != nil || len(e.Rendered) < 100_000 {
					t.Errorf("%s, %.10q: %d bytes, %.200v", dialect, text, len(e.Rendered), err)
				}
			}
		}
	})
}

// The work on a file ends when its caller hangs up, or has used up its quota of memory.
func TestWorkOnAFileEndsWithTheRequest(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, full := c.Nodes[0], errors.New("the share is used up")
		for _, want := range []error{shared.ErrTimeout, full} {
			ctx, hangUp := context.WithCancel(ctx)
			s, calls := n.Session(), 0
			s.ChargeMemory = func(int) error {
				if calls++; calls == 3000 && want == full {
					return full
				} else if calls == 3000 {
					hangUp()
				}
				return nil
			}
			_, err := gatewayenv.Process(ctx, n.Gateway.Secrets, s, plain(strings.Repeat("A=x\n", 1000)))
			if hangUp(); err != want || calls != 3000 {
				t.Errorf("%v after %d passes, want %v", err, calls, want)
			}
		}
	})
}

// Rendering this file without a bound would take minutes. The test needs real time.
func TestRenderingEnds(t *testing.T) {
	long.Only(t)
	c := core.New(t, core.Options{})
	text := "U=https://h/" + strings.Repeat("a", 65000) + "\nV=${U}?" + strings.Repeat("a=secret(S|default '+'|urlencode)&", 43) + "\n"
	for i := range 115 {
		text += fmt.Sprintf("W%d=${V}x\n", i)
	}
	n, began := c.Nodes[0], time.Now()
	_, err := gatewayenv.Process(ctx, n.Gateway.Secrets, n.Session(), plain(text))
	if took := time.Since(began); dsv.KindOf(err) != dsv.KindTooLarge || took > time.Minute {
		t.Errorf("after %v: %.200v", took, err)
	}
	t.Log(time.Since(began))
}
