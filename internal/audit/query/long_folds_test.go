package query_test

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/format"
)

const (
	day         = 24 * time.Hour
	defaultKeep = 400 * day
	// polled is enough secrets for folds of each length at n2, which records each read once.
	polled = 2600
)

var (
	pollDays  = flag.Int("days", 7, "simulated days, for TestAPollingServiceFitsTheDefaults")
	pollEvery = flag.Duration("every", 144*time.Minute, "time between two polls, for TestAPollingServiceFitsTheDefaults")
)

func keepDefault(n *node) { n.cfg.Keep = defaultKeep }

// untilMonday waits for the beginning of the next week. A bubble begins on a Saturday.
func untilMonday() { pause(time.Until(time.Now().Truncate(7 * day).Add(7*day + time.Minute))) }

// poll has a service read all its secrets through n1.
func (c *cluster) poll() time.Time {
	for i := range polled {
		c.fetch(readOf("poller", "shop", fmt.Sprint("K", i)))
	}
	return time.Now()
}

// expectPolls checks what the queries say of the service.
func (c *cluster) expectPolls(when string, count uint64, first, last time.Time) {
	c.t.Helper()
	uses := crypt.Must(c.query().Reads(ctx, dsv.AuditFilter{}, dsv.AuditByCaller)).Reads
	same(c.t, when+": secrets", len(uses), polled)
	for _, u := range uses {
		if u.Count != count || !u.First.Equal(first) || !u.Last.Equal(last) || u.Mark != "" {
			c.t.Fatalf("%s: %+v, want %d reads from %s to %s", when, u, count, first, last)
		}
	}
	right := rightToRead("poller", fmt.Sprint("shop:K", polled-1), first, last.Add(time.Second))
	users, _, err := c.query().Users(ctx, dsv.AuditFilter{}, []*auditpb.Right{right})
	if err != nil || len(users[0]) != 1 || users[0][0].Uses != count || !users[0][0].LastUsed.Equal(last) {
		c.t.Errorf("%s: the users of the right are %+v, %v", when, users, err)
	}
	for _, key := range []string{"K0", "K1000", fmt.Sprint("K", polled-1)} {
		f := dsv.AuditFilter{Namespace: "shop", Key: key, Operation: dsv.AuditRead, Since: last}
		events := c.events(f, 10)
		if len(events) != 1 || !events[0].Last.Equal(last) || events[0].Mark != "" {
			c.t.Errorf("%s: the events of %s since its last read are %+v", when, key, events)
		}
		same(c.t, when+": uses since the last read", len(crypt.Must(c.query().Reads(ctx, f, dsv.AuditByCaller)).Reads), 1)
		f.Since = last.Add(time.Minute)
		same(c.t, when+": later events", len(c.events(f, 10)), 0)
		same(c.t, when+": later uses", len(crypt.Must(c.query().Reads(ctx, f, dsv.AuditByCaller)).Reads), 0)
	}
}

// crash restarts all nodes with the files that they have now.
func (c *cluster) crash() {
	for _, n := range c.nodes {
		files := n.snapshot()
		n.Close()
		n.volume.Volume = files
		n.start()
	}
}

func TestLongFoldsKeepTheFirstAndTheLastRead(t *testing.T) {
	bubble(t, keepDefault, func(t *testing.T, c *cluster) {
		c.keep = defaultKeep
		untilMonday()
		first := c.poll()
		pause(time.Hour)
		c.poll()
		records := c.nodes["n2"].Status().Records
		pause(time.Hour)
		last := c.poll()
		same(t, "records of the third poll", c.nodes["n2"].Status().Records-records, 0)
		c.expectPolls("while the folds are open", 3, first, last)

		c.crash()
		c.expectPolls("after a crash", 3, first, last)
		c.crash()
		c.expectPolls("after another crash", 3, first, last)

		pause(time.Hour)
		c.poll()
		pause(2 * day)
		last = c.poll()
		untilMonday()
		c.expectPolls("after the week", 5, first, last)
		for _, name := range crypt.Must(c.nodes["n2"].volume.List()) {
			same(t, "a journal is left", strings.HasPrefix(name, "journal"), false)
		}
		same(t, "problems", c.problems(), "")
	})
}

func TestARepetitionThatCannotBeWrittenGivesNoShard(t *testing.T) {
	bubble(t, keepDefault, func(t *testing.T, c *cluster) {
		c.poll()
		pause(time.Hour)
		c.nodes["n2"].volume.fails.Store(true)
		e := readOf("poller", "shop", "K1000")
		e.GivenTo = "n1"
		if c.nodes["n2"].Record(e) == nil {
			t.Error("the read counts as recorded")
		}
	})
}

func TestBelowLevel9FoldsLastAMinute(t *testing.T) {
	older := func(n *node) {
		keepDefault(n)
		n.cfg.Level = func() format.Level { return format.OldestPeer }
	}
	bubble(t, older, func(t *testing.T, c *cluster) {
		c.poll()
		records := c.nodes["n2"].Status().Records
		pause(time.Minute)
		c.poll()
		same(t, "records of the second poll", c.nodes["n2"].Status().Records-records, polled)
		inventory := &auditpb.Request{Question: &auditpb.Request_Inventory{Inventory: &auditpb.Inventory{}}}
		same(t, "long folds", crypt.Must(c.Query(ctx, "n2", inventory)).Holdings[0].Bounds.LongFolds, nil)
	})
}

func TestACopyLacksTheCountsOfOpenLongFolds(t *testing.T) {
	withCopies(t, keepDefault, func(t *testing.T, r *replicating) {
		r.keep = defaultKeep
		r.poll()
		pause(2 * time.Minute)
		repeated := r.poll()
		pause(2 * time.Minute)
		r.fetch(readOf("other", "shop", "K0"))
		pause(3 * time.Second)
		r.kill("n2")
		gaps := crypt.Must(r.query().Reads(ctx, dsv.AuditFilter{}, dsv.AuditBySecret)).Gaps
		if len(gaps) != 1 || gaps[0].From.After(repeated) {
			t.Errorf("the gaps %+v leave out the reads at %s", gaps, repeated)
		}
	})
}

// The node has the worst part: it gives a shard for each read, and each poll comes through the next of five gateways.
func TestAPollingServiceFitsTheDefaults(t *testing.T) {
	const secrets, batch = 5000, 50
	const defaultBudget = 4 << 30 / 4 // what an account regains within audit.keep
	onDisk := func(n *node) {
		keepDefault(n)
		if n.cfg.Node == "n1" && *pollDays > 30 {
			n.cfg.Volume = chain.Dir(t.TempDir())
		}
	}
	bubble(t, onDisk, func(t *testing.T, c *cluster) {
		for _, id := range c.Members()[1:] {
			c.nodes[id].Close()
		}
		entries := make([]audit.Entry, secrets)
		for i := range entries {
			entries[i] = readOf("8a41c07e55d2b9f3", fmt.Sprintf("team-%02d/payments", i/100), fmt.Sprintf("DB_PASSWORD_%05d", i))
			entries[i].Caller.Name = "payments-deploy"
			entries[i].Version = 3
			entries[i].Set.Tx.T0 = time.Now().UnixMicro()
		}
		n := c.nodes["n1"]
		record := func(gateway dsv.NodeID, address, requestID string) {
			for i := range entries {
				entries[i].GivenTo = gateway
				entries[i].Address = address
				entries[i].RequestID = requestID
			}
			for i := 0; i < secrets; i += batch {
				same(t, "error", n.Record(entries[i:i+batch]...), nil)
			}
		}
		untilMonday()
		before := n.Status()
		for round := range int(time.Duration(*pollDays) * day / *pollEvery) {
			gateway := c.Members()[round%5]
			record(gateway, "", "")
			if gateway == "n1" {
				record("", "10.128.34.117", "8a41c07e55d2b9f31c60")
			}
			time.Sleep(*pollEvery)
		}
		after := n.Status()
		bytes := after.Bytes - before.Bytes
		t.Logf("%d days: %d records, %d MiB", *pollDays, after.Records-before.Records, bytes>>20)
		same(t, "reads over budget", after.Summed, 0)
		if in400Days := bytes * 400 / int64(*pollDays); in400Days > defaultBudget {
			t.Errorf("400 days take %d MiB", in400Days>>20)
		}
	})
}

func TestALongerKeepMakesNoLossOfWhatHasExpired(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		c.fetch(readOf("old", "shop", "K0"))
		pause(2 * keep)
		c.keep = defaultKeep
		for range 2 {
			for _, n := range c.nodes {
				n.whileStopped(func() { keepDefault(n) })
			}
			same(t, "dropping", c.nodes["n1"].Status().Dropping, false)
			same(t, "problems", c.problems(), "")
			gaps := crypt.Must(c.query().Reads(ctx, dsv.AuditFilter{}, dsv.AuditBySecret)).Gaps
			if len(gaps) == 0 || gaps[0].Kind != dsv.AuditExpired {
				t.Errorf("the gaps are %+v", gaps)
			}
		}
	})
}
