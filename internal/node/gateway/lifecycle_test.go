package gateway_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/tests/kit/core"
)

// do sends an operation on K, whose value is "v" if it needs one, and checks the code of the answer.
func do(t *testing.T, n *core.Node, s *gateway.Session, op dsv.Op, want dsv.Code) dsv.Written {
	t.Helper()
	op.Key = path("K").Key
	if op.HasValue() {
		op.Value = dsv.SecretOf([]byte("v"))
	}
	w, err := n.Gateway.Secrets.Write(t.Context(), s, path("K").NS, op, gateway.Meta{})
	if dsv.CodeOf(err) != want {
		t.Fatalf("%s: %v, want the code %q", op.Kind, err, want)
	}
	return w
}

func TestExpiryHoldsWithoutTheLog(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, p := c.Nodes[0], path("K")
		put(t, n, "K", "old")
		w := do(t, n, n.Session(), dsv.Op{Kind: dsv.OpPut, TTLSeconds: 20}, "")
		if w.Version != 2 || w.Expires.Sub(w.ValidFrom.Time) != 20*time.Second {
			t.Fatalf("%+v", w)
		}
		c.WaitSettled(time.Second)
		before, err := n.Gateway.Watches.Changes(t.Context(), n.Session(), p.NS, "", nil)
		c.Must(err)
		for i := range c.Nodes {
			c.CutLog(i)
		}
		time.Sleep(time.Until(w.Expires.Time) - time.Second)
		f, err := get(n, dsv.ReadOptions{})
		value(t, "just before", f, err, "v", 2)
		time.Sleep(time.Until(w.Expires.Time))
		if _, err := get(n, dsv.ReadOptions{}); dsv.CodeOf(err) != dsv.CodeExpired {
			t.Fatal(err)
		}
		f, err = get(n, dsv.ReadOptions{At: w.Expires.Add(-time.Microsecond), Consistency: dsv.Local})
		value(t, "by an earlier time", f, err, "v", 2)
		_, err = get(n, dsv.ReadOptions{At: w.Expires.Time, Consistency: dsv.Local})
		kind(t, "by the time of the expiry", err, dsv.KindNotFound)
		if e, err := n.Gateway.Secrets.Entry(t.Context(), n.Session(), p, 0); err != nil || e.Readable || e.Value.Len() > 0 || e.DeletionTime != w.Expires {
			t.Fatalf("%+v, %v", e, err)
		}
		got, err := n.Gateway.Watches.Watch(t.Context(), n.Session(), p.NS, "", &before.Position, before.AsOf.Time)
		if err != nil || len(got.Changes) != 1 || !got.Changes[0].Deleted {
			t.Fatalf("%+v, %v", got, err)
		}
		endsAtExpiry := func() {
			t.Helper()
			h, err := n.Gateway.Secrets.History(t.Context(), n.Session(), p, dsv.ReadOptions{})
			if err != nil || h.Versions[1].Intervals[0].To != w.Expires || h.Versions[1].State != dsv.VersionPast {
				t.Fatalf("%+v, %v", h, err)
			}
		}
		endsAtExpiry()

		for i := range c.Nodes {
			c.HealLog(i)
		}
		time.Sleep(30 * time.Second)
		if again, err := n.Gateway.Watches.Watch(t.Context(), n.Session(), p.NS, "", &got.Position, got.AsOf.Time); err != nil || len(again.Changes) > 0 {
			t.Fatalf("the expiry is reported twice: %+v, %v", again, err)
		}
		do(t, n, n.Session(), dsv.Op{Kind: dsv.OpUpdate}, dsv.CodeExpired)
		do(t, n, n.Session(), dsv.Op{Kind: dsv.OpPut, IfVersion: num(2)}, dsv.CodeVersionMismatch)
		do(t, n, n.Session(), dsv.Op{Kind: dsv.OpCreate}, dsv.CodeUnprocessable)
		do(t, n, n.Session(), dsv.Op{Kind: dsv.OpUndelete}, dsv.CodeUnprocessable)
		do(t, n, n.Session(), dsv.Op{Kind: dsv.OpCreate, IfLastVersion: num(2), NoExpiry: true}, "")
		do(t, n, n.Session(), dsv.Op{Kind: dsv.OpUndeleteVersions, Versions: []uint64{2}}, dsv.CodeUnprocessable)
		endsAtExpiry()
	})
}

func TestAReadOfAnEarlierTimeTellsAnExpiryFromADelete(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		then := map[time.Time]dsv.Code{}
		for _, step := range []struct {
			op   dsv.Op
			want dsv.Code
		}{
			{dsv.Op{Kind: dsv.OpPut, TTLSeconds: 2}, dsv.CodeExpired},
			{dsv.Op{Kind: dsv.OpUndelete, TTLSeconds: 2}, dsv.CodeExpired},
			{dsv.Op{Kind: dsv.OpPut, NoExpiry: true}, ""},
			{dsv.Op{Kind: dsv.OpDelete}, dsv.CodeNotFound},
			{dsv.Op{Kind: dsv.OpUndelete, TTLSeconds: 2}, dsv.CodeExpired},
			{dsv.Op{Kind: dsv.OpDelete}, dsv.CodeNotFound},
		} {
			do(t, n, n.Session(), step.op, "")
			time.Sleep(4 * time.Second)
			then[time.Now().Add(-time.Second)] = step.want
			for at, want := range then {
				if _, err := get(n, dsv.ReadOptions{At: at}); dsv.CodeOf(err) != want {
					t.Errorf("after %s, at %s: %v, want the code %q", step.op.Kind, at, err, want)
				}
			}
		}
	})
}

// The gateway of a write has not heard of the newest limit, which lies in another partition.
func TestAWriteObeysTheNewestLimit(t *testing.T) {
	// The last holder refuses a write that reaches it only after the limit has changed, and then needs repair.
	bubble(t, core.Options{Partitions: 4, Repair: true}, func(t *testing.T, c *core.Cluster) {
		n, slow, mount := c.Nodes[0], c.Nodes[1], path("K").NS
		p := path("K")
		for i := 0; n.Rep.Partitions.PartitionOf(p.NS) == n.Rep.Partitions.PartitionOf(mount); i++ {
			p = core.Path(fmt.Sprint("app/", i), "K")
		}
		limit := func(versions int64) {
			_, err := n.Gateway.Secrets.SetLimits(t.Context(), n.Session(), mount, dsv.LimitsChange{MaxVersions: &versions}, gateway.Meta{})
			c.Must(err)
		}
		limit(2)
		for i := range 4 {
			_, err := slow.Put(p, fmt.Sprint(i+1))
			c.Must(err)
		}
		c.WaitShards(p.NS, 2)
		c.DelayLog(1, 100*time.Millisecond)
		limit(3)
		_, err := slow.Put(p, "5")
		c.Must(err)
		m, entries, err := n.Gateway.Secrets.Entries(t.Context(), n.Session(), p)
		if err != nil || m.OldestVersion != 3 || len(entries) != 3 {
			t.Fatalf("%+v, %d entries, %v", m, len(entries), err)
		}
		c.WaitShards(p.NS, 3)
	})
}

func TestHoldersRefuseOtherLimits(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		h := c.Begin("app", create("K", "v"))
		h.Limits = &metapb.Limits{MaxVersions: 1}
		if err := h.TryPrepareAt(1); !errors.Is(err, replica.ErrLimits) {
			t.Fatal(err)
		}
	})
}

func TestRightsOfLimitsAndImports(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		token, _ := c.Grant("writer", auth.Create|auth.Update, "app")
		time.Sleep(time.Second)
		writer := n.As(token)
		keep := func(versions int64) dsv.Op {
			return dsv.Op{Kind: dsv.OpSetMetadata, Metadata: &dsv.MetadataChange{LimitsChange: dsv.LimitsChange{MaxVersions: &versions}}}
		}
		do(t, n, writer, keep(5), dsv.CodeDenied)
		do(t, n, n.Session(), keep(5), "")
		do(t, n, writer, keep(5), "")
		do(t, n, writer, keep(0), dsv.CodeDenied)
		_, err := n.Gateway.Secrets.SetLimits(t.Context(), writer, path("K").NS, keep(1).Metadata.LimitsChange, gateway.Meta{})
		kind(t, "the limit of a namespace", err, dsv.KindDenied)

		// Holders decide for themselves, whatever rights the gateway grants.
		generous := *writer
		generous.Caller = new(*writer.Caller)
		generous.Caller.Rights = n.Session().Caller.Rights
		past := &dsv.ImportedVersion{Version: 1, Last: true, Intervals: []dsv.Interval{{From: dsv.TimeOf(1)}}}
		for _, op := range []dsv.Op{
			keep(1), {Kind: dsv.OpPurge}, {Kind: dsv.OpDeleteVersions}, {Kind: dsv.OpUndeleteVersions}, {Kind: dsv.OpImport, Import: past},
		} {
			do(t, n, writer, op, dsv.CodeDenied)
			do(t, n, &generous, op, dsv.CodeDenied)
		}
	})
}

// A destroy of version 1 that is held back does not take the version 1 that follows a purge.
func TestNumbersAfterAPurge(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, p := c.Nodes[0], path("K")
		old := put(t, n, "K", "old")
		held := c.Begin("app", core.Op{Kind: metapb.OpKind_DESTROY, Key: "K", Versions: []uint64{1}}).PrepareAt(0, 1, 2, 3, 4)
		do(t, n, n.Session(), dsv.Op{Kind: dsv.OpPurge}, "")
		if names, err := n.Gateway.Secrets.List(t.Context(), n.Session(), p.NS, dsv.ListOptions{Limit: 9, Deleted: true}); err != nil || len(names.Names) > 0 {
			t.Fatalf("%+v, %v", names, err)
		}
		if got, err := n.Gateway.Watches.Changes(t.Context(), n.Session(), p.NS, "", &old.Position); err != nil || len(got.Changes) != 1 {
			t.Fatalf("%+v, %v", got, err)
		}
		do(t, n, n.Session(), dsv.Op{Kind: dsv.OpPut, IfLastVersion: num(0)}, "")
		held.Commit()
		c.WaitShards(p.NS, 1)
		b, err := n.Gateway.Secrets.Batch(t.Context(), n.Session(), p.NS, []dsv.Op{{Kind: dsv.OpGet, Key: p.Key, Version: 1}}, gateway.Meta{})
		c.Must(err)
		value(t, "the new version", b.Found[0], nil, "v", 1)
		_, err = get(n, dsv.ReadOptions{At: old.ValidFrom.Time})
		kind(t, "the purged version", err, dsv.KindNotFound)

		same := dsv.Op{Kind: dsv.OpPut, Key: p.Key, Value: dsv.SecretOf([]byte("v")), IfVersion: num(1)}
		once := gateway.Meta{IdempotencyKey: "once"}
		for range 2 {
			if w, err := n.Gateway.Secrets.Write(t.Context(), n.Session(), p.NS, same, once); err != nil || !w.Unchanged || w.Version != 1 {
				t.Fatalf("%+v, %v", w, err)
			}
		}
		same.TTLSeconds = 60
		_, err = n.Gateway.Secrets.Write(t.Context(), n.Session(), p.NS, same, once)
		kind(t, "other options under one idempotency key", err, dsv.KindUnprocessable)
	})
}
