package endtoend

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/e2etest"
	"github.com/dsvault/dsv/tests/kit/history"
	"github.com/dsvault/dsv/tests/kit/long"
)

// Clients crash in the middle of writes, and nodes are killed. In the long form, one also loses its directory.
func TestLinearizableThroughCrashes(t *testing.T) {
	others := []dsv.Quorum{{N: 3, K: 2, W: 3}, four, {N: 7, K: 3, W: 5}}
	for _, q := range long.Choose(nil, others) {
		t.Run(fmt.Sprint(q.N, " nodes"), func(t *testing.T) { newSite(t, q).crashUnderLoad(t) })
	}
	t.Run("5 nodes", shared(t).crashUnderLoad)
}

func (s *site) crashUnderLoad(t *testing.T) {
	q := s.Config.Q
	load := s.startLoad(t)
	for round := range long.Choose(1, 3) {
		victims := rand.Perm(q.N)[:max(1, q.N-q.W)]
		for _, i := range victims {
			must(t, s.Node(i).Kill())
		}
		if q.W < q.N {
			load.await(t)
		}
		if round == 2 {
			must(t, os.RemoveAll(s.DataDir(victims[0])))
		}
		for _, i := range victims {
			must(t, s.Node(i).Start())
		}
		must(t, s.WaitAll(t.Context()))
		load.await(t)
	}
	load.check(t)
}

// load is some clients that work on a few secrets, and their history.
type load struct {
	*history.Recorder
	honest  *client.Client
	paths   []dsv.Path
	writes  atomic.Int64 // that have succeeded
	crashes atomic.Int64
	stop    func()
}

// crashKey is the key of a *crash in the context of an operation.
type crashKey struct{}

// crash ends a client after some of its requests: it sends nothing more, and hears nothing.
type crash struct {
	left   atomic.Int32
	cancel context.CancelFunc
}

func crashing(x exchange) e2etest.Reply {
	c, _ := x.Context().Value(crashKey{}).(*crash)
	if c == nil || x.URL.Path == e2e.PathConfig {
		return x.truth()
	}
	left := c.left.Add(-1)
	if left > 0 {
		return x.truth()
	}
	c.cancel()
	if left == 0 {
		x.truth()
	}
	return unavailable(x)
}

// startLoad returns when the load is under way.
func (s *site) startLoad(t *testing.T) *load {
	l := &load{Recorder: history.New(), honest: s.honest(t)}
	namespaces := []dsv.Namespace{newPath().NS, newPath().NS}
	for i := range long.Choose(4, 12) {
		l.paths = append(l.paths, crypt.Must(dsv.ParsePath(namespaces[i%2].String(), fmt.Sprint("KEY_", i))))
	}
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	l.stop = func() {
		cancel()
		clients.Wait()
	}
	const callers = 3 // of each client, so that gets share requests
	for i := range long.Choose(1, 2) {
		c := connect(t, s.pinned, behavior(crashing).transport())
		for j := range callers {
			clients.Go(func() { l.work(ctx, t, i*callers+j, c) })
		}
	}
	t.Cleanup(l.stop)
	l.await(t)
	return l
}

func (l *load) work(ctx context.Context, t *testing.T, id int, c *client.Client) {
	// Each unknown outcome can double the time of the check.
	maxUnknown := 3 * len(l.paths)
	const maxRequests = 12 // of a write with five nodes
	random := rand.New(rand.NewPCG(rand.Uint64(), 0))
	for n := 0; ctx.Err() == nil; n++ {
		path := l.paths[random.IntN(len(l.paths))]
		in := history.Random(random, path.String())
		in.Value = fmt.Sprint(id, "-", n)
		writes := in.Kind != history.Get && in.Kind != history.GetVersion
		life, cancel := context.WithCancel(ctx)
		if writes && random.IntN(8) == 0 && l.Count(history.Unknown) < maxUnknown {
			end := &crash{cancel: cancel}
			end.left.Store(1 + random.Int32N(maxRequests))
			life = context.WithValue(life, crashKey{}, end)
		}
		l.Do(id, in, func() history.Output {
			out, err := history.Execute(life, c, path, in)
			switch {
			case life.Err() != nil:
				l.crashes.Add(1)
			case err == nil && writes:
				l.writes.Add(1)
			case out.Outcome == history.Unknown && dsv.KindOf(err) != dsv.KindUnknownOutcome:
				t.Errorf("%v of %v: %v", in.Kind, path, err)
			}
			return out
		})
		cancel()
	}
}

// await waits until more writes have succeeded.
func (l *load) await(t *testing.T) {
	t.Helper()
	goal := l.writes.Load() + long.Choose[int64](15, 60)
	must(t, cluster.Retry(t.Context(), waitTimeout, func() error {
		if l.writes.Load() < goal {
			return errors.New("too few writes succeed")
		}
		return nil
	}))
}

// check ends the load, reads every secret, and checks the history.
func (l *load) check(t *testing.T) {
	t.Helper()
	l.stop()
	for _, path := range l.paths {
		in := history.Input{Key: path.String(), Kind: history.Get}
		l.Do(0, in, func() history.Output {
			out, err := history.Execute(t.Context(), l.honest, path, in)
			if out.Outcome != history.NotFound {
				must(t, err)
			}
			return out
		})
	}
	must(t, l.Check(waitTimeout))
	t.Logf("%d operations, %d crashes of clients, %d unknown outcomes", l.Len(), l.crashes.Load(), l.Count(history.Unknown))
}
