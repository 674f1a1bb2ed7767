package query_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/query"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/tests/kit/long"
)

const loginTTL = time.Hour

// readVersion records a read of app:K, whose current version is 2, and lets a second pass.
func (c *cluster) readVersion(caller audit.Caller, version uint64, holders ...dsv.NodeID) {
	e := readOf("", "app", "K")
	e.Caller = caller
	e.Set = dsv.ShareSet{Op: 1}
	if version == 2 {
		e.Set = dsv.ShareSet{Op: 2}
	}
	if holders == nil {
		holders = []dsv.NodeID{"n1", "n2", "n3"}
	}
	c.give(e, holders...)
	c.record("n1", e)
	time.Sleep(time.Second)
}

func pod(name string) audit.Caller {
	return audit.Caller{ID: "login:web", Name: "web", Replica: name, Account: "binding:web"}
}

var service = readOf("service", "app", "K").Caller

// verdict returns the verdict on app:K, and those who are behind, ended and uncertain.
func (c *cluster) verdict(since time.Time, changedSince int64) string {
	version := func(_ dsv.Path, set dsv.ShareSet, _ uint64) (uint64, string) {
		if set.Op == 2 {
			return 2, dsv.VersionCurrent
		}
		return 1, dsv.VersionPast
	}
	q := query.New(query.Config{Cluster: c, Scope: c.scope, ClusterID: "c", K: 3, Keep: c.keep, Version: version})
	answer := crypt.Must(q.Readers(ctx, dsv.AuditFilter{Namespace: "app", Key: "K", Since: since}, query.Present{
		ChangedSince: changedSince,
		ChangedAt:    func(_, _ string) time.Time { return c.changedAt },
		LoginTTL:     func(_, _ string) time.Duration { return loginTTL },
		LongestTTL:   loginTTL,
		TokenEnded:   func(string) bool { return false },
	}))
	names := func(list []dsv.AuditReader) []string {
		return lists.Map(list, func(r dsv.AuditReader) string { return r.CallerName + "/" + r.Replica })
	}
	return fmt.Sprint(answer.Verdict, " ", names(answer.Behind), names(answer.Ended), names(answer.Uncertain))
}

func (c *cluster) wantVerdict(what, want string) {
	c.t.Helper()
	same(c.t, what, c.verdict(time.Time{}, 0), want)
}

func (c *cluster) takeDown(nodes ...dsv.NodeID) {
	c.set(func() {
		for _, id := range nodes {
			c.nodes[id].down = true
		}
	})
}

func TestTheLastReadCounts(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		c.readVersion(service, 1, "n1", "n2", "n3")
		c.wantVerdict("the old version", "somebody_behind [service/] [] []")
		c.readVersion(service, 2)
		c.wantVerdict("the new version, maybe by another program", "undecided [] [] [service/]")
		time.Sleep(5 * time.Second) // The chain of n1 is copied.
		c.readVersion(service, 1, "n1", "n4", "n5")
		c.wantVerdict("a folded read of the old one", "somebody_behind [service/] [] []")
		c.takeDown("n1")
		c.wantVerdict("without the gateway's count", "somebody_behind [service/] [] []")

		c.set(func() { c.nodes["n1"].down = false })
		time.Sleep(2 * time.Minute)
		restart := time.Now()
		c.readVersion(service, 2)
		c.takeDown("n4", "n5")
		same(t, "fewer than k nodes down", c.verdict(restart, 0), "nobody_behind [] [] []")
		c.takeDown("n3")
		same(t, "k nodes down", c.verdict(restart, 0), "undecided [] [] []")
	})
}

func TestAReplicaCountsWhileItLogsIn(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		c.scope = scopeOf("app") // Logins lie outside it.
		for _, name := range []string{"", "a", "b", "c"} {
			c.readVersion(pod(name), 1)
		}
		c.readVersion(pod("a"), 2)
		c.wantVerdict("one has restarted", "somebody_behind [web/ web/b web/c] [] []")
		byCaller := crypt.Must(c.query().Reads(ctx, dsv.AuditFilter{Namespace: "app"}, dsv.AuditByCaller))
		same(t, "rows by caller", len(byCaller.Reads), 2)

		time.Sleep(loginTTL - time.Minute)
		c.record("n4", audit.Entry{Operation: dsv.AuditLogin, Caller: pod("b")})
		c.record("n4", audit.Entry{Operation: dsv.AuditLogin, Caller: pod("c"), Outcome: dsv.CodeLoginRefused})
		time.Sleep(2 * time.Minute)
		c.wantVerdict("one has logged in again", "somebody_behind [web/b] [web/ web/c] []")
		time.Sleep(loginTTL)
		c.wantVerdict("all logins have run out", "nobody_behind [] [web/ web/b web/c] []")
		c.takeDown("n4")
		c.wantVerdict("logins may be missing", "undecided [] [] [web/ web/b web/c]")
	})
}

func TestALapsedReplicaCountsUntilItMayHaveRestarted(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		c.readVersion(pod("a"), 1)
		time.Sleep(2 * loginTTL)
		c.changedAt = time.Now()
		c.readVersion(service, 2)
		c.wantVerdict("only another caller has the new value", "somebody_behind [web/a] [] []")
		time.Sleep(loginTTL)
		c.wantVerdict("it is gone, or logs in only at its start", "undecided [] [] [web/a]")
		c.changedAt = time.Now()
		c.readVersion(pod("b"), 2)
		c.wantVerdict("another replica has taken its place", "nobody_behind [] [web/a] []")
	})
}

func TestSummedReadsLeaveTheVerdictOpen(t *testing.T) {
	bubble(t, func(n *node) { n.cfg.MaxBytes = 16 << 20 }, func(t *testing.T, c *cluster) {
		for i := 0; c.nodes["n1"].Status().Summed == 0; i++ {
			c.record("n1", readOf("service", "app", fmt.Sprint("OTHER", i)))
		}
		c.wantVerdict("over its budget", "undecided [] [] [service/]")
		same(t, "no secret has changed", c.verdict(time.Time{}, math.MaxInt64), "nobody_behind [] [] []")
	})
}

func TestExpiredReadsLeaveTheVerdictOpen(t *testing.T) {
	const short = 2 * time.Hour
	bubble(t, func(n *node) { n.cfg.Keep = short }, func(t *testing.T, c *cluster) {
		c.keep = short
		c.readVersion(service, 1)
		for range 30 {
			time.Sleep(time.Hour)
			c.readVersion(pod("a"), 2, "n1", "n2", "n3", "n4", "n5")
		}
		c.wantVerdict("the old read has expired", "undecided [] [] []")
		same(t, "since an hour", c.verdict(time.Now().Add(-time.Hour), 0), "nobody_behind [] [] []")
		same(t, "no secret has changed", c.verdict(time.Time{}, math.MaxInt64), "nobody_behind [] [] []")
	})
}

func TestTooManyEndedReplicasAreLeftOut(t *testing.T) {
	long.Only(t)
	bubble(t, nil, func(t *testing.T, c *cluster) {
		e := readOf("", "app", "K")
		for i := range 200_001 {
			e.Caller = pod(fmt.Sprint(i))
			c.record("n1", e)
		}
		time.Sleep(2 * loginTTL)
		c.record("n2", audit.Entry{Operation: dsv.AuditLogin, Caller: pod("7")})
		c.readVersion(pod("new"), 1)
		c.wantVerdict("two still log in", "somebody_behind [web/7 web/new] [] []")
	})
}
