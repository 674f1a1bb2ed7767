package meta

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

const jump = 200 * 24 * hour

// jumpOnce has the broker date one record ahead.
func (w *world) jumpOnce() {
	w.pass(jump)
	w.do(&metapb.Barrier{})
	w.pass(-jump)
}

// redate sets the time back to the present, and checks the digest.
func (w *world) redate() (plan *Redating) {
	w.t.Helper()
	w.read(func(tx store.Txn) { plan = must(PlanRedating(tx, w.p, w.now))(w.t) })
	for more := true; more; w.off++ {
		w.write(func(tx store.Txn) { more = must(plan.Step(tx))(w.t) })
	}
	if offset := w.head().Offset; offset != w.off {
		w.t.Errorf("the new state has the offset %d, want %d", offset, w.off)
	}
	w.read(func(tx store.Txn) {
		if must(DigestOf(tx, w.p))(w.t) != must(ReadHead(tx, w.p))(w.t).Digest {
			w.t.Error("the digest does not fit the rows")
		}
	})
	return plan
}

func (w *world) history(key string) (versions []Version) {
	w.read(func(tx store.Txn) { versions = must(History(tx, w.p, path(key), nil))(w.t) })
	return versions
}

func (w *world) asOf(key string, at int64) (n uint64) {
	w.read(func(tx store.Txn) {
		v, _, err := AsOf(tx, w.p, path(key), at)
		n = must(v.Number, err)(w.t)
	})
	return n
}

func withOptions(o *metapb.OpOptions) func(*metapb.Op) { return func(op *metapb.Op) { op.Options = o } }

func lives(seconds uint32) func(*metapb.Op) { return withOptions(&metapb.OpOptions{TtlS: seconds}) }

func expiresAt(t int64) func(*metapb.Op) { return withOptions(&metapb.OpOptions{ExpiresUs: t}) }

// Two logs have the same requests, and one has a jump. After a Redating it has the same versions in the same states,
// each written when it was requested, and no other change is dated before it happened.
func TestRedatingAgainstATrueClock(t *testing.T) {
	keys := []string{"A", "B", "C", "D"}
	for seed := range uint64(30) {
		play := func(jumps bool) *world {
			w, rnd := newWorld(t), rand.New(rand.NewPCG(seed, 0))
			w.quick = true
			jumpAt := 1 + rnd.IntN(30)
			for i := range 60 {
				if i == jumpAt && jumps {
					w.jumpOnce()
				}
				w.pass(minute + 7)
				key := keys[rnd.IntN(len(keys))]
				switch rnd.IntN(12) {
				case 0, 1:
					w.one(metapb.OpKind_DELETE, key)
				case 2:
					// An undelete of what has an expiry gets another verdict in a jump, so nodes refuse it.
					if versions := w.history(key); len(versions) > 0 && versions[len(versions)-1].Expires == 0 {
						w.one(metapb.OpKind_UNDELETE, key)
					}
				case 3:
					w.one(metapb.OpKind_DESTROY, key, named(1))
				case 4:
					w.one(metapb.OpKind_DELETE_VERSIONS, key, named(2))
				case 5:
					w.one(metapb.OpKind_PURGE, key, func(op *metapb.Op) { op.KnownVersion = new(uint64(100)) })
				case 6, 7:
					w.ok(metapb.OpKind_PUT, key, lives([]uint32{10, 150, 86400}[rnd.IntN(3)]))
				default:
					w.ok(metapb.OpKind_PUT, key)
				}
			}
			w.pass(minute)
			return w
		}
		want, got := play(false), play(true)
		got.redate()
		if head := got.head(); head.T != got.now {
			t.Errorf("seed %d: T is %d after the present", seed, head.T-got.now)
		}
		for _, key := range keys {
			if err := sameHistory(got.history(key), want.history(key), got.now); err != nil {
				t.Errorf("seed %d, %s: %v", seed, key, err)
			}
		}
		if rows := futureRows(got); len(rows) > 0 {
			t.Errorf("seed %d: these are still in the future: %v", seed, rows)
		}
		for _, key := range keys { // The machine finds the rows as it expects them, also in the index of expiries.
			got.ok(metapb.OpKind_PUT, key)
		}
	}
}

func sameHistory(got, want []Version, now int64) error {
	const latency = 2000 // from a request of the world to its record
	if len(got) != len(want) {
		return fmt.Errorf("%d versions, want %d", len(got), len(want))
	}
	near := func(a, b int64) bool { return max(a-b, b-a) < latency }
	end := int64(0)
	for i, g := range got {
		w := want[i]
		sameState := g.ShareSet.Op == w.ShareSet.Op && g.Destroyed == w.Destroyed && g.At(now).Live() == w.At(now).Live()
		sameDates := near(g.Intervals[0].From, w.Intervals[0].From) && near(g.Expires, w.Expires)
		if !sameState || !sameDates || len(g.Intervals) != len(w.Intervals) {
			return fmt.Errorf("version %d is\n%+v, want\n%+v", i+1, g, w)
		}
		for j, iv := range g.Intervals {
			inOrder := end >= 0 && iv.From >= end && (iv.To == 0 || iv.To > iv.From)
			notEarly := iv.From > w.Intervals[j].From-latency && iv.To > w.Intervals[j].To-latency
			if !inOrder || !notEarly || g.Expires != 0 && iv.To > g.Expires {
				return fmt.Errorf("version %d has %v after %d, want %v", i+1, g.Intervals, end, w.Intervals)
			}
			if end = iv.To; end == 0 {
				end = -1
			}
		}
	}
	return nil
}

// futureRows names the fields of all rows that still have a time of the jump.
func futureRows(w *world) (found []string) {
	kinds := map[byte]proto.Message{
		kindSecret: new(metapb.SecretRow), kindVersion: new(metapb.VersionRow),
		kindInterval: new(metapb.Interval), kindTx: new(metapb.TxRow),
	}
	var visit func(protoreflect.FieldDescriptor, protoreflect.Value) bool
	visit = func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.Message() != nil && f.IsList():
			for i := range v.List().Len() {
				v.List().Get(i).Message().Range(visit)
			}
		case f.Message() != nil:
			v.Message().Range(visit)
		case strings.HasSuffix(string(f.Name()), "_us") && v.Int() > start+jump/2:
			found = append(found, string(f.FullName()))
		}
		return true
	}
	for key, value := range w.dump() {
		if row := kinds[key[prefixLen-1]]; row != nil {
			must(0, proto.Unmarshal([]byte(value), row))(w.t)
			row.ProtoReflect().Range(visit)
		}
	}
	return found
}

// A field with a time that a Redating does not know would stay in the future.
func TestRedatingKnowsEveryTime(t *testing.T) {
	known := strings.Fields(`HeadRow.t_us HeadRow.last_append_us
		SecretRow.boundary_us SecretRow.expires_us SecretRow.first_set_us SecretRow.last_set_us
		VersionRow.requested_at_us VersionRow.expires_us VersionRow.renewed_us Interval.from_us Interval.to_us Destruction.at_us Stamp.at_us Moved.at_us
		OpResult.valid_from_us OpResult.valid_to_us OpResult.expires_us Replaced.expires_us`)
	notOfT := strings.Fields(`HeadRow.e_us HeadRow.cleared_us VersionRow.share_set_e_us
		SecretRow.due_us VersionRow.due_us OpResult.due_us Replaced.due_us`)
	var visit func(protoreflect.MessageDescriptor)
	visit = func(m protoreflect.MessageDescriptor) {
		for i := range m.Fields().Len() {
			f := m.Fields().Get(i)
			name := fmt.Sprint(m.Name(), ".", f.Name())
			if f.Message() != nil {
				visit(f.Message())
			} else if strings.HasSuffix(name, "_us") && !slices.Contains(known, name) && !slices.Contains(notOfT, name) {
				t.Errorf("redate.go does not know %s", name)
			}
		}
	}
	messages := (*metapb.HeadRow)(nil).ProtoReflect().Descriptor().ParentFile().Messages()
	for i := range messages.Len() {
		if m := messages.Get(i); strings.HasSuffix(string(m.Name()), "Row") {
			visit(m)
		}
	}
}

func TestRedatingOfExpiries(t *testing.T) {
	w := newWorld(t)
	w.quick = true
	w.ok(metapb.OpKind_PUT, "BEFORE", lives(3600))
	w.ok(metapb.OpKind_PUT, "REPLACED", lives(3600))
	w.ok(metapb.OpKind_PUT, "RENEWED", lives(300*24*3600))
	before := w.version("BEFORE", 1)
	w.jumpOnce()
	w.pass(minute)
	w.ok(metapb.OpKind_PUT, "REPLACED")
	w.ok(metapb.OpKind_PUT, "DATE", expiresAt(start+2*jump+1))
	w.ok(metapb.OpKind_PUT, "LOST", expiresAt(start+hour))
	w.ok(metapb.OpKind_UNDELETE_VERSIONS, "RENEWED", lives(60))
	w.ok(metapb.OpKind_PUT, "TTL", lives(10))
	w.pass(minute)

	plan := w.redate()
	var told []string
	for _, e := range plan.Expiries {
		told = append(told, fmt.Sprint(e.Path.Key, " ", e.Doubtful))
	}
	if want := []string{"LOST true", "RENEWED true", "TTL false"}; !slices.Equal(told, want) || plan.Secrets != 5 {
		t.Errorf("it tells of %d secrets and %q, want 5 and %q", plan.Secrets, told, want)
	}
	if v := w.version("BEFORE", 1); v.Expires != before.Expires || v.Intervals[0] != before.Intervals[0] {
		t.Errorf("a secret from before the jump has changed: %+v", v)
	}
	if old, next := w.version("REPLACED", 1), w.version("REPLACED", 2); old.Intervals[0].To != next.Intervals[0].From {
		t.Errorf("a version that seemed expired ends at %v, and the next has %v", old.Intervals, next.Intervals)
	}
	if v := w.version("DATE", 1); v.Expires != start+2*jump+1 {
		t.Errorf("a date has moved to %d", v.Expires)
	}
	w.refused(dsv.CodeExpired, metapb.OpKind_UPDATE, "TTL")
	w.ok(metapb.OpKind_UPDATE, "BEFORE")
}

// A caller may name any time for its request.
func TestRedatingBoundsTheTimesOfRequests(t *testing.T) {
	w := newWorld(t)
	requested := func(at int64) func(*metapb.Prepare) { return func(p *metapb.Prepare) { p.RequestedAtUs = at } }
	w.ok(metapb.OpKind_PUT, "OLD")
	w.jumpOnce()
	for _, at := range []int64{-1, start + jump, start + minute, 1, 0} {
		w.pass(minute)
		w.run([]*metapb.Op{w.op(metapb.OpKind_PUT, "K")}, requested(at))
	}
	w.redate()
	w.read(func(tx store.Txn) { must(0, AssertInvariants(tx, w.p))(t) })
	first, last := w.version("K", 1).Intervals[0].From, w.version("K", 5).Intervals[0].From
	if first < w.version("OLD", 1).Intervals[0].From || last > w.now || w.asOf("K", w.now) != 5 {
		t.Errorf("the versions lie between %d and %d, and it is %d", first, last, w.now)
	}
}

func TestRedatingOfLayers(t *testing.T) {
	w := newWorld(t)
	w.quick = true
	w.jumpOnce()
	for _, layer := range []string{"first", "second"} {
		change := &metapb.MetadataChange{Inherits: &metapb.Inherits{Layers: []string{layer}}}
		w.run([]*metapb.Op{{Kind: metapb.OpKind_SET_LIMITS, Options: &metapb.OpOptions{Metadata: change}}})
	}
	w.redate()
	var changes []*metapb.InheritsChange
	w.read(func(tx store.Txn) {
		must(0, EachEnvironment(tx, w.p, func(record dsv.Inheritance) error {
			row, err := LookupLimits(tx, w.p, record.Namespace)
			changes = row.GetInheritance().GetChanges()
			return err
		}))(t)
	})
	if len(changes) != 2 || changes[0].Made.AtUs >= changes[1].Made.AtUs || changes[1].Made.AtUs >= start+jump {
		t.Errorf("got %+v", changes)
	}
}

func TestRedatingTakesSteps(t *testing.T) {
	w := newWorld(t)
	w.quick = true
	w.jumpOnce()
	for i := range 3 {
		var ops []*metapb.Op
		for j := range 200 {
			ops = append(ops, w.op(metapb.OpKind_PUT, fmt.Sprint("K", i, "_", j)))
		}
		w.run(ops)
	}
	if plan := w.redate(); plan.Secrets != 600 || len(futureRows(w)) > 0 {
		t.Errorf("%d secrets have new dates, and %d fields have not", plan.Secrets, len(futureRows(w)))
	}
	w.read(func(tx store.Txn) { must(0, AssertInvariants(tx, w.p))(t) })
}
