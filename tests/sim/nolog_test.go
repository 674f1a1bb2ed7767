package sim

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/tests/kit/long"
)

// A node that was off and starts while the log is away serves what it can know: local reads,
// and strict reads that the other holders prove. It never gives an old version for the
// newest, it refuses writes and says why, and it joins by itself when the log is back.
func TestStartWithoutTheLog(t *testing.T) {
	long.Only(t)
	for _, how := range []struct {
		name string
		end  func(*world, int)
	}{
		{"stopped", (*world).stopNode},
		{"crashed", func(w *world, i int) { w.crash(i, false) }},
	} {
		dir := t.TempDir()
		t.Run(how.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var out bytes.Buffer
				w := newWorld(t, dir, lockedWriter{new(sync.Mutex), &out})
				defer w.close()
				same, changed := simPath("K1-same"), simPath("K1-changed")
				for _, p := range []dsv.Path{same, changed} {
					w.put(0, p, "one")
				}
				time.Sleep(time.Second)
				how.end(w, 4)
				w.withoutPulls(func() { w.put(0, changed, "two") })
				w.cutLog()
				w.start(4)
				w.ready(4)
				c, s, _ := w.session(4)
				read := func(p dsv.Path, how dsv.Consistency) string {
					f, err := c.Secrets.Get(context.Background(), s, p, dsv.ReadOptions{Consistency: how})
					return fmt.Sprintf("%s %s %v", f.Value.Reveal(), dsv.CodeOf(err), f.Lag > 0)
				}
				check := func(what, got, want string) {
					if t.Helper(); got != want {
						t.Errorf("%s: %s, want %s", what, got, want)
					}
				}
				check("strict, unchanged", read(same, ""), "one  true")
				check("strict, changed meanwhile", read(changed, ""), " log_unavailable false")
				check("local, unchanged", read(same, dsv.Local), "one  true")
				check("local, changed meanwhile", read(changed, dsv.Local), "one  true")
				_, err := c.Secrets.Write(context.Background(), s, same.NS, dsv.Op{Kind: dsv.OpPut, Key: same.Key, Value: dsv.SecretOf([]byte("x"))}, gateway.Meta{})
				if e := dsv.AsError(err); e == nil || e.Kind != dsv.KindUnavailable || e.Code != dsv.CodeLogUnavailable {
					t.Errorf("a write without the log: %v", err)
				}
				w.healLog()
				w.eventually(time.Minute, started(w.nodes[4].get().Replica()))
				check("with the log", read(changed, ""), "two  false")
				w.put(4, same, "two")
			})
		})
	}
}

// The same while the log answers and takes no records: the disks of the brokers are full, or too
// few of them are in sync. The node needs a record of its own after a crash.
func TestStartWhileTheLogTakesNothing(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		w := newWorld(t, dir, lockedWriter{new(sync.Mutex), &out})
		defer w.close()
		p := simPath("K1")
		w.put(0, p, "one")
		time.Sleep(time.Second)
		w.crash(4, false)
		w.full.Store(true)
		w.start(4)
		w.ready(4)
		c, s, _ := w.session(4)
		f, err := c.Secrets.Get(context.Background(), s, p, dsv.ReadOptions{})
		if string(f.Value.Reveal()) != "one" {
			t.Errorf("a strict read: %v", err)
		}
		w.full.Store(false)
		w.eventually(time.Minute, started(w.nodes[4].get().Replica()))
		w.put(4, p, "two")
	})
}

// What was changed among the tokens while a node was off may be a revocation: without the
// log and without pulls it does not learn it, and stays sealed.
func TestStartWithoutTheLogAndTheNewestTokens(t *testing.T) {
	long.Only(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		w := newWorld(t, dir, lockedWriter{new(sync.Mutex), &out})
		defer w.close()
		w.stopNode(4)
		s, err := auth.Issue(auth.NewToken(), auth.TokenRequest{Name: "x", Prefixes: []string{"app"}, Verbs: []string{"read"}})
		w.must(err)
		w.withoutPulls(func() { w.administer(s) })
		w.cutLog()
		w.start(4)
		time.Sleep(time.Minute)
		if _, _, ok := w.session(4); ok {
			t.Error("it serves callers whose tokens may be revoked")
		}
		w.healLog()
		w.ready(4)
	})
}

// The same when all nodes start at once: those that know of a revocation serve no sooner
// than the one that does not.
func TestAllStartWithoutTheLogAndOneMissedARevocation(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		w := newWorld(t, dir, lockedWriter{new(sync.Mutex), &out})
		defer w.close()
		compromised := auth.NewToken()
		s, err := auth.Issue(compromised, auth.TokenRequest{Name: "x", Prefixes: []string{""}, Verbs: []string{"read"}})
		w.must(err)
		w.administer(s)
		time.Sleep(time.Second)
		w.stopNode(4)
		w.administer(auth.Revocation(compromised.ID))
		time.Sleep(time.Second)
		for i := range 4 {
			w.stopNode(i)
		}
		w.cutLog()
		w.start(4)
		time.Sleep(time.Second)
		for i := range 4 {
			w.start(i)
		}
		for i := range 4 {
			w.ready(i)
		}
		time.Sleep(3 * time.Second)
		refused := func() bool {
			o := w.nodes[4].get().Gateway()
			if _, _, serves := w.session(4); !serves {
				return true
			}
			_, err := o.Auth.Authenticate(context.Background(), compromised.Text())
			return err != nil
		}
		if !refused() {
			t.Error("a revoked token is let in")
		}
		w.healLog()
		w.ready(4)
		w.eventually(time.Minute, started(w.nodes[4].get().Replica()))
		if _, _, ok := w.session(4); !ok || !refused() {
			t.Errorf("with the log: serves %v, refuses the revoked one %v", ok, refused())
		}
	})
}

// A token is revoked while one node alone can neither read the log nor pull. That node hears of it from the
// others, and so lets in nobody until it knows better.
func TestRevokedWhileOneNodeHasNoLog(t *testing.T) {
	long.Only(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		w := newWorld(t, dir, lockedWriter{new(sync.Mutex), &out})
		defer w.close()
		compromised := auth.NewToken()
		s, err := auth.Issue(compromised, auth.TokenRequest{Name: "x", Prefixes: []string{""}, Verbs: []string{"list"}})
		w.must(err)
		w.administer(s)
		time.Sleep(time.Second)
		enter := func() error {
			_, err := w.nodes[4].get().Gateway().Auth.Authenticate(context.Background(), compromised.Text())
			return err
		}
		w.must(enter())
		w.net.CutBoth(host(4), brokerHost)
		time.Sleep(time.Minute)
		w.must(enter()) // nothing has changed
		w.withoutPulls(func() { w.administer(auth.Revocation(compromised.ID)) })
		time.Sleep(10 * time.Second)
		if err := enter(); dsv.KindOf(err) != dsv.KindUnavailable {
			t.Errorf("10 s later the revoked token gets %v", err)
		}
		w.healLog()
		time.Sleep(10 * time.Second)
		if _, _, ok := w.session(4); !ok || dsv.KindOf(enter()) != dsv.KindUnauthenticated {
			t.Errorf("with the log: serves %v, the revoked token gets %v", ok, enter())
		}
	})
}

func (w *world) put(i int, p dsv.Path, value string) {
	w.t.Helper()
	c, s, _ := w.session(i)
	_, err := c.Secrets.Write(context.Background(), s, p.NS, dsv.Op{Kind: dsv.OpPut, Key: p.Key, Value: dsv.SecretOf([]byte(value))}, gateway.Meta{})
	w.must(err)
}

// The log stops to take records after the holders have staged a write, and before their answers have come. Reads of its
// secret need the log from then on, so the write counts as in flight.
func TestTheLogEndsUnderAWrite(t *testing.T) {
	withPartitions(t, 1, func(w *world) {
		c, s, _ := w.session(0)
		p := simPath("K1")
		w.put(0, p, "v")
		for i := 1; i < len(w.nodes); i++ {
			w.net.DelayBoth(host(0), host(i), 400*time.Millisecond)
		}
		time.AfterFunc(600*time.Millisecond, func() { w.closeOnly(0) })
		_, err := c.Secrets.Write(context.Background(), s, p.NS, dsv.Op{Kind: dsv.OpCreate, Key: simPath("K2").Key, Value: dsv.SecretOf([]byte("w"))}, gateway.Meta{})
		if dsv.CodeOf(err) != dsv.CodeOutcomeUnknown {
			w.t.Errorf("%s: %v", dsv.CodeOf(err), err)
		}
	})
}

// A node that is cut off from the log and from most others does not hear of a revocation. So after a minute it tells no more names.
func TestANodeThatIsCutOffTellsNoNames(t *testing.T) {
	long.Only(t)
	withPartitions(t, 1, func(w *world) {
		ctx, p := context.Background(), simPath("K1")
		w.put(4, p, "v")
		tells := func(when string, want bool) {
			time.Sleep(70 * time.Second)
			c, s, _ := w.session(4)
			list, read := dsv.ListOptions{Consistency: dsv.Local, Limit: 10}, dsv.ReadOptions{Consistency: dsv.Local}
			var errs [5]error
			_, errs[0] = c.Secrets.List(ctx, s, p.NS, list)
			_, errs[1] = c.Secrets.Namespaces(ctx, s, list)
			_, errs[2] = c.Secrets.History(ctx, s, p, read)
			_, errs[3] = c.Secrets.Shards(ctx, s, p)
			_, errs[4] = c.Watches.Changes(ctx, s, p.NS, "", &dsv.Position{})
			for i, err := range errs {
				if want && err != nil || !want && dsv.CodeOf(err) != dsv.CodeNotReady {
					w.t.Errorf("%s, request %d: %v", when, i, err)
				}
			}
			_, err := c.Secrets.Head(ctx, s, p, read)
			w.must(err)
			_, err = c.Cluster.Status(ctx, s)
			w.must(err)
		}
		for _, to := range []string{brokerHost, host(0), host(1)} {
			w.net.CutBoth(host(4), to)
		}
		tells("with two others", true)
		made, err := auth.Issue(auth.NewToken(), auth.TokenRequest{Name: "x", Prefixes: []string{""}, Verbs: []string{"list"}})
		w.must(err)
		w.administer(made)
		tells("with two others that have newer settings", false)
		w.net.CutBoth(host(4), host(2))
		w.net.CutBoth(host(4), host(3))
		tells("alone", false)
		w.healLog()
		tells("with the log alone", true)
		defer w.startStaleLeader(4)()
		time.Sleep(70 * time.Second)
		c, s, _ := w.session(4)
		if _, err := c.Watches.Changes(ctx, s, p.NS, "", &dsv.Position{Offset: w.nodes[4].replica().Partitions.Applied(0)}); err == nil {
			w.t.Error("with a leader that was deposed, a watch says that nothing has changed")
		}
		tells("with a leader that was deposed", false)
	})
}

// A node that starts alone cannot know what was revoked while it was off.
func TestALoneNodeGivesARevokedTokenNothingAfterItsStart(t *testing.T) {
	withPartitions(t, 1, func(w *world) {
		ctx, p := context.Background(), simPath("K1")
		w.put(0, p, "v")
		thief, made := w.issue(auth.TokenRequest{Name: "x", Prefixes: []string{""}, Verbs: []string{"read", "list", "history"}})
		w.administer(made)
		admin, made := w.issue(auth.TokenRequest{Name: "y", Prefixes: []string{""}, Verbs: []string{"admin"}})
		c := w.apiClient()
		defer c.Close()
		w.must(w.administerAsOperator(c, made))
		time.Sleep(time.Second)
		w.stopNode(4)
		w.administer(auth.Revocation(thief.ID))
		w.administer(auth.Revocation(admin.ID))
		for i := range 4 {
			w.stopNode(i)
		}
		w.cutLog()
		w.start(4)
		w.ready(4)

		lone := w.nodes[4].get().Gateway()
		s, err := lone.Auth.Authenticate(ctx, thief.Text())
		w.must(err)
		local := dsv.ReadOptions{Consistency: dsv.Local}
		errs := map[string]error{"an admin's command": w.nodes[4].replica().Settings.VerifyAdmin(admin.ID, func([]byte) bool { return true })}
		_, errs["a list"] = lone.Secrets.List(ctx, s, p.NS, dsv.ListOptions{Consistency: dsv.Local, Limit: 10})
		_, errs["a history"] = lone.Secrets.History(ctx, s, p, local)
		_, errs["a value"] = lone.Secrets.Get(ctx, s, p, local)
		for what, err := range errs {
			if dsv.KindOf(err) != dsv.KindUnavailable {
				w.t.Errorf("%s: %v", what, err)
			}
		}
	})
}

// The others may have gone on in a new log, and have revoked a token there.
func TestALoneNodeOnAClosedLogTellsNoNames(t *testing.T) {
	long.Only(t)
	withPartitions(t, 2, func(w *world) {
		for i := range 4 {
			w.net.CutBoth(host(4), host(i))
		}
		time.Sleep(70 * time.Second)
		rep := w.nodes[4].replica()
		settings := rep.Partitions.Applied(commitlog.Control)
		w.must(rep.Freshness.CheckIsolation())
		w.closeOnly(1)
		time.Sleep(time.Second)
		if rep.Freshness.CheckIsolation() == nil || rep.Partitions.Applied(commitlog.Control) != settings {
			w.t.Errorf("it says %v, and the control topic has gone from %d to %d", rep.Freshness.CheckIsolation(), settings, rep.Partitions.Applied(commitlog.Control))
		}
	})
}

// started returns a condition that holds once a replica has read the log and joined its partitions.
func started(rep *replica.Replica) func() error {
	return func() error { return rep.Health.Check(health.DelaysStart) }
}
