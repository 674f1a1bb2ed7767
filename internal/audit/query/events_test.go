package query_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/tests/kit/long"
)

func brief(events []dsv.AuditEvent) string {
	return strings.Join(lists.Map(events, func(e dsv.AuditEvent) string {
		return fmt.Sprintf("%s*%d%v%s", e.Key, e.Count, e.Holders, e.Mark)
	}), " ")
}

func (c *cluster) uses(f dsv.AuditFilter, by dsv.AuditGrouping) string {
	return strings.Join(lists.Map(crypt.Must(c.query().Reads(ctx, f, by)).Reads, func(u dsv.AuditUse) string {
		return fmt.Sprintf("%s:%s/%s*%d%s", u.Namespace, u.Key, u.CallerName, u.Count, u.Mark)
	}), " ")
}

func TestRepetitionsAreFolded(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		for i := range 90 {
			e := readOf("app", "a", "K")
			e.RequestID, e.Version = fmt.Sprint(i), uint64(i) // Neither lets a caller or a gateway force more records.
			c.fetch(e)
			time.Sleep(time.Second)
		}
		for range 2 { // The second count is in memory at first, and then in the chain.
			same(t, "events", brief(c.events(reads, 10)), "K*30[n1 n2 n3] K*60[n1 n2 n3]")
			same(t, "reads", c.uses(dsv.AuditFilter{}, dsv.AuditByCaller), "a:K/app*90")
			time.Sleep(time.Minute)
		}
		same(t, "records of a holder, with its start", c.nodes["n2"].Status().Records, 5)
	})
}

func TestAReadThatItsGatewayHidesIsMarked(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		e := readOf("app", "a", "K")
		c.fetch(e)
		time.Sleep(2*time.Minute - time.Second)
		c.give(e, "n2")
		time.Sleep(5 * time.Second) // By the clock of n3, another minute has begun.
		c.give(e, "n3")
		same(t, "events", brief(c.events(reads, 1)), "K*1[n2 n3]unreported K*1[n1 n2 n3]")
		same(t, "reads", c.uses(dsv.AuditFilter{}, dsv.AuditByCaller), "a:K/app*2unreported")

		c.nodes["n1"].down, c.nodes["n2"].down = true, true
		page := crypt.Must(c.query().Events(ctx, reads, "", 10))
		same(t, "two nodes down", brief(page.Events), "K*1[n3]gateway_silent K*1[n3]gateway_silent")
		same(t, "coverage", fmt.Sprint(page.Silent, page.CompleteSince.IsZero(), page.ReadsCompleteSince.IsZero()), "[n1 n2] true false")
		c.nodes["n3"].down = true
		same(t, "no promise with k down", crypt.Must(c.query().Events(ctx, reads, "", 10)).ReadsCompleteSince.IsZero(), true)
	})
}

func TestClocksMayDiffer(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		e := readOf("app", "a", "K")
		time.Sleep(45 * time.Second)
		c.give(e, "n2")
		time.Sleep(10 * time.Second)
		c.record("n1", e)
		time.Sleep(10 * time.Second)
		c.give(e, "n3")
		same(t, "events", brief(c.events(reads, 1)), "K*1[n2 n3]")
		same(t, "reads", c.uses(dsv.AuditFilter{}, dsv.AuditByCaller), "a:K/app*1")
	})
}

func TestAComparisonIsNoRead(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		e := readOf("writer", "a", "K")
		e.Operation = dsv.AuditCompare
		c.fetch(e)
		same(t, "events", brief(c.events(reads, 10)), "")
		same(t, "reads", c.uses(dsv.AuditFilter{}, dsv.AuditBySecret), "")
		same(t, "by caller, no word of a gateway hides it", c.uses(dsv.AuditFilter{}, dsv.AuditByCaller), "a:K/writer*0")
		c.give(e, "n2", "n3")
		same(t, "a fetch beyond those that are told", c.uses(dsv.AuditFilter{}, dsv.AuditBySecret), "a:K/*1")
	})
}

func TestPagesHaveEachReadOnce(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		random := rand.New(rand.NewPCG(1, 2))
		for i := range 200 {
			if i%5 == 0 {
				c.give(readOf("thief", "a", fmt.Sprint("K", random.IntN(5))), "n3", "n4")
			} else {
				c.fetch(readOf("app", "a", fmt.Sprint("K", random.IntN(5))))
			}
			time.Sleep(time.Duration(random.IntN(3)*random.IntN(20)) * time.Second)
		}
		time.Sleep(time.Millisecond)
		whole := c.events(reads, 1000)
		counts := map[string]uint64{}
		for _, e := range whole {
			counts[e.CallerName+" "+e.Mark] += e.Count
		}
		same(t, "counts", fmt.Sprint(counts), "map[app :160 thief unreported:40]")
		for _, limit := range []int{1, 7} {
			same(t, "pages", brief(c.events(reads, limit)), brief(whole))
		}
		_, err := c.query().Events(ctx, reads, "nonsense", 1)
		same(t, "a false cursor", dsv.KindOf(err), dsv.KindInvalid)
	})
}

func TestFiltersAndScopes(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		began := time.Now()
		for i, namespace := range []string{"a", "a/b", "a/b/c", "ab"} {
			time.Sleep(time.Minute)
			e := readOf(fmt.Sprint("app", i%2), namespace, fmt.Sprint(i))
			if i == 2 {
				e.Outcome = dsv.CodeNotEnoughShards
			}
			c.fetch(e)
		}
		keys := func(f dsv.AuditFilter) string {
			return strings.Join(lists.Map(c.events(f, 10), func(e dsv.AuditEvent) string { return e.Key }), ",")
		}
		for f, want := range map[dsv.AuditFilter]string{
			{Namespace: "a"}:                       "2,1,0",
			{Namespace: "a/b/c"}:                   "2",
			{Namespace: "a", Key: "1"}:             "",
			{Namespace: "a/b", Key: "1"}:           "1",
			{Caller: "app1"}:                       "3,1",
			{Caller: "token:app0"}:                 "2,0",
			{Outcome: dsv.AuditFailed}:             "2",
			{Outcome: "denied"}:                    "",
			{Namespace: "a", Outcome: dsv.AuditOK}: "1,0",
			{Since: began.Add(150 * time.Second), Until: began.Add(4 * time.Minute)}: "2,1",
		} {
			same(t, fmt.Sprint(f), keys(f), want)
		}
		c.scope = scopeOf("a/b")
		same(t, "events in a scope", keys(dsv.AuditFilter{}), "2,1")
		same(t, "reads in a scope", c.uses(dsv.AuditFilter{}, dsv.AuditBySecret), "a/b:1/*1")
		same(t, "records in a scope", len(crypt.Must(c.query().Export(ctx, dsv.AuditFilter{}, "", 100)).Records), 8)
		for pattern, want := range map[string]string{"a/b:1": "1", "a:1": "", "a/*:*": "1", "a* except a/b": "3,0", "/ except a/b:1": "3,2,0"} {
			c.scope = scopeOf(pattern)
			same(t, "events in "+pattern, keys(dsv.AuditFilter{}), want)
		}
		c.scope = audit.Scope{}
		same(t, "without a scope", keys(dsv.AuditFilter{}), "")
	})
}

func TestAFloodPushesNothingOut(t *testing.T) {
	long.Slow(t)
	bubble(t, func(n *node) { n.cfg.MaxBytes = 4 << 20 }, func(t *testing.T, c *cluster) {
		c.fetch(readOf("victim", "v", "K"))
		const flood = 40_000 // Their records would fill the ring.
		for i := range flood {
			c.fetch(readOf("flood", "a", fmt.Sprint("K", i)))
			c.record("n1", audit.Entry{Operation: dsv.AuditRequest, Outcome: dsv.CodeUnauthenticated, Address: fmt.Sprint(i)})
			denied := readOf("flood", fmt.Sprint("ns", i), "K")
			denied.Outcome, denied.Set = dsv.CodeDenied, dsv.ShareSet{}
			c.record("n4", denied)
		}
		c.fetch(readOf("victim", "v", "LATER"))
		for id, n := range c.nodes {
			if s := n.Status(); s.Records > 2000 || s.Dropping {
				t.Errorf("%s: %+v", id, s)
			}
		}
		same(t, "the others", c.uses(dsv.AuditFilter{Caller: "token:victim"}, dsv.AuditByCaller), "v:K/victim*1 v:LATER/victim*1")
		last := c.events(dsv.AuditFilter{Namespace: "a", Key: fmt.Sprint("K", flood-1)}, 10)
		if len(last) != 1 || !last[0].Summed || last[0].Count < flood-2000 {
			t.Errorf("the whole namespace must count as read: %+v", last)
		}
		refused := uint64(0)
		for _, e := range c.events(dsv.AuditFilter{}, 1000) {
			same(t, "mark", e.Mark, "")
			if e.Outcome != dsv.AuditOK {
				refused += e.Count
			}
		}
		same(t, "refusals", refused, 2*flood)
	})
}

func TestASumOfEverythingNamesNobodyToATeam(t *testing.T) {
	bubble(t, func(n *node) { n.cfg.MaxBytes = 4 << 20 }, func(t *testing.T, c *cluster) {
		for i := range 3000 {
			c.fetch(readOf("stranger", fmt.Sprint("foreign", i), "K"))
		}
		f := dsv.AuditFilter{Namespace: "team"}
		for scope, named := range map[string]bool{"": true, "team": false} {
			c.scope = scopeOf(scope)
			for what, answer := range map[string]any{
				"events":  c.events(f, 100),
				"reads":   crypt.Must(c.query().Reads(ctx, f, dsv.AuditByCaller)),
				"records": crypt.Must(c.query().Export(ctx, f, "", 100)),
			} {
				text := fmt.Sprintf("%+v", answer)
				same(t, what+" have the sum", strings.Contains(text, "Summed:true"), true)
				same(t, what+" name its caller in /"+scope, strings.Contains(text, "stranger"), named)
				same(t, what+" name another namespace", strings.Contains(text, "foreign"), false)
			}
		}
	})
}

func TestTextsAreCleaned(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		const token = "dsv.0123456789abcdef.AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"
		e := readOf("a\nb\x1b[2J\u009b\xff", "a", token)
		e.Set, e.RequestID, e.Detail = dsv.ShareSet{}, token, "eyJhbGciOiJSUzI1NiJ9.eyJzdWIiOiJ4In0.c2ln "+strings.Repeat("é", 5000)
		c.record("n1", e)
		got := c.events(reads, 1)[0]
		same(t, "name", got.CallerName, "a\ufffdb\ufffd[2J\ufffd\ufffd")
		same(t, "credentials", got.Key+got.RequestID+got.Detail, "REDACTEDREDACTEDREDACTED "+strings.Repeat("é", 95))
	})
}
