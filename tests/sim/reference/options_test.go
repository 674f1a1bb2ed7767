package reference

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/tests/kit/long"
)

func TestRandomLogsOfLevel4(t *testing.T) { testRandomOptions(t, format.Options.Since()) }

// What level 7 has brought is void in these logs.
func TestRandomLogsOfLevel6(t *testing.T) { testRandomOptions(t, format.Sync.Since()) }

// Below its level, the log takes each move only alone.
func TestMovesShareATransaction(t *testing.T) {
	for level, takesThem := range map[format.Level]bool{format.BatchedMoves.Since() - 1: false, format.BatchedMoves.Since(): true} {
		a := newAuthorAt(1, level)
		a.write(30)
		a.moveTogether()
		if seen := agree(t, a.log).Seen; (seen[fmt.Sprint(purge)] > 0) != takesThem || seen[meta.VoidMalformed] == 0 {
			t.Errorf("level %d: %v", level, seen)
		}
	}
}

func TestRandomLogsOfTheNewestLevel(t *testing.T) { testRandomOptions(t, format.Newest) }

func testRandomOptions(t *testing.T, level format.Level) {
	seen := map[string]int{}
	for seed := range long.Choose(1, *seeds) {
		a := newAuthorAt(seed, level)
		a.options = true
		a.write(long.Choose(300, 2000))
		a.attachAndDetach()
		a.changeLayers()
		a.moveTogether()
		for what, n := range agree(t, a.log).Seen {
			seen[what] += n
		}
	}
	mustHaveSeen(t, seen, long.Choose([]any{put, setMetadata}, []any{
		hide, show, setMetadata, setLimits, purge, bring, bringDestroyed, meta.CodeOvertaken,
		dsv.CodeExpired, dsv.CodeCASRequired, dsv.CodeRevisionMismatch, dsv.CodeTooManyLabels, dsv.CodeImporting, dsv.CodeDenied,
	})...)
	if level.Has(format.Attached) {
		mustHaveSeen(t, seen, dsv.CodeLocked)
	}
}

// attachAndDetach sets and removes the label of a rotation record. Random requests hardly ever do both to one secret.
func (a *author) attachAndDetach() {
	for range 10 {
		change := &metapb.MetadataChange{Labels: []*metapb.Label{{Name: attachedUnder, Value: pick(a, "a", "")}}}
		op := &metapb.Op{Key: "RECORD", Kind: setMetadata, Options: &metapb.OpOptions{Metadata: change}}
		a.commit(&metapb.Prepare{Namespace: "a/b", RequestedAtUs: a.now, Caller: "alice", Ops: []*metapb.Op{op}})
	}
}

// moveTogether ends several moves in one transaction, also where they do not fit it.
func (a *author) moveTogether() {
	for round := range 24 {
		creates := &metapb.Prepare{Namespace: "a/b", RequestedAtUs: a.now, Caller: "alice"}
		moves := proto.CloneOf(creates)
		to := pick(a, "new", "new", "new", "a/b")
		for i := range pick(a, 2, 2, 3, 64, 65) {
			op := &metapb.Op{Key: fmt.Sprint("M", round, "_", i), Kind: create}
			for range a.config.Q.N {
				op.Digests = append(op.Digests, a.random())
			}
			creates.Ops = append(creates.Ops, op)
		}
		a.commit(creates)
		for _, op := range creates.Ops {
			o := &metapb.OpOptions{IfUnchangedSince: new(a.m.head.Offset), MovedTo: &metapb.Copy{Namespace: to, Key: op.Key, Offset: 7}}
			moves.Ops = append(moves.Ops, &metapb.Op{Key: op.Key, Kind: purge, KnownVersion: new(uint64(1)), Options: o})
		}
		one := pick(a, moves.Ops...).Options
		a.sometimes(3,
			func() { one.MovedTo = nil },
			func() { one.MovedTo.Namespace = "other" },
			func() { *one.IfUnchangedSince-- })
		a.commit(moves)
	}
}

// changeLayers sets more lists than a row keeps, of which some are malformed, between changes of the limits.
func (a *author) changeLayers() {
	lists := [][]string{nil, {"a"}, {"a", "c"}, {"c", "a"}, {"c"}, {"a", "a"}, {"a/b"}, {"a//"}}
	for range 120 {
		change := &metapb.MetadataChange{CasRequired: pick(a, nil, nil, new(true), new(false))}
		if !a.odds(6) {
			change.Inherits = &metapb.Inherits{Layers: pick(a, lists...), Removed: a.odds(6)}
		}
		op := &metapb.Op{Kind: setLimits, Options: &metapb.OpOptions{Metadata: change, SyncMark: pick(a, "", "", "", "a")}}
		if a.odds(20) {
			op = &metapb.Op{Key: "K", Kind: setMetadata, Options: &metapb.OpOptions{Metadata: change}}
		}
		a.commit(&metapb.Prepare{Namespace: "a/b", RequestedAtUs: a.now, Caller: "alice", Ops: []*metapb.Op{op}})
	}
}

// Older nodes cannot read these records, so they must do nothing.
func TestLevel4IsVoidBefore(t *testing.T) {
	a := newAuthorAt(1, 3)
	a.options = true
	for range 150 {
		if p := a.prepare(); usesLevel4(p) {
			a.commit(p)
		}
	}
	mustHaveSeen(t, agree(t, a.log).Seen, meta.VoidMalformed)
	for _, s := range a.m.secrets {
		if s.lastSet != 0 || s.expires() != 0 {
			t.Errorf("a secret has %+v", s)
		}
	}
}

// addOptions turns a request into one of level 4.
func (a *author) addOptions(p *metapb.Prepare) {
	for i, op := range p.Ops {
		s := a.m.secret(p.Namespace, op.Key)
		if a.odds(2) || s.importing && !a.odds(4) {
			op = a.newOperation(op.Key, s)
			p.Ops[i] = op
		}
		if a.level() >= format.Renew.Since()-1 && a.odds(2) {
			a.storeAgain(op)
		}
		for range 2 {
			a.tryOption(op, s)
		}
		if a.syncs && !a.odds(8) {
			p.Ops[i] = a.syncStep(op.Key, s)
		}
	}
	a.sometimes(3,
		func() { p.Inherited = changed(nil, a.metadataChange()) },
		func() { p.CallerName = pick(a, "ci", "app", "app", strings.Repeat("n", 129)) })
	a.sometimes(15,
		func() { p.Ops[0].Key = pick(a, "A%20B", strings.Repeat("k", 129)) },
		func() {
			p.Ops[0] = &metapb.Op{Kind: setLimits, Options: &metapb.OpOptions{Metadata: a.metadataChange()}}
		})
	if a.level().Has(format.Sync) {
		a.addLevel7(p)
	}
}

// storeAgain turns some operations into those for a value that is current already, also where that does not fit.
func (a *author) storeAgain(op *metapb.Op) {
	switch {
	case is(op, keep):
		op.Kind = renew
	case is(op, update, put), a.odds(40):
		op.InheritsDates = new(!a.odds(5))
	case !a.odds(40):
		return
	}
	op.KeepsDue, op.DropsExpiry = pick(a, nil, new(true), new(false)), pick(a, nil, nil, new(true), new(false))
}

// addLevel7 gives some requests a field of level 7, also with a zero and where it does not belong.
func (a *author) addLevel7(p *metapb.Prepare) {
	op := p.Ops[0]
	if in := options(op).Imported; in != nil && a.odds(4) {
		in.Exposure = new(pick[metapb.Exposure](a, 0, 1, 1, 2, 2, 3))
	}
	lock := func() {
		c := &metapb.MetadataChange{NoDestroy: pick(a, nil, new(true), new(false)), CasRequired: new(a.odds(3)), MayDestroy: !a.odds(4)}
		p.Ops = []*metapb.Op{{Kind: setLimits, Options: &metapb.OpOptions{Metadata: c, SyncMark: pick(a, "", "a")}}}
		p.Checks = nil
	}
	condition := func() {
		op.Options = options(op)
		op.Options.IfUnchangedSince = new(a.m.secret(p.Namespace, op.Key).changed - a.Int64N(2))
	}
	a.sometimes(6, lock, lock, condition, condition,
		func() {
			p.Inherited = pick(a, &metapb.Limits{NoDestroy: new(a.odds(2))}, &metapb.Limits{SyncMark: new("")})
		},
		func() { op.Options = &metapb.OpOptions{Metadata: &metapb.MetadataChange{NoDestroy: new(true)}} })
}

func (a *author) newOperation(key string, s *secret) *metapb.Op {
	op := &metapb.Op{Key: key, Kind: pick(a, hide, hide, show, show, setMetadata, setMetadata, purge, bring)}
	if (s.importing || s.count() == 0) && !a.odds(4) {
		op.Kind = pick(a, bring, bring, bringDestroyed)
	}
	switch op.Kind {
	case hide, show:
		for range a.IntN(3) {
			op.Versions = append(op.Versions, pick(a, s.count(), 1+a.Uint64N(s.count()+1)))
		}
		op.Versions = slices.Compact(slices.Sorted(slices.Values(op.Versions)))
	case setMetadata:
		op.Options = &metapb.OpOptions{Metadata: a.metadataChange()}
	case purge:
		op.KnownVersion = new(pick(a, s.last(), s.last(), s.count()))
	default:
		op.Options = &metapb.OpOptions{Imported: a.imported(s, op.Kind == bring)}
	}
	for len(op.Digests) < a.config.Q.N && op.Kind == bring {
		op.Digests = append(op.Digests, a.random())
	}
	return op
}

// around returns a time before or after the log's.
func (a *author) around() int64 {
	return a.m.head.TUs + pick[int64](a, -day, -second, 0, 1, 1000, second, 20*second, 100*day)
}

func (a *author) imported(s *secret, hasValue bool) *metapb.Imported {
	in := &metapb.Imported{Skipped: pick[uint32](a, 0, 0, 2), Last: a.odds(2)}
	in.Version = s.count() + uint64(in.Skipped) + pick[uint64](a, 1, 1, 1, 1, 1, 0, 2)
	for range 1 + a.IntN(3) {
		in.Intervals = append(in.Intervals, &metapb.Interval{FromUs: a.around(), ToUs: a.around(), DeletedBy: "d", UndeletedBy: "u"})
	}
	if in.Last && hasValue && !a.odds(3) || a.odds(20) {
		in.Intervals[len(in.Intervals)-1].ToUs = 0
	}
	if a.odds(2) {
		*pick(a, &in.Written, &in.Written, &in.Deleted, &in.Destroyed) = &metapb.Stamp{By: "old", AtUs: a.around()}
	}
	return in
}

// tryOption gives an operation one more option. As a rule, it takes back one that does not fit.
func (a *author) tryOption(op *metapb.Op, s *secret) {
	before := op.Options
	o := parse[metapb.OpOptions](marshal(options(op)), new(error))
	op.Options = o
	pick(a,
		func() { op.Options = before },
		func() { o.IfLastVersion = new(pick(a, s.count(), s.count(), s.count(), s.last(), 0)) },
		func() { o.IgnoreMissing = true },
		func() { o.Json = true },
		func() { o.ExpiresUs = a.around() },
		func() { o.TtlS = pick[uint32](a, 1, 1000) },
		func() { o.Metadata = a.metadataChange() })()
	if a.level().Has(format.Group) && a.odds(4) { // They are of level 6, and void one level below.
		pick(a,
			func() { o.DueUs = new(a.around()) },
			func() { o.DueUs = new(int64(0)) },
			func() { o.IfPlain = new(a.odds(2)) })()
	}
	if a.level().Has(format.Group) && (is(op, remove, purge) && a.odds(3) || a.odds(30)) {
		o.IfUnchangedSince = new(pick(a, s.changed, s.changed-1, a.m.head.Offset, a.m.head.Offset+1, -1))
		if a.odds(2) {
			o.MovedTo = &metapb.Copy{Namespace: "new", Key: pick(a, "K", "L", ""), PurgedTo: 2, Offset: 7}
		}
	}
	if !optionsFit(op) && !a.odds(20) {
		op.Options = before
	}
}

func (a *author) metadataChange() *metapb.MetadataChange {
	c := &metapb.MetadataChange{MayDestroy: !a.odds(4)}
	labels := func() {
		c.Labels = nil
		first := a.IntN(3) * 30
		for i := range pick(a, 1, 3, 64, 64, 65) {
			c.Labels = append(c.Labels, &metapb.Label{Name: fmt.Sprint(100 + first + i), Value: pick(a, "x", "y", "x", "y", "")})
		}
	}
	attach := func() { c.Labels = []*metapb.Label{{Name: attachedUnder, Value: pick(a, "a", "a", "a/b", "")}} }
	for range 2 {
		pick(a, labels, labels, attach,
			func() { c.MaxVersions = new(a.Uint32N(4)) },
			func() { c.MaxVersions = new(a.Uint32N(4)) },
			func() { c.TtlS = new(pick[uint32](a, 0, 1, 1000)) },
			func() { c.CasRequired = new(a.odds(2)) },
			func() { *pick(a, &c.ReplaceLabels, &c.IfExists) = true },
			func() { c.IfRevision = new(a.Uint64N(2)) })()
	}
	return c
}
