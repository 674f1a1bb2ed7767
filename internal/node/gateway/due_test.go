package gateway_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
)

func setDue(due dsv.Time) dsv.Op {
	return dsv.Op{Kind: dsv.OpSetMetadata, Metadata: &dsv.MetadataChange{Due: &due}}
}

func TestADueDateBelongsToItsValue(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, p := c.Nodes[0], path("K")
		s := n.Session()
		listed := func(want ...dsv.Time) {
			t.Helper()
			got, err := n.Gateway.Secrets.List(t.Context(), s, p.NS, dsv.ListOptions{Limit: 9, ExpiresBy: time.Now().Add(time.Hour)})
			if err != nil || len(got.Names) != len(want) || len(want) > 0 && got.Names[0].Due != want[0] {
				t.Fatalf("%+v, %v, want %v", got, err, want)
			}
		}
		past, soon := dsv.TimeOf(1), dsv.TimeOf(time.Now().Add(time.Minute).UnixMicro())
		do(t, n, s, setDue(past), dsv.CodeNotFound)
		do(t, n, s, dsv.Op{Kind: dsv.OpPut, Due: past}, "")
		f, err := get(n, dsv.ReadOptions{})
		value(t, "overdue", f, err, "v", 1)
		for _, due := range []dsv.Time{past, {}} {
			if w := do(t, n, s, dsv.Op{Kind: dsv.OpPut, Due: due}, ""); !w.Unchanged {
				t.Fatalf("the same value with the date %q: %+v", due, w)
			}
		}
		listed(past)

		if w := do(t, n, s, setDue(soon), ""); w.Version != 1 || w.Due != soon {
			t.Fatalf("%+v", w)
		}
		do(t, n, s, dsv.Op{Kind: dsv.OpDelete}, "")
		listed()
		do(t, n, s, setDue(past), dsv.CodeNotFound)
		do(t, n, s, dsv.Op{Kind: dsv.OpUndelete}, "")
		listed(soon)

		if w := put(t, n, "K", "new"); !w.Due.IsZero() || w.Replaced != (dsv.Replaced{Due: soon}) {
			t.Fatalf("%+v", w)
		}
		listed()
	})
}

func TestAReadTellsWhetherALimitHasSetTheExpiry(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, p := c.Nodes[0], path("K")
		_, err := n.Gateway.Secrets.SetLimits(t.Context(), n.Session(), p.NS, dsv.LimitsChange{TTLSeconds: new(int64(3600))}, gateway.Meta{})
		c.Must(err)
		for own, want := range map[int64]int64{0: 3600, 60: 0, 7200: 3600} {
			do(t, n, n.Session(), dsv.Op{Kind: dsv.OpPut, TTLSeconds: own}, "")
			f, err := get(n, dsv.ReadOptions{})
			c.Must(err)
			batch, err := n.Gateway.Secrets.Batch(t.Context(), n.Session(), p.NS, []dsv.Op{{Kind: dsv.OpGet, Key: p.Key}}, gateway.Meta{})
			c.Must(err)
			if f.TTLSeconds != want || batch.Found[0].TTLSeconds != want {
				t.Errorf("written for %d s: %d and %d, want %d", own, f.TTLSeconds, batch.Found[0].TTLSeconds, want)
			}
		}
	})
}
