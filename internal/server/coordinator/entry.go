package coordinator

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// Entry is a version as Vault's KV v2 sees it. There, a deleted or expired version is described, but has no value
// even for who names its number. A version that fell to a limit does not exist.
type Entry struct {
	dsv.Version
	Value        dsv.Secret
	Labels       dsv.Labels // of the secret
	DeletionTime dsv.Time   // when it was deleted, or else its expiry, which may lie ahead
	Readable     bool       // it is not deleted, expired or destroyed
	Limits       dsv.Limits // the secret's own; Coordinator.Limits has those of its namespace
}

// errUnreadable ends the read of an entry without its value.
var errUnreadable = dsv.E(dsv.KindNotFound, dsv.CodeDeleted, "the version is deleted, expired or destroyed")

// Entry reads one version strictly, with its value if it is readable. Version 0 is the last one, live or not.
func (c *Coordinator) Entry(ctx context.Context, s *Session, path dsv.Path, version uint64) (out Entry, err error) {
	defer func() { err = withOp(err, "get", path.String()) }()
	if err := s.Authorize(OnSecret(auth.Read, path)); err != nil {
		return out, err
	}
	ctx, cancel := c.deadline(ctx)
	defer cancel()
	lookup := func(tx store.Txn) (match, error) {
		v, ok, err := meta.LookupPublic(tx, c.rep.PartitionOf(path.NS), path, version)
		if !ok || v.Trimmed {
			return match{err: errNotFound}, err
		}
		out = entryOf(v, time.Now().UnixMicro())
		if !out.Readable {
			return match{version: v, err: errUnreadable}, nil
		}
		return match{version: v}, nil
	}
	r, err := c.read(ctx, &query{path: path, by: s, verb: auth.Read, lookup: c.withLabels(lookup), value: true, hold: s.Hold})
	if err != nil && err != errUnreadable {
		return Entry{}, err
	}
	if out.Readable && version == 0 && c.cfg.Repair != nil {
		c.cfg.Repair.Observe(ctx, r.version, r.states)
	}
	out.Value = r.value
	out.Labels = r.labels
	return out, nil
}

// Entries reads the metadata of a secret and its entries, strictly and without values.
func (c *Coordinator) Entries(ctx context.Context, s *Session, path dsv.Path) (dsv.Metadata, []Entry, error) {
	var versions []meta.Version
	charge := chargeVersions(s)
	metadata, err := c.readMetadata(ctx, s, path, dsv.ReadOptions{}, func(tx store.Txn, row *metapb.SecretRow) (err error) {
		versions, err = meta.HistoryAfter(tx, c.rep.PartitionOf(path.NS), path, row.GetTrimmedTo(), charge)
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
		Version:      describe(v.At(now)),
		Limits:       limitsOf(v.Limits),
		DeletionTime: dsv.TimeOf(v.Expires),
		Readable:     deleted == 0 && !v.Destroyed && !meta.Expired(v.Expires, now),
	}
	if deleted != 0 && !meta.Expired(v.Expires, deleted) {
		e.DeletionTime = dsv.TimeOf(deleted)
	}
	return e
}
