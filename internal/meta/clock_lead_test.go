package meta

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

func TestWhatAClockJumpAffects(t *testing.T) {
	w := newWorld(t)
	w.quick = true
	limit := withOptions(&metapb.OpOptions{Metadata: &metapb.MetadataChange{TtlS: new(uint32(60))}})
	w.ok(metapb.OpKind_PUT, "PLAIN")
	w.ok(metapb.OpKind_PUT, "SOON", lives(3600))
	w.ok(metapb.OpKind_PUT, "EXPIRED", lives(1))
	w.ok(metapb.OpKind_PUT, "DELETED", lives(3600))
	w.ok(metapb.OpKind_DELETE, "DELETED")
	w.ok(metapb.OpKind_SET_METADATA, "LIMITED", limit)
	w.pass(minute)
	w.jumpOnce()

	learns := func(p *metapb.Prepare) { p.Inherited = &metapb.Limits{TtlS: 60} }
	checks := func(p *metapb.Prepare) { p.Checks = []*metapb.Check{{Key: "SOON", Version: 1}} }
	for name, c := range map[string]struct {
		op     *metapb.Op
		change func(*metapb.Prepare)
		want   string
	}{
		"a put":                          {op: w.op(metapb.OpKind_PUT, "PLAIN")},
		"an update":                      {op: w.op(metapb.OpKind_UPDATE, "PLAIN", ifv(1))},
		"a put over an expiry":           {op: w.op(metapb.OpKind_PUT, "SOON")},
		"a delete":                       {op: w.op(metapb.OpKind_DELETE, "SOON")},
		"a destroy":                      {op: w.op(metapb.OpKind_DESTROY, "SOON", all)},
		"a create of what has expired":   {op: w.op(metapb.OpKind_CREATE, "EXPIRED")},
		"a date after the jump":          {op: w.op(metapb.OpKind_PUT, "PLAIN", expiresAt(start+2*jump))},
		"a new limit":                    {op: w.op(metapb.OpKind_SET_METADATA, "PLAIN", limit)},
		"a time to live":                 {op: w.op(metapb.OpKind_PUT, "PLAIN", lives(10)), want: "PLAIN"},
		"a date within the jump":         {op: w.op(metapb.OpKind_PUT, "PLAIN", expiresAt(start+hour)), want: "PLAIN"},
		"a limit of the secret":          {op: w.op(metapb.OpKind_PUT, "LIMITED"), want: "LIMITED"},
		"a limit that comes with it":     {op: w.op(metapb.OpKind_PUT, "PLAIN", limit), want: "PLAIN"},
		"a limit of the namespace":       {op: w.op(metapb.OpKind_PUT, "PLAIN"), change: learns, want: "PLAIN"},
		"a create of what is live":       {op: w.op(metapb.OpKind_CREATE, "SOON"), want: "SOON"},
		"an update of what is live":      {op: w.op(metapb.OpKind_UPDATE, "SOON"), want: "SOON"},
		"a condition on what is live":    {op: w.op(metapb.OpKind_PUT, "SOON", ifv(0)), want: "SOON"},
		"a check of what is live":        {op: w.op(metapb.OpKind_PUT, "PLAIN"), change: checks, want: "SOON"},
		"an undelete that loses expiry":  {op: w.op(metapb.OpKind_UNDELETE, "DELETED"), want: "DELETED"},
		"an undelete with a late expiry": {op: w.op(metapb.OpKind_UNDELETE, "DELETED", expiresAt(start+2*jump))},
	} {
		msg := w.prepare(w.txid(), []*metapb.Op{c.op})
		if c.change != nil {
			c.change(msg)
		}
		p, logTime := DecodePrepare(must(proto.Marshal(msg))(t)), w.head().T
		if void := p.Void(w.cfg); void != "" {
			t.Fatalf("%s is void: %s", name, void)
		}
		w.read(func(tx store.Txn) {
			if key := must(p.KeyAffectedByClockLead(tx, w.now, logTime))(t); key.String() != c.want {
				t.Errorf("%s: %q is misjudged, want %q", name, key, c.want)
			}
		})
	}
}

func TestWhatAJumpMisdates(t *testing.T) {
	w := newWorld(t)
	w.ok(metapb.OpKind_PUT, "QUIET")
	first := w.ok(metapb.OpKind_PUT, "K").GetValidFromUs()
	second := w.ok(metapb.OpKind_PUT, "K").GetValidFromUs()
	w.jumpOnce()
	w.ok(metapb.OpKind_PUT, "K")
	w.ok(metapb.OpKind_PUT, "NEW")
	for _, c := range []struct {
		key  string
		at   int64
		want bool
	}{{"QUIET", w.now, false}, {"NONE", w.now, false}, {"K", first, false}, {"K", second, true}, {"K", w.now, true}, {"NEW", w.now, true}} {
		w.read(func(tx store.Txn) {
			if got := must(Misdated(tx, w.p, path(c.key), c.at, w.now))(t); got != c.want {
				t.Errorf("%s at %d: %v", c.key, c.at-start, got)
			}
		})
	}
}
