package transfer

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/attachment"
)

// replacedSecrets makes each kind of write after another secret with the same versions has taken the name.
func (t moves) replacedSecrets() {
	ctx := t.Context()
	name, away := t.secret()
	other, _ := t.secret()
	seen, err := t.c.Head(ctx, name, nil)
	t.must(seen, err)
	t.must(nil, t.move(ctx, name, away))
	t.must(nil, t.move(ctx, other, name))
	before := t.describe(name)
	o := &client.WriteOptions{IfVersion: &seen.Version, IfUnchangedSince: &seen.Position}
	for what, err := range map[string]error{
		"put":                   t.put(name, "3", o),
		"put of the same value": t.put(name, "2", o),
		"delete":                errOf(t.c.Delete(ctx, name, o)),
		"delete versions":       errOf(t.c.DeleteVersions(ctx, name, []uint64{1}, o)),
		"undelete versions":     errOf(t.c.UndeleteVersions(ctx, name, []uint64{1}, o)),
		"destroy":               errOf(t.c.DestroyAll(ctx, name, o)),
		"set metadata":          errOf(t.c.SetMetadata(ctx, name, dsv.MetadataChange{}, o)),
	} {
		if dsv.CodeOf(err) != dsv.CodeVersionMismatch {
			t.Errorf("%s: got %v, want a conflict", what, err)
		}
	}
	if after := t.describe(name); after != before {
		t.Errorf("the other secret is\n%swant\n%s", after, before)
	}
}

// mover returns a test that can move secrets.
func (t syncs) mover() moves {
	me, err := t.c.WhoAmI(t.Context())
	t.must(me, err)
	return moves{t.T, t.c, auth.CallerWith(me.Rules)}
}

func (t syncs) trimmedSource() {
	ctx := t.Context()
	from, to := t.copied()
	t.must(t.c.SetLimits(ctx, from.NS, dsv.LimitsChange{MaxVersions: new(int64(1))}, nil))
	t.must(nil, t.put(from, "3", nil))
	for _, changes := range []int{1, 0} {
		s := t.between(from, to, Sync{})
		if err := s.Run(ctx); err != nil || len(s.Changes) != changes {
			t.Errorf("got %v and %v, want %d changes", s.Changes, err, changes)
		}
	}
	for version := range uint64(3) {
		t.must(t.c.Get(ctx, to, &dsv.ReadOptions{Version: version + 1}))
	}
	t.follows("pruned", from, to, Sync{Prune: true})

	from, to = t.copied()
	t.must(t.c.DeleteVersions(ctx, from, []uint64{1}, nil))
	t.refuses("has version 1 deleted at the source", from, to, Sync{})

	from, to = t.copied()
	t.must(t.c.DestroyAll(ctx, from, nil))
	t.must(nil, t.between(from, to, Sync{Prune: true}).Run(ctx))
	if _, err := t.c.Get(ctx, to, nil); err == nil || dsv.AsError(err).Gone != dsv.GoneDestroyed {
		t.Errorf("the copy of a destroyed value passes for a deleted one: %v", err)
	}

	from, to = t.copied()
	t.must(t.c.UndeleteVersions(ctx, from, []uint64{2}, &client.WriteOptions{Expires: time.Now().Add(time.Hour)}))
	t.refuses("expires earlier at the source", from, to, Sync{})
}

// renamedSource takes a secret to another key, by way of a namespace that the import does not see.
func (t syncs) renamedSource() {
	ctx := t.Context()
	for text, change := range map[string]func(dsv.Path) error{
		"had the name K, which was purged":  func(p dsv.Path) error { return errOf(t.c.Purge(ctx, p, nil)) },
		"had the name K, which was written": t.changes()["destroy"],
	} {
		from, to := t.copied()
		t.must(nil, change(to))
		outside, _ := ResolveName(from.NS.String()+"-outside", "K")
		renamed, _ := ResolveName(from.NS.String(), "K2")
		itsCopy, _ := ResolveName(to.NS.String(), "K2")
		t.must(nil, t.mover().move(ctx, from, outside))
		t.must(nil, t.mover().move(ctx, outside, renamed))
		t.refuses(text, renamed, itsCopy, Sync{Prune: true})
		t.follows(text, renamed, itsCopy, Sync{Revive: []string{"K2"}})
	}
}

func (t syncs) ownLimits() {
	ctx := t.Context()
	from, to := t.copied()
	own := dsv.LimitsChange{CASRequired: new(true), TTLSeconds: new(int64(86400))}
	set, err := t.c.SetLimits(ctx, to.NS, own, nil)
	t.must(set, err)
	t.refuses("has different limits, which were not changed", from, to, Sync{Prune: true})
	if _, err := t.c.SetLimits(ctx, to.NS, dsv.LimitsChange{CASRequired: new(false), SyncMark: "late"}, nil); dsv.CodeOf(err) != dsv.CodeExists {
		t.Errorf("an importer that has not seen these limits gets %v", err)
	}
	if now, err := t.c.Limits(ctx, to.NS, nil); now.Limits != set.Limits {
		t.Errorf("got %+v and %v, want %+v", now.Limits, err, set.Limits)
	}
	t.must(t.c.SetLimits(ctx, from.NS, own, nil))
	t.follows("alike", from, to, Sync{})
}

func (t syncs) lockedCopies() {
	ctx := t.Context()
	from, to := t.copied()
	t.must(t.c.SetLimits(ctx, to.NS, dsv.LimitsChange{NoDestroy: new(true)}, nil))
	t.must(nil, t.put(from, "3", nil))
	t.follows("nothing is destroyed", from, to, Sync{Prune: true})
	for _, keeps := range []int64{8, 9} { // Neither a lock nor its repetition keeps the limits from following.
		t.must(t.c.SetLimits(ctx, from.NS, dsv.LimitsChange{MaxVersions: &keeps}, nil))
		t.must(nil, t.between(from, to, Sync{}).Run(ctx))
		now, err := t.c.SetLimits(ctx, to.NS, dsv.LimitsChange{NoDestroy: new(true)}, nil)
		if now.Limits.MaxVersions != keeps {
			t.Errorf("got %+v and %v, want %d versions", now.Limits, err, keeps)
		}
	}
	t.must(nil, t.put(from, "4", nil))
	t.must(nil, t.changes()["destroy"](from))
	t.refuses("is locked", from, to, Sync{Prune: true})
}

// exposedVersions takes the marks of a compromise through a move, and then through an import.
func (t syncs) exposedVersions() {
	ctx := t.Context()
	_, first := t.secret()
	moved, _ := ResolveName(first.NS.String()+"-moved", "K")
	copied, _ := ResolveName(first.NS.String()+"-copied", "K")
	want := []dsv.Exposure{"", dsv.ExposureRead, dsv.ExposureNear}
	var ops []dsv.Op
	for i, exposure := range want {
		in := &dsv.ImportedVersion{Version: uint64(i + 1), Exposure: exposure, Intervals: []dsv.Interval{{From: dsv.TimeOf(int64(i + 1))}}}
		ops = append(ops, dsv.Op{Import: in, Value: dsv.SecretOf([]byte("v"))})
	}
	t.must(t.c.ImportHistory(ctx, first, ops))
	t.must(nil, t.mover().move(ctx, first, moved))
	t.must(nil, t.between(moved, copied, Sync{}).Run(ctx))
	history, err := t.c.History(ctx, copied, nil)
	if got := lists.Map(history.Versions, func(v dsv.Version) dsv.Exposure { return v.Exposure }); !slices.Equal(got, want) {
		t.Errorf("got %q and %v, want %q", got, err, want)
	}
	if page, err := t.c.List(ctx, copied.NS, nil); err != nil || !page.Names[0].Stolen {
		t.Errorf("the list has %+v and %v", page.Names, err)
	}
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
		status, err := t.c.Status(ctx)
		findings := fmt.Sprint(status.Findings)
		if strings.Contains(findings, "1 secrets of "+copied.NS.String()) && strings.Contains(findings, "in "+copied.NS.String()+" have leaked") {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("status has %s and %v", findings, err)
		}
	}
}

// destroyedValues checks what a read of layers goes by: whether a secret without a value was deleted before its destroy.
func (t syncs) destroyedValues() {
	ctx := t.Context()
	gone := func(p dsv.Path) dsv.Gone { return dsv.AsError(errOf(t.c.Get(ctx, p, nil))).Gone }
	for _, changes := range [][]string{{"delete", "destroy all"}, {"destroy all"}, {"expire", "destroy all"}} {
		for _, followsEach := range []bool{false, true} {
			from, to := t.copied()
			for _, name := range changes {
				t.must(nil, t.changes()[name](from))
				if followsEach {
					t.follows(name, from, to, Sync{Prune: true})
				}
			}
			t.follows(changes, from, to, Sync{Prune: true})
			t.must(nil, t.changes()["label"](from))
			t.follows(changes, from, to, Sync{Verify: true})
			want := gone(from)
			moved, _ := ResolveName(from.NS.String()+"-moved", "K")
			t.must(nil, t.mover().move(ctx, from, moved))
			movedCopy, _ := ResolveName(to.NS.String()+"-moved", "K")
			got := []dsv.Gone{gone(moved), gone(to)}
			if followsEach { // A label of its own takes the sync mark from the copy.
				labels, _ := dsv.LabelsOf(map[string]string{"set": "here"})
				t.must(t.c.SetMetadata(ctx, to, dsv.MetadataChange{Labels: labels}, nil))
			}
			got = append(got, gone(to))
			t.must(nil, t.mover().move(ctx, to, movedCopy))
			if got = append(got, gone(movedCopy)); !slices.Equal(got, []dsv.Gone{want, want, want, want}) {
				t.Errorf("after %q, the moved secret, the copy, the labelled copy and the moved copy are %q, want %q", changes, got, want)
			}
		}
	}
}

// destroysByHand checks that a copy still reports the destroy of its value after a change of an older version.
func (t syncs) destroysByHand() {
	ctx := t.Context()
	from, to := t.copied()
	t.must(nil, t.put(from, "last", nil))
	t.follows("put", from, to, Sync{})
	last, err := t.c.Head(ctx, from, nil)
	t.must(nil, err)
	t.must(t.c.Destroy(ctx, from, []uint64{last.Version}, nil))
	t.follows("destroy", from, to, Sync{Prune: true})
	t.must(t.c.Destroy(ctx, to, []uint64{1}, nil))
	moved, _ := ResolveName(to.NS.String()+"-moved", "K")
	got := []dsv.Gone{dsv.AsError(errOf(t.c.Get(ctx, to, nil))).Gone}
	t.must(nil, t.mover().move(ctx, to, moved))
	got = append(got, dsv.AsError(errOf(t.c.Get(ctx, moved, nil))).Gone)
	if !slices.Equal(got, []dsv.Gone{dsv.GoneDestroyed, dsv.GoneDestroyed}) {
		t.Errorf("the copy and the moved copy are %q, want both destroyed", got)
	}
}

func (t syncs) rotationRecords() {
	ctx := t.Context()
	from, to := t.secret()
	record, _ := attachment.RotationRecordUnder("records", from)
	itsCopy, _ := attachment.RotationRecordUnder("records", to)
	labels, _ := dsv.LabelsOf(map[string]string{attachment.RotationRecordLabel: "records"})
	t.must(t.c.SetMetadata(ctx, from, dsv.MetadataChange{Labels: labels}, nil))
	expect := func(what string, isNamed bool, options Sync) {
		t.Helper()
		var notes strings.Builder
		s := t.between(from, to, options)
		s.Note = func(format string, list ...any) { fmt.Fprintf(&notes, format+"\n", list...) }
		t.must(nil, s.Run(ctx))
		advice := fmt.Sprintf("dsv:CONTEXT/%s -n %s", record.NS, itsCopy.NS)
		if strings.Contains(notes.String(), record.String()) != isNamed || strings.Contains(notes.String(), advice) != isNamed {
			t.Errorf("with %s, the notes are:\n%s", what, &notes)
		}
	}
	expect("no record", false, Sync{})
	t.must(nil, t.put(record, "first", nil))
	t.must(t.c.SetMetadata(ctx, record, *attachment.Under("records"), nil))
	expect("a record that is left behind", true, Sync{})
	expect("a secret that is left out", false, Sync{Except: []string{"K"}})
	t.follows("the record", record, itsCopy, Sync{})
	expect("an imported record", false, Sync{})
	t.must(nil, t.put(record, "second", nil))
	expect("an outdated copy of the record", true, Sync{})
}

// lateDeletes rolls a copy back to a time after the delete at its source, and before the import of that delete.
func (t syncs) lateDeletes() {
	ctx := t.Context()
	from, to := t.copied()
	deleted, err := t.c.Delete(ctx, from, nil)
	t.must(deleted, err)
	t.follows("deleted", from, to, Sync{Prune: true})
	r := Rollback{Undo: Undo{Client: t.c}, Namespace: to.NS, At: deleted.PreviousValidTo.Time}
	t.must(nil, r.Plan(ctx))
	if len(r.Steps) != 1 || r.Steps[0].Reason != dsv.ObstacleImported {
		t.Errorf("the rollback does not name the copy: %+v", r.Steps)
	}
	later, _ := ResolveName(to.NS.String(), "LATER")
	written, err := t.c.Put(ctx, later, dsv.SecretOf([]byte("v")), nil)
	t.must(written, err)
	r.At = written.ValidFrom.Time
	if err := r.Plan(ctx); err != nil || len(r.Steps) != 0 {
		t.Errorf("a rollback to a time after the import has %+v and %v", r.Steps, err)
	}
}
