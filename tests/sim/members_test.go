package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/history"
	"github.com/dsvault/dsv/tests/kit/long"
)

// Nodes take the places of others while some follow the log late. Who was removed goes on, cut off from
// the log, and does not know it. Every answer must fit one order.
func TestMembersChange(t *testing.T) {
	long.Only(t)
	for _, q := range []dsv.Quorum{{K: 2, N: 4, W: 3}, {K: 3, N: 5, W: 4}} {
		t.Run(fmt.Sprintf("%d of %d", q.K, q.N), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { membersChange(t, q) })
		})
	}
}

// serving are the nodes that clients ask.
type serving struct {
	mu    sync.Mutex
	nodes []asked
}

type asked struct {
	*gateway.Secrets
	session *gateway.Session
}

func (s *serving) add(n *core.Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nodes = append(s.nodes, asked{n.Gateway.Secrets, n.Session()})
}

func (s *serving) any(r *rand.Rand) asked {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.nodes[r.IntN(len(s.nodes))]
}

func membersChange(t *testing.T, q dsv.Quorum) {
	const changes = 4
	r := rand.New(rand.NewPCG(*seed, uint64(q.N)))
	c := core.New(t, core.Options{Nodes: q.N + changes, NonMembers: changes, Quorum: q, Repair: true})
	s, h := &serving{}, history.New()
	for _, n := range c.Nodes[:q.N] {
		s.add(n)
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var wg sync.WaitGroup
	for id := range clients {
		wg.Go(func() {
			r := rand.New(rand.NewPCG(*seed, uint64(100+id)))
			for i := 0; ctx.Err() == nil; i++ {
				time.Sleep(time.Duration(r.IntN(100)) * time.Millisecond)
				at, in := s.any(r), history.Input{Key: fmt.Sprintf("K%d", r.IntN(3)), Value: fmt.Sprintf("v-%d-%d", id, i), Kind: history.Get}
				if r.IntN(3) == 0 {
					in.Kind = history.Put
				}
				h.Do(id, in, func() history.Output { return at.do(in) })
			}
		})
	}
	for i, fresh := range c.Nodes[q.N:] {
		fresh.Start()
		old := c.Config().Members[r.IntN(q.N)]
		next, _, err := c.ConfigWithMember(fresh).AssignLearners(old, fresh.ID)
		c.Must(err)
		c.ActivateConfig(next, commitlog.Control)
		c.Eventually(5*time.Minute, func() error {
			if !fresh.Rep.Freshness.InSync() {
				return fmt.Errorf("%s lacks %d shards: %v", fresh.ID, fresh.Rep.Inspector.Stats().Missing, fresh.Rep.Health.Check(health.DelaysStart))
			}
			return nil
		})
		s.add(fresh)
		late := r.IntN(q.N + i + 1)
		gone := slices.IndexFunc(c.Nodes, func(n *core.Node) bool { return n.ID == old })
		c.CutLog(gone)
		c.CutLog(late)
		c.ActivateConfig(c.Config().RemoveMember(old), 0, commitlog.Control)
		time.Sleep(time.Duration(500+r.IntN(5000)) * time.Millisecond)
		if late != gone && slices.Contains(c.Config().Members, c.Nodes[late].ID) {
			c.HealLog(late)
		}
		time.Sleep(time.Duration(r.IntN(5000)) * time.Millisecond)
	}
	stop()
	wg.Wait()
	if err := h.Check(time.Hour); err != nil {
		t.Error(err)
	}
	if n := h.Count(history.OK); n < 300 {
		t.Errorf("only %d operations took effect", n)
	}
	t.Logf("seed %d: %d operations counted", *seed, h.Len())
}

func (a asked) do(in history.Input) history.Output {
	path := core.Path("app", in.Key)
	if in.Kind == history.Get {
		f, err := a.Get(context.Background(), a.session, path, dsv.ReadOptions{})
		if err != nil {
			return history.Output{Outcome: outcomeOf(err)}
		}
		return history.Output{Version: f.Version, Value: string(f.Value.Reveal())}
	}
	wr, err := a.Write(context.Background(), a.session, path.NS, dsv.Op{Kind: dsv.OpPut, Key: path.Key, Value: dsv.SecretOf([]byte(in.Value))}, gateway.Meta{})
	if err != nil {
		return history.Output{Outcome: outcomeOf(err)}
	}
	return history.Output{Version: wr.Version}
}
