package sim

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/operator/membership"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/long"
)

// cutAndPull cuts nodes from Kafka, and waits until they keep up through their peers.
func (w *world) cutAndPull(nodes ...int) {
	w.t.Helper()
	for _, i := range nodes {
		w.net.CutBoth(host(i), brokerHost)
	}
	for _, i := range nodes {
		w.awaitFinding(i, health.LogThroughPeers, 3*time.Second)
	}
}

// withoutPulls calls change so that n5 cannot pull its records: two voters restart before n5 reaches them again, and
// so lose the records in their memory.
func (w *world) withoutPulls(change func()) {
	voters := []int{1, 2}
	for _, i := range voters {
		w.net.CutBoth(host(i), host(4))
	}
	change()
	for _, i := range voters {
		time.Sleep(time.Second)
		w.stopNode(i)
		w.net.Reset(host(i), host(4))
		w.net.HealBoth(host(i), host(4))
		w.start(i)
		w.ready(i)
	}
}

func (w *world) awaitFinding(i int, kind *health.Kind, limit time.Duration) {
	w.t.Helper()
	w.eventually(limit, func() error {
		if !w.nodes[i].replica().Health.Has(kind) {
			return fmt.Errorf("%s has no finding %s", w.nodes[i].id, kind.ID())
		}
		return nil
	})
}

// awaitSameState waits until node i has the state of the first node, in the control topic too.
func (w *world) awaitSameState(i int, limit time.Duration) {
	w.t.Helper()
	first, other := w.nodes[0].replica(), w.nodes[i].replica()
	w.eventually(limit, func() error {
		for _, p := range first.Log.Partitions() {
			if want, got := first.Partitions.Head(p), other.Partitions.Head(p); got.Offset != want.Offset || got.Digest != want.Digest {
				return fmt.Errorf("%s has %+v, want %+v", other.Member.Node, got, want)
			}
		}
		return nil
	})
}

// awaitKafka writes through node i and reads through node 0, once both read Kafka again. Each redials at its own pace.
func (w *world) awaitKafka(i int) {
	w.t.Helper()
	for _, node := range []int{i, 0} {
		rep := w.nodes[node].replica()
		w.eventually(15*time.Second, func() error {
			return rep.Health.Check(health.LogThroughPeers, health.LogDown, health.LogCutOff, health.LogDamaged, health.DelaysStart)
		})
	}
	w.put(i, simPath("K9"), "back")
	w.mustRead(0, "K9", "back")
	w.awaitSameState(i, time.Second)
}

// wantStatus checks the state and the margins as node i reports them, and that some findings are among the reasons.
func (w *world) wantStatus(i int, state string, reads, writes int, kinds ...*health.Kind) {
	w.t.Helper()
	s := w.status(i)
	if s.State != state || s.Margin != reads || *s.WriteMargin != writes {
		w.t.Errorf("%s says %s with margins %d and %d, want %s with %d and %d: %q",
			s.Node, s.State, s.Margin, *s.WriteMargin, state, reads, writes, s.Why)
	}
	for _, kind := range kinds {
		if !slices.ContainsFunc(s.Findings, func(f dsv.Finding) bool { return f.ID == kind.ID() }) {
			w.t.Errorf("%s does not report %s: %q", s.Node, kind.ID(), s.Why)
		}
	}
}

func TestANodeWithoutKafkaKeepsUp(t *testing.T) {
	quorums := []dsv.Quorum{{N: 5, K: 3, W: 4}, {N: 3, K: 2, W: 3}, {N: 7, K: 3, W: 5}}
	for i, q := range quorums[:long.Choose(2, 3)] {
		t.Run(fmt.Sprint(q.N, " nodes"), func(t *testing.T) { withQuorum(t, q, 1+2*i, keepsUp) })
	}
}

func keepsUp(w *world) {
	cut := len(w.nodes) - 1
	revoked := auth.NewToken()
	issue, err := auth.Issue(revoked, auth.TokenRequest{Name: "revoked", Prefixes: []string{""}, Verbs: []string{"list"}})
	w.must(err)
	w.administer(issue)
	for _, key := range []string{"K1", "K2", "K3"} {
		w.put(0, simPath(key), "old")
	}
	w.cutAndPull(cut)
	if !w.nodes[cut].takes(revoked.Text()) {
		w.t.Fatal("the token does not work to begin with")
	}
	for i := w.quorum.W; i < w.quorum.N; i++ { // Each write needs the node from now on.
		w.stopNode(i - 1)
	}

	w.put(0, simPath("K1"), "new")
	w.mustRead(cut, "K1", "new")
	w.must(w.write(0, simPath("K2").NS, dsv.Op{Kind: dsv.OpDelete, Key: simPath("K2").Key}))
	w.must(w.write(0, simPath("K3").NS, dsv.Op{Kind: dsv.OpDestroy, Key: simPath("K3").Key, Versions: []uint64{1}}))
	w.administer(auth.Revocation(revoked.ID))
	for i := range long.Choose(20, 100) {
		w.put(0, simPath(fmt.Sprint("K4-", i)), "more")
		time.Sleep(time.Second) // The log's clock runs far past what the node had at the cut.
	}
	w.awaitSameState(cut, time.Second)

	c, s, _ := w.session(cut)
	local := func(key string, version uint64) (dsv.Found, error) {
		return c.Secrets.Head(w.t.Context(), s, simPath(key), dsv.ReadOptions{Consistency: dsv.Local, Version: version})
	}
	if f, err := local("K1", 1); err != nil || f.ValidTo.IsZero() || f.Lag != 0 {
		w.t.Errorf("the replaced version is %+v, %v", f, err)
	}
	if _, err := local("K2", 0); dsv.KindOf(err) != dsv.KindNotFound {
		w.t.Errorf("the deleted secret gives %v", err)
	}
	if _, err := local("K3", 1); dsv.CodeOf(err) != dsv.CodeDestroyed {
		w.t.Errorf("the destroyed version gives %v", err)
	}
	if got, want := w.nodes[cut].replica().Inspector.Stats().Shards, w.nodes[0].replica().Inspector.Stats().Shards; got != want {
		w.t.Errorf("it has %d shards, want %d", got, want)
	}
	if w.nodes[cut].takes(revoked.Text()) {
		w.t.Error("it takes the revoked token")
	}
	err = w.write(cut, simPath("K1").NS, dsv.Op{Kind: dsv.OpDelete, Key: simPath("K1").Key})
	if dsv.CodeOf(err) != dsv.CodeLogUnavailable {
		w.t.Errorf("a write through it gives %v", err)
	}

	w.healLog()
	w.awaitKafka(cut)
}

// The brokers' connections hang, time out and are dialed again meanwhile, and none of that may delay a pull.
func TestAPulledChangeArrivesAtOnce(t *testing.T) {
	withTLS(t, func(w *world) {
		for i := range 4 {
			w.net.DelayBoth(host(i), host(4), 15*time.Millisecond)
		}
		w.cutAndPull(4)
		for i := range long.Choose(50, 300) {
			time.Sleep(317 * time.Millisecond)
			w.put(0, simPath("K1"), fmt.Sprint(i))
			time.Sleep(50 * time.Millisecond) // A round trip and a half fit in.
			if got := w.nodes[4].replica().Database.LastVersion(simPath("K1")); got != uint64(i+1) {
				w.t.Fatalf("it has version %d, want %d", got, i+1)
			}
		}
	})
}

func TestStatusOfANodeWithoutKafka(t *testing.T) {
	withTLS(t, func(w *world) {
		w.wantStatus(0, dsv.Healthy, 2, 1)
		w.cutAndPull(4)
		for _, i := range []int{0, 4} {
			w.wantStatus(i, dsv.Degraded, 2, 0, health.LogThroughPeers)
			for _, m := range w.status(i).Members {
				if mayStop := len(m.MustRun) == 0; mayStop != (m.Node == "n5") {
					w.t.Errorf("n%d says that %s must run for %q", i+1, m.Node, m.MustRun)
				}
			}
		}
		w.must(w.nodes[4].replica().Health.Check(health.FailsReadiness))
		if !w.nodes[4].replica().Inspector.Info().Stalled {
			w.t.Error("a node of release 0.4 would take it for healthy")
		}

		w.withoutPulls(func() { w.put(0, simPath("K1"), "missed") })
		w.awaitFinding(4, health.LogCutOff, 10*time.Second)
		if !w.nodes[4].replica().Health.Has(health.FailsReadiness) {
			w.t.Error("it stays in the load balancer")
		}
		w.wantStatus(0, dsv.Degraded, 1, 0, health.MemberStalled)
		w.wantStatus(4, dsv.Degraded, 1, 0, health.LogCutOff)

		w.cutLog() // No node is better off now, so none leaves the load balancer.
		time.Sleep(10 * time.Second)
		for _, s := range w.nodes {
			w.must(s.replica().Health.Check(health.FailsReadiness, health.LogThroughPeers))
		}
		w.healLog()
		w.awaitKafka(4)
	})
}

func TestCrashesWithoutKafkaShowInStatus(t *testing.T) {
	withTLS(t, func(w *world) {
		w.put(0, simPath("K1"), "value")
		time.Sleep(time.Second)
		w.cutLog()
		for i := range 3 {
			w.mustRead(4, "K1", "value")
			w.kill(true, w.nodes[i])
			w.start(i)
			w.ready(i)
			time.Sleep(2 * time.Second)
		}
		for _, i := range []int{0, 4} {
			w.wantStatus(i, dsv.Unavailable, -1, -2, health.MemberUnjoined, health.LogDown)
		}
		w.healLog()
		time.Sleep(15 * time.Second)
		w.wantStatus(4, dsv.Healthy, 2, 1)
	})
}

// Some nodes have read a write when Kafka dies. The others get it if k have.
func TestNodesConvergeWhenKafkaDies(t *testing.T) {
	for ahead := 2; ahead <= 3; ahead++ {
		withTLS(t, func(w *world) {
			for i := ahead; i < 5; i++ {
				w.net.CutBoth(host(i), brokerHost)
			}
			w.put(0, simPath("K1"), "last")
			time.Sleep(100 * time.Millisecond)
			w.cutLog()
			time.Sleep(3 * time.Second)
			for _, s := range w.nodes[ahead:] {
				if has := s.replica().Database.LastVersion(simPath("K1")) == 1; has != (ahead == 3) {
					w.t.Errorf("%d nodes have the write, and %s has it: %v", ahead, s.id, has)
				}
			}
			w.healLog()
			w.awaitKafka(4)
		})
	}
}

func TestANodeRestartsAndPulls(t *testing.T) {
	withTLS(t, func(w *world) {
		w.cutAndPull(4)
		for i, stop := range []func(){func() { w.stopNode(4) }, func() { w.kill(true, w.nodes[4]) }} {
			stop()
			value := fmt.Sprint("missed ", i)
			w.put(0, simPath("K1"), value)
			issue, err := auth.Issue(auth.NewToken(), auth.TokenRequest{Name: "x", Prefixes: []string{""}, Verbs: []string{"list"}})
			w.must(err)
			w.administer(issue)
			w.start(4)
			w.ready(4)
			w.awaitSameState(4, 3*time.Second)
			w.mustRead(4, "K1", value)
		}
		w.wantStatus(0, dsv.Degraded, 1, 0, health.MemberUnjoined, health.LogThroughPeers)
		if why := fmt.Sprint(w.status(0).Why); !strings.Contains(why, "Kafka does not answer at") {
			w.t.Errorf("status does not name the cause: %s", why)
		}
		w.healLog()
		w.awaitKafka(4)
		w.checkQuiet()
	})
}

func TestANodeThatStartsWithoutKafkaRepairs(t *testing.T) {
	withTLS(t, func(w *world) {
		w.cutAndPull(4)
		w.stopNode(4)
		w.put(0, simPath("K1"), "missed")
		w.start(4)
		w.ready(4)
		w.awaitSameState(4, 3*time.Second)
		rep := w.nodes[4].replica()
		w.eventually(15*time.Second, func() error {
			if got, want := rep.Inspector.Stats(), w.nodes[0].replica().Inspector.Stats(); got.Missing > 0 || got.Shards != want.Shards {
				return fmt.Errorf("n5 has %d of %d shards, and misses %d", got.Shards, want.Shards, got.Missing)
			}
			return nil
		})
		if !rep.Health.Has(health.CatchingUp) {
			w.t.Error("this shows nothing: n5 has reached Kafka")
		}
	})
}

func TestPullsOutlastChangesOfTheVoters(t *testing.T) {
	long.Only(t)
	withPartitions(t, 3, func(w *world) {
		spare := w.newSlot(5)
		w.must(w.changeMembers(w.t.Context(), io.Discard, membership.Change{New: spare.described()}))
		w.nodes = append(w.nodes, spare)
		w.start(5)
		w.ready(5)
		w.cutAndPull(4, 5)
		for i := 1; i < 4; i++ {
			w.crash(i, i == 2)
			w.start(i)
			w.ready(i)
			time.Sleep(10 * time.Second)
			w.put(0, simPath("K1"), fmt.Sprint(i))
			w.awaitSameState(4, time.Second)
			w.awaitSameState(5, time.Second)
		}
		w.must(w.changeMembers(w.t.Context(), io.Discard, membership.Change{New: w.newSlot(6).described()}))
		w.awaitSameState(4, time.Second)
		w.healLog()
		w.awaitKafka(4)
		w.awaitKafka(5)
	})
}

// The node is further from Kafka than from its peers, so pulls would always win.
func TestReturnToKafkaUnderLoadAfterATrim(t *testing.T) {
	withTLS(t, func(w *world) {
		w.cutAndPull(4)
		w.trimLog()
		w.net.DelayBoth(host(4), brokerHost, 50*time.Millisecond)
		w.healLog()
		for began := time.Now(); w.nodes[4].replica().Log.Down(); time.Sleep(20 * time.Millisecond) {
			_, err := w.nodes[0].replica().Appender.Barrier(w.t.Context(), 0)
			w.must(err)
			if time.Since(began) > 10*time.Second {
				w.t.Fatal("it does not return while records come")
			}
		}
		w.awaitKafka(4)
	})
}

func TestAStaleBrokerDoesNotStopANodeThatPulls(t *testing.T) {
	withTLS(t, func(w *world) {
		end := w.startStaleLeader(4)
		time.Sleep(2 * time.Second)
		for i := range 3 {
			w.put(0, simPath("K1"), fmt.Sprint(i))
			w.awaitSameState(4, 5*time.Second)
			time.Sleep(12 * time.Second)
			w.mustRead(4, "K1", fmt.Sprint(i))
		}
		w.wantStatus(0, dsv.Degraded, 2, 0, health.LogThroughPeers)
		w.stopNode(2) // Nobody can show for a while that the broker is only stale.
		w.stopNode(3)
		time.Sleep(30 * time.Second)
		end()
		for _, i := range []int{2, 3} {
			w.start(i)
			w.ready(i)
		}
		w.awaitKafka(4)
	})
}

// At first only the node that has pulled the lost records reaches Kafka. Later one more does, and finds the loss too.
func TestKafkaLosesPulledRecords(t *testing.T) {
	withTLS(t, func(w *world) {
		putBack := w.copyBroker()
		time.Sleep(2 * time.Second)
		w.cutAndPull(4)
		w.put(0, simPath("K1"), "lost")
		w.awaitSameState(4, time.Second)
		w.cutLog()
		putBack()
		w.net.HealBoth(host(4), brokerHost)
		rep := w.nodes[4].replica()
		time.AfterFunc(20*time.Second, func() { w.net.HealBoth(host(0), brokerHost) })
		w.eventually(time.Minute, func() error {
			if rep.Log.Append(0, []byte("x"), nil) == nil {
				w.t.Fatal("it appends in the place of a lost record")
			}
			if stop := rep.Partitions.StopOf(0); stop.Reason != state.RecordsLost {
				return fmt.Errorf("the partition has not stopped for the loss: %+v", stop)
			}
			return nil
		})
		w.healLog()
	})
}

func TestPulledRecordsReachARebuiltLog(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		w.cutAndPull(4)
		w.put(0, simPath("K1"), "pulled")
		w.awaitSameState(4, time.Second)
		w.deleteFirstLog()
		time.Sleep(10 * time.Second)
		w.healLog()
		time.Sleep(10 * time.Second)
		w.must(w.rebuildLog(io.Discard, rebuild.Options{}))
		w.restartFor(20 * time.Second)
		w.mustRead(4, "K1", "pulled")

		w.cutAndPull(4) // Offsets in this log no longer begin at 0.
		w.put(0, simPath("K1"), "pulled again")
		w.mustRead(4, "K1", "pulled again")
		w.healLog()
		w.awaitKafka(4)
	})
}

func TestASuspendedNodeTakesACheckpoint(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		w.cutAndPull(4)
		w.put(0, simPath("K1"), "pulled")
		w.awaitSameState(4, time.Second)
		w.withoutPulls(w.trimLog)
		w.healLog()
		w.restartFor(time.Minute)
		w.awaitKafka(4)
	})
}

// The write is staged when Kafka fails, and takes effect when Kafka is back.
func TestWatchesBeginWithoutKafka(t *testing.T) {
	withTLS(t, func(w *world) {
		ctx, p := w.t.Context(), simPath("K1")
		w.put(0, p, "old")
		w.cutAndPull(4)
		c, s, _ := w.session(4)
		tree, err := c.Watches.WatchTree(ctx, s, "", "")
		w.must(err)
		w.put(0, p, "pulled")
		if tree, err = c.Watches.WatchTree(ctx, s, "", tree.Cursor); err != nil || len(tree.Changes) != 1 {
			w.t.Errorf("the watch at the node that pulls gives %+v, %v", tree, err)
		}

		w.net.Cut(brokerHost, host(0))
		for i := 1; i < 4; i++ {
			w.net.CutBoth(brokerHost, host(i))
		}
		err = w.write(0, p.NS, dsv.Op{Kind: dsv.OpDelete, Key: p.Key})
		if dsv.KindOf(err) != dsv.KindUnknownOutcome {
			w.t.Fatalf("the write is not in flight: %v", err)
		}
		first, err := c.Watches.Changes(ctx, s, p.NS, "", nil)
		w.must(err)
		w.healLog()
		w.awaitKafka(4)
		if got, err := c.Watches.Changes(ctx, s, p.NS, "", &first.Position); err != nil || len(got.Changes) != 1 {
			w.t.Errorf("the watch that began beside the write gives %+v, %v", got, err)
		}
	})
}

// The compromised member runs on, and has not read its removal.
func TestPullsOutlastTheCompromiseOfAVoter(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		w.put(0, simPath("K1"), "old")
		w.cutAndPull(4)
		w.net.CutBoth(host(1), brokerHost)
		w.net.CutBoth(host(1), "operator")
		fresh := w.newSlot(5)
		boot := &trigger{on: "waiting: n6", f: func() { w.boot(fresh, false) }}
		w.must(w.changeMembers(w.t.Context(), boot, membership.Change{Old: "n2", New: fresh.described(), Compromised: true}))
		w.nodes = append(w.nodes, fresh)
		time.Sleep(10 * time.Second)

		w.stopNode(2) // The new member has the third vote.
		_, err := w.nodes[0].replica().Appender.Barrier(w.t.Context(), 0)
		w.must(err)
		w.awaitSameState(4, time.Second)
		w.mustRead(4, "K1", "old")
	})
}

// The operator does not reach the node either, and so rebuilds the log without it.
func TestAPullingNodeThatMissedARebuildRefuses(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		w.cutAndPull(4)
		w.put(0, simPath("K1"), "pulled")
		w.net.CutBoth(host(4), "operator")
		w.must(w.rebuildLog(io.Discard, rebuild.Options{Close: true, Newest: true}))
		w.awaitFinding(4, health.ReadsOldLog, 15*time.Second)
		w.put(0, simPath("K1"), "new")
		w.healLog()
		w.restartFor(30 * time.Second)
		w.mustRead(4, "K1", "new")
	})
}
