package query_test

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/auditpb"
)

func rightToRead(token, pattern string, from, until time.Time) *auditpb.Right {
	period := &auditpb.Period{From: from.UnixMicro(), Until: until.UnixMicro()}
	return &auditpb.Right{Holder: "token:" + token, Patterns: []string{pattern}, Verbs: uint32(auth.Read), Period: period}
}

func TestUseCountsForItsRightEvenIfTheGatewayHidesIt(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		start := time.Now()
		time.Sleep(time.Hour)
		given := readOf("ci", "shop/prod", "K")
		given.GivenTo = "n1"
		for _, holder := range []dsv.NodeID{"n2", "n3"} {
			c.record(holder, given)
			c.record(holder, given)
		}
		end := start.Add(2 * time.Hour)
		users, _, err := c.query().Users(ctx, dsv.AuditFilter{}, []*auditpb.Right{
			rightToRead("ci", "*/prod", start, end),
			rightToRead("ci", "shop except shop/prod:K", start, end),
			rightToRead("ci", "shop", start, start.Add(time.Minute)),
			rightToRead("other", "shop", start, end),
		})
		if err != nil || len(users[0]) != 1 || users[0][0].Uses != 2 || len(users[1])+len(users[2])+len(users[3]) > 0 {
			t.Errorf("got %+v, %v", users, err)
		}
	})
}

// loginOf returns the record of a login through some bindings. The first has the id "1".
func loginOf(name string, paths ...string) audit.Entry {
	id := (&auth.Pass{BindingID: "1", Name: name}).CallerID()
	caller := audit.Caller{ID: id, Name: name, Account: "binding:1"}
	return audit.Entry{Operation: dsv.AuditLogin, Caller: caller, Detail: strings.Join(paths, audit.AdmissionSeparator)}
}

func TestARightOfABindingNamesOnlyThoseWhomItAdmittedThen(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		many := slices.Repeat([]string{"sso/" + strings.Repeat("x", 64)}, auth.MaxBindings-1)
		start := time.Now()
		c.record("n1", loginOf("left", "sso/all", "sso/ops"))
		time.Sleep(3 * time.Hour)
		for _, login := range []audit.Entry{loginOf("left", "sso/all"), loginOf("busy", append(many, "sso/ops")...)} {
			renewal := audit.Entry{Operation: dsv.AuditLogin, Caller: login.Caller, Detail: "child token"}
			read := readOf("", "shop", "K")
			read.Caller = login.Caller
			for _, e := range []audit.Entry{login, renewal, read} {
				c.record("n1", e)
			}
		}
		right := rightToRead("", "shop", start.Add(2*time.Hour), start.Add(4*time.Hour))
		right.Holder = ""
		right.Admissions = []*auditpb.Admission{{Path: "sso/ops", BindingId: "2", Since: start.Add(time.Hour).UnixMicro()}}
		wider := rightToRead("other", "shop", start, start.Add(4*time.Hour))
		users, _, err := c.query().Users(ctx, dsv.AuditFilter{}, []*auditpb.Right{right, wider})
		if err != nil || len(users[0]) != 1 || users[0][0].Name != "busy" || users[0][0].Logins != 1 || users[0][0].Uses != 1 {
			t.Errorf("got %+v, %v", users, err)
		}
	})
}

func TestARightOfAPersonNamesNoNamesakeAtAnotherIssuer(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		start := time.Now()
		bea, namesake := loginOf("bea", "sso/all"), loginOf("bea", "other/all")
		namesake.Caller.ID = (&auth.Pass{BindingID: "2", Name: "bea"}).CallerID()
		for _, login := range []audit.Entry{bea, namesake, loginOf("colleague", "sso/all")} {
			read := readOf("", "shop", "K")
			read.Caller = login.Caller
			c.record("n1", login)
			c.record("n1", read)
		}
		right := rightToRead("", "shop", start, start.Add(time.Hour))
		right.Holder = ""
		right.Person = "bea"
		right.Admissions = []*auditpb.Admission{{Path: "sso/all", BindingId: "1", Since: start.UnixMicro()}}
		users, _, err := c.query().Users(ctx, dsv.AuditFilter{}, []*auditpb.Right{right})
		if err != nil || len(users[0]) != 1 || users[0][0].Caller != bea.Caller.ID || users[0][0].Uses != 1 {
			t.Errorf("got %+v, %v", users, err)
		}
	})
}

// BenchmarkReview has the audit log's part of a review of 200 callers with 2,000 rights. The flag -records gives the
// number of reads, each of which a gateway and three holders record.
func BenchmarkReview(b *testing.B) {
	c, start := onDisk(b), time.Now()
	members := c.Members()
	for i := range *benchRecords {
		e := readOf(fmt.Sprintf("%016x", i%200), fmt.Sprintf("team-%d/prod", i/200%10), fmt.Sprintf("KEY_%d", i/2000))
		c.record(members[i%5], e)
		e.GivenTo = members[i%5]
		for holder := range 3 {
			c.record(members[(i+holder)%5], e)
		}
	}
	var rights []*auditpb.Right
	for i := range 2000 {
		rights = append(rights, rightToRead(fmt.Sprintf("%016x", i%200), fmt.Sprintf("team-%d/prod", i/200), start, time.Now()))
	}
	for _, n := range c.nodes {
		n.whileStopped(func() {})
	}
	runtime.GC()
	var peak uint64
	for b.Loop() {
		same(b, "problems", c.problems(), "")
		users, _, err := c.query().Users(ctx, dsv.AuditFilter{}, rights)
		if err != nil {
			b.Fatal(err)
		}
		same(b, "uses", users[0][0].Uses, uint64(*benchRecords/2000))
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		peak = max(peak, stats.HeapInuse)
	}
	b.ReportMetric(float64(peak>>20), "heap-MB")
}
