package sim

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/rekey"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/tests/kit/long"
)

var sleepers = flag.Uint64("sleepers", 1, "how many seeds TestASleeperAndTheOperator plays")

// One node sleeps while the operator does random things with keys, tokens, disks and logs. Then it wakes.
// No read may give an old or destroyed value, no revoked token may read, and all nodes must end with just their shards.
func TestASleeperAndTheOperator(t *testing.T) {
	long.Only(t)
	for s := *seed; s < *seed+*sleepers; s++ {
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) { sleeper(t, dir, s) })
		})
	}
}

func sleeper(t *testing.T, dir string, seed uint64) {
	rnd := rand.New(rand.NewPCG(seed, 9))
	var buf bytes.Buffer
	out := lockedWriter{new(sync.Mutex), &buf}
	w := &world{options: options{quorum: dsv.Quorum{N: 5, K: 3, W: 4}, partitions: 1, tls: true}}
	w.build(t, dir, out)
	var story []string
	defer func() {
		t.Log(strings.Join(story, ", "))
		if t.Failed() {
			t.Log(tail(buf.String(), 4000))
		}
	}()
	defer w.close()
	time.Sleep(5 * time.Second)
	ctx := context.Background()
	want, gone, revoked := map[string]string{}, map[string]bool{}, []auth.Token{}
	until := func(what string, f func() error) {
		var err error
		for range 200 {
			if err = f(); err == nil {
				return
			}
			w.restartFor(time.Second)
		}
		t.Fatalf("%s: %v", what, err)
	}
	write := func(op dsv.Op, key string) {
		p := simPath(key)
		op.Key = p.Key
		until("write", func() error {
			c, s, ok := w.session(rnd.IntN(4))
			if !ok {
				return fmt.Errorf("no session")
			}
			_, err := c.Secrets.Write(ctx, s, p.NS, op, gateway.Meta{})
			return err
		})
	}
	n := 0
	put := func() string {
		n++
		k := fmt.Sprint("K1-", n)
		write(dsv.Op{Kind: dsv.OpPut, Value: dsv.SecretOf([]byte(k))}, k)
		want[k] = k
		return k
	}
	admin := func(s *auth.Setting) {
		text, _ := os.ReadFile(w.lay.AdminToken())
		a, _ := auth.ParseToken(bytes.TrimSpace(text))
		until("setting", func() error {
			c, _, ok := w.session(0)
			if !ok {
				return fmt.Errorf("no session")
			}
			sc, err := c.Access.SettingScope()
			if err == nil {
				a.Sign(auth.SigningScope(s, sc), s)
				_, err = c.Access.PutSetting(ctx, auth.ToAPISetting(s))
			}
			return err
		})
	}
	awaitInSync := func(count int) {
		w.restartFor(2 * time.Second)
		until("whole", func() error {
			for _, s := range w.nodes[:count] {
				if !s.inSync() {
					if r := s.replica(); r != nil {
						return fmt.Errorf("%s is not whole: %v, %v, holes %d", s.id, r.Health.Check(health.DelaysStart), r.Health.Check(health.LogDamaged), r.Inspector.Stats().Missing)
					}
					return fmt.Errorf("%s has no replica", s.id)
				}
			}
			return nil
		})
	}
	var tokens []auth.Token
	var victims []string
	for range 3 {
		tok := auth.NewToken()
		s, _ := auth.Issue(tok, auth.TokenRequest{Name: "x", Prefixes: []string{""}, Verbs: []string{"read"}})
		admin(s)
		tokens, victims = append(tokens, tok), append(victims, put())
	}
	time.Sleep(2 * time.Second)
	if rnd.IntN(2) == 0 {
		w.stopNode(4)
	} else {
		w.kill(true, w.nodes[4])
	}
	newKey := func(id dsv.NodeID) {
		tool, key := w.openTool(out)
		defer tool.Close()
		c, cancel := context.WithTimeout(ctx, 2*time.Minute)
		defer cancel()
		w.must(rekey.Replace(c, tool, key, id))
	}
	for range 6 {
		op := pick(rnd, []string{"trim", "trim", "close", "delete", "operator", "newkey", "newkey5", "wipe", "revoke", "destroy", "crashall"})
		story = append(story, op)
		i := rnd.IntN(4)
		switch op {
		case "trim":
			rep := w.nodes[0].replica()
			at := rep.Partitions.Applied(0)
			for range 110 {
				_, _ = rep.Appender.Barrier(ctx, 0)
			}
			until("trim", func() error {
				if b := w.nodes[0].replica().Inspector.Stats().Partitions[0].Begin; b <= at {
					_, _ = rep.Appender.Barrier(ctx, 0)
					return fmt.Errorf("begin %d <= %d", b, at)
				}
				return nil
			})
		case "close":
			w.must(w.rebuildLog(out, rebuild.Options{Close: true, Newest: true}))
		case "delete":
			suffix := ""
			if g := w.nodes[0].replica().Log.Generation(); g > 0 {
				suffix = fmt.Sprint(".", g)
			}
			w.must(w.broker.Fake().DeleteTopic("sim.log" + suffix))
			w.must(w.broker.Fake().DeleteTopic("sim.control" + suffix))
			w.restartFor(15 * time.Second)
			w.must(w.rebuildLog(out, rebuild.Options{Newest: true}))
		case "operator":
			newKey("")
		case "newkey":
			w.stopNode(i)
			newKey(w.nodes[i].id)
			w.start(i)
		case "newkey5":
			newKey("n5")
		case "wipe":
			w.crash(i, true)
			w.start(i)
		case "crashall":
			w.kill(true, w.nodes[:4]...)
			for i := range 4 {
				w.start(i)
			}
		case "revoke":
			if len(tokens) > 0 {
				admin(auth.Revocation(tokens[0].ID))
				revoked, tokens = append(revoked, tokens[0]), tokens[1:]
			}
		case "destroy":
			if len(victims) > 0 {
				write(dsv.Op{Kind: dsv.OpDestroy, All: true}, victims[0])
				gone[victims[0]], victims = true, victims[1:]
			}
		}
		awaitInSync(4)
		put()
	}
	check := func(i int, must bool) {
		c, s, ok := w.session(i)
		if !ok {
			if must {
				t.Errorf("n%d does not serve", i+1)
			}
			return
		}
		for _, tok := range revoked {
			if s, err := c.Auth.Authenticate(ctx, tok.Text()); err == nil {
				for k := range want {
					if _, err := c.Secrets.Get(ctx, s, simPath(k), dsv.ReadOptions{Consistency: dsv.Local}); err == nil {
						t.Errorf("n%d: a revoked token reads", i+1)
					}
				}
			}
		}
		for k, v := range want {
			f, err := c.Secrets.Get(ctx, s, simPath(k), dsv.ReadOptions{})
			switch {
			case err != nil && dsv.KindOf(err) != dsv.KindNotFound && !must:
			case gone[k] && dsv.KindOf(err) != dsv.KindNotFound, !gone[k] && (err != nil || string(f.Value.Reveal()) != v):
				t.Errorf("n%d (must %v): %s (gone %v): %q %v", i+1, must, k, gone[k], f.Value.Reveal(), err)
			}
		}
	}
	cut := rnd.IntN(2) == 0
	if cut {
		story = append(story, "wakes without Kafka")
		w.net.CutBoth(host(4), brokerHost)
	}
	w.start(4)
	for range 12 {
		w.restartFor(time.Second)
		check(4, false)
	}
	w.healLog()
	w.restartFor(5 * time.Second)
	awaitInSync(5)
	w.restartFor(70 * time.Second)
	awaitInSync(5)
	put()
	time.Sleep(5 * time.Second)
	for i := range 5 {
		check(i, true)
		if st := w.nodes[i].replica().Inspector.Stats(); int(st.Shards) != len(want)-len(gone) {
			t.Errorf("n%d has %d shards, want %d", i+1, st.Shards, len(want)-len(gone))
		}
	}
}
