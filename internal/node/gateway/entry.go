package gateway

import (
	"cmp"
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/repair"
	"github.com/dsvault/dsv/internal/store"
)

// Entry is a version as Vault's KV v2 sees it. There, a deleted or expired version is described, but has no value even
// if it is requested by number. A version that a limit has trimmed does not exist.
type Entry struct {
	dsv.Version
	Value        dsv.Secret
	Labels       dsv.Labels   // of the secret
	DeletionTime dsv.Time     // when it was deleted, or else its expiry, which may lie ahead
	Readable     bool         // it is not deleted, expired or destroyed
	Limits       dsv.Limits   // the secret's own; Secrets.Limits has those of its namespace
	Position     dsv.Position // of the read; Entries leaves it zero
}

// errUnreadable ends the read of an entry without its value.
var errUnreadable = dsv.E(dsv.KindNotFound, dsv.CodeDeleted, "the version is deleted, expired or destroyed")

// Entry reads one version strictly, with its value if it is readable. Version 0 is the last one, live or not.
func (sec *Secrets) Entry(ctx context.Context, s *Session, path dsv.Path, version uint64) (out Entry, err error) {
	defer func() { err = request.WithOp(err, "get", path.String()) }()
	if err := s.Authorize(OnSecret(auth.Read, path)); err != nil {
		return out, err
	}
	ctx, cancel := sec.withReadTimeout(ctx)
	defer cancel()
	lookup := func(tx store.Txn) (match, error) {
		v, ok, err := meta.LookupByPublicNumber(tx, sec.partitions.PartitionOf(path.NS), path, version)
		if !ok || v.Trimmed {
			return match{err: absenceExplainer{sec.db, sec.partitions, s}.notFound(tx, path)}, err
		}
		out = entryOf(v, time.Now().UnixMicro())
		if !out.Readable {
			return match{version: v, err: errUnreadable}, nil
		}
		return match{version: v}, nil
	}
	r, err := sec.read(ctx, &query{path: path, version: version, session: s, verb: auth.Read, lookup: sec.withLabels(lookup), needValue: true})
	if err != nil && err != errUnreadable {
		return Entry{}, err
	}
	if out.Readable && sec.repair != nil {
		sec.repair.Observe(ctx, repair.ReadResult{Version: &r.version, States: r.states})
	}
	out.Value = r.value
	out.Labels = r.labels
	out.Position = r.position
	return out, nil
}

// PlainForm is the plain value that can stand for an entry.
type PlainForm struct {
	Value dsv.Secret // zero if there is none
	IfNew bool       // a secret without a version gets it too
}

// WriteEntry is Write for an entry, which op has as a JSON object. If the secret is plain, it writes the plain form
// instead, if there is one, so that the secret stays plain. It also reports whether the secret was plain.
func (sec *Secrets) WriteEntry(
	ctx context.Context, s *Session, ns dsv.Namespace, op dsv.Op, plain PlainForm, m Meta,
) (_ dsv.Written, wasPlain bool, err error) {
	if err := s.CheckWrite(ns, op, m); err != nil {
		return dsv.Written{}, false, err
	}
	path := dsv.Path{NS: ns, Key: op.Key}
	defer func() { err = request.WithOp(err, string(op.Kind), path.String()) }()
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()

	// This node may be behind, and so be wrong about whether the secret is plain. The log checks that assumption.
	p := sec.partitions.PartitionOf(ns)
	hasPlain := plain.Value.Reveal() != nil
	form, offset, err := sec.formOf(path)
	if err != nil {
		return dsv.Written{}, false, err
	}
	// Another pass follows if the log finds the secret in the other form, since the value to write depends on that.
	for {
		try := op
		beginsPlain := hasPlain && plain.IfNew && form.isNew
		if hasPlain && form.isPlain || beginsPlain {
			try.Value, try.JSON = plain.Value, false
		}
		if err := sec.refuseExposedRollback(ctx, s, path, try); err != nil {
			return dsv.Written{}, false, err
		}
		if try, err = sec.withDatesOfSameValue(ctx, s, path, try); err != nil {
			return dsv.Written{}, false, err
		}
		if beginsPlain && op.IfUnchangedSince == "" { // The condition on the form would also hold for an object.
			try.IfUnchangedSince = dsv.Position{Partition: p, Offset: offset}.String()
		}
		req := sec.newRequest(s, ns, []dsv.Op{try}, m)
		req.Ops[0].AlwaysForced = true
		if hasPlain {
			req.Ops[0].Options = cmp.Or(req.Ops[0].Options, new(metapb.OpOptions))
			req.Ops[0].Options.IfPlain = new(form.isPlain)
		}
		out, refusal := sec.transact(ctx, s, req)
		if refusal == nil {
			return out.Written[0], form.isPlain, nil
		}
		if !hasPlain || dsv.CodeOf(refusal) != dsv.CodeVersionMismatch {
			return dsv.Written{}, false, refusal
		}
		assumed := form
		form, offset, err = sec.formOf(path)
		conditional := op.IfVersion != nil || op.IfLastVersion != nil || op.IfUnchangedSince != ""
		if err != nil || form == assumed && conditional {
			return dsv.Written{}, false, cmp.Or(err, refusal)
		}
	}
}

// withDatesOfSameValue gives a write the dates of the live version, if that has the same value and the caller may read
// it. Vault's clients expect a new version from every write, and have no way to repeat its dates.
func (sec *Secrets) withDatesOfSameValue(ctx context.Context, s *Session, path dsv.Path, op dsv.Op) (dsv.Op, error) {
	live, err := replica.Read(sec.db, func(tx store.Txn) (meta.Version, error) {
		v, _, err := meta.Newest(tx, sec.partitions.PartitionOf(path.NS), path)
		return v.At(time.Now().UnixMicro()), err
	})
	hasDates := live.Expires != 0 || live.Due != 0
	if err != nil || !hasDates || !live.Live() {
		return op, err
	}
	value, err := sec.valueToCompare(ctx, s, path, live.Number)
	defer value.Wipe()
	if !request.Repeats(value, op.Value, op.JSON) {
		return op, err
	}
	op.Due = dsv.TimeOf(live.Due)
	if sec.limitTTL(live) == 0 { // A limit gives the new version the whole time again.
		op.Expires = dsv.TimeOf(live.Expires)
	}
	return op, nil
}

// secretForm is what decides in which form an entry is written.
type secretForm struct {
	isPlain   bool
	isNew     bool  // it has no version, live or not
	changedAt int64 // the offset of its newest change, if it is new
}

// formOf returns the form of a secret in this node's state, and the offset of that state.
func (sec *Secrets) formOf(path dsv.Path) (form secretForm, offset int64, err error) {
	p := sec.partitions.PartitionOf(path.NS)
	err = sec.db.View(func(tx store.Txn) error {
		row, _, err := meta.LookupSecret(tx, p, path)
		if err != nil {
			return err
		}
		if meta.LastPublicNumber(row) == 0 {
			form = secretForm{isNew: true, changedAt: row.GetChangedOffset()}
		} else if form.isPlain, err = meta.IsPlain(tx, p, path); err != nil {
			return err
		}
		offset, err = meta.ReadOffset(tx, p)
		return err
	})
	return form, offset, err
}

// Entries reads the metadata of a secret and its entries, strictly and without values.
func (sec *Secrets) Entries(ctx context.Context, s *Session, path dsv.Path) (dsv.Metadata, []Entry, error) {
	var versions []meta.Version
	charge := chargeVersions(s)
	metadata, err := sec.readMetadata(ctx, s, path, dsv.ReadOptions{}, func(tx store.Txn, row *metapb.SecretRow) (err error) {
		versions, err = meta.HistoryAfter(tx, sec.partitions.PartitionOf(path.NS), path, row.GetTrimmedTo(), charge)
		return err
	})
	if err != nil {
		return metadata, nil, err
	}
	now := time.Now().UnixMicro()
	return metadata, lists.Map(versions, func(v meta.Version) Entry {
		e := entryOf(v, now)
		e.Labels = metadata.Labels
		return e
	}), nil
}

func entryOf(v meta.Version, now int64) Entry {
	deleted := v.Deleted.GetAtUs()
	if deleted == 0 && v.Last && !v.Destroyed {
		deleted = v.Intervals[len(v.Intervals)-1].To // Deleting the secret sets no flag on its last version.
	}
	e := Entry{
		Version:      describeVersion(v.At(now)),
		Limits:       limitsOf(v.Limits),
		DeletionTime: dsv.TimeOf(v.Expires),
		Readable:     deleted == 0 && !v.Destroyed && !meta.Expired(v.Expires, now),
	}
	if deleted != 0 && !meta.Expired(v.Expires, deleted) {
		e.DeletionTime = dsv.TimeOf(deleted)
	}
	return e
}
