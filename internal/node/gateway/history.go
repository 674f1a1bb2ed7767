package gateway

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

// History returns every version of a secret without values, also of a deleted
// one.
func (sec *Secrets) History(ctx context.Context, s *Session, path dsv.Path, o dsv.ReadOptions) (dsv.History, error) {
	if err := s.Authorize(OnSecret(auth.History, path)); err != nil {
		return dsv.History{}, err
	}
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	fresh, err := sec.waitFresh(ctx, sec.partitions.PartitionOf(path.NS), o.Consistency, o.MinPosition)
	if err != nil {
		return dsv.History{}, request.WithOp(err, "history", path.String())
	}
	versions, pos, err := sec.readVersions(ctx, s, path, fresh)
	if err != nil {
		return dsv.History{}, request.WithOp(err, "history", path.String())
	}
	out := dsv.History{
		Namespace: path.NS.String(),
		Key:       path.Key.String(),
		Versions:  make([]dsv.Version, len(versions)),
		Authors:   map[string]string{},
		Position:  pos,
	}
	now := time.Now().UnixMicro()
	for i, v := range versions {
		out.Versions[i] = describeVersion(v.At(now))
		out.Versions[i].Stolen = sec.isExposed(v.CompromisedShards)
		out.Versions[i].Exposure = exposureOf(v, sec.member.Quorum.K)
		out.Versions[i].WasStolen = sec.isExposed(v.CompromisedBeforeDestroy)
		collectAuthors(out.Authors, out.Versions[i])
	}
	purged, err := replica.Read(sec.db, func(tx store.Txn) (int, error) { return meta.CompromisedBeforePurge(tx, pos.Partition, path) })
	if err != nil {
		return dsv.History{}, request.WithOp(err, "history", path.String())
	}
	out.PurgedStolen = sec.isExposed(purged)
	return out, sec.resolveAuthorNames(sec.partitions.PartitionOf(path.NS), out.Authors)
}

// exposureOf rates a version by how many of its shards are compromised.
func exposureOf(v meta.Version, k int) dsv.Exposure {
	switch {
	case v.CompromisedShards < k-1:
		return ""
	case v.CompromisedShards < k:
		return dsv.ExposureNear
	}
	return dsv.ExposureRead
}

func describeVersion(v meta.Version) dsv.Version {
	out := dsv.Version{
		Version:     v.PublicNumber(),
		State:       stateOf(v),
		RequestedAt: dsv.TimeOf(v.RequestedAt),
		Author:      v.Author,
		PaddedSize:  v.PaddedSize,
		DestroyedBy: v.Destruction.GetBy(),
		DestroyedAt: dsv.TimeOf(v.Destruction.GetAtUs()),
		JSON:        v.JSON,
		Expires:     dsv.TimeOf(v.Expires),
		Due:         dsv.TimeOf(v.Due),
		DeletedAt:   dsv.TimeOf(v.Deleted.GetAtUs()),
		DeletedBy:   v.Deleted.GetBy(),
		ImportedAt:  dsv.TimeOf(v.Imported.GetAtUs()),
		ImportedBy:  v.Imported.GetBy(),
	}
	for _, iv := range v.Intervals {
		out.Intervals = append(out.Intervals, dsv.Interval{
			From:        dsv.TimeOf(iv.From),
			To:          dsv.TimeOf(iv.To),
			UndeletedBy: iv.UndeletedBy,
			DeletedBy:   iv.DeletedBy,
		})
	}
	return out
}

// collectAuthors adds those who changed a version in this cluster. It omits the authors that only an import has named.
func collectAuthors(authors map[string]string, v dsv.Version) {
	authors[cmp.Or(v.ImportedBy, v.Author)] = ""
	note := func(author string, at dsv.Time) {
		if !at.Before(v.ImportedAt.Time) {
			authors[author] = ""
		}
	}
	note(v.DeletedBy, v.DeletedAt)
	note(v.DestroyedBy, v.DestroyedAt)
	for _, iv := range v.Intervals {
		note(iv.UndeletedBy, iv.From)
		note(iv.DeletedBy, iv.To)
	}
	delete(authors, "")
}

// resolveAuthorNames sets the value of each author in the map to the name of the author's token or login.
func (sec *Secrets) resolveAuthorNames(p dsv.Partition, authors map[string]string) error {
	return sec.db.View(func(tx store.Txn) error {
		for author := range authors {
			name, err := authorName(tx, p, author)
			if err != nil {
				return err
			}
			authors[author] = name
		}
		return nil
	})
}

func authorName(tx store.Txn, p dsv.Partition, author string) (string, error) {
	if strings.HasPrefix(author, auth.LoginPrefix) {
		return meta.CallerName(tx, p, author)
	}
	t, err := control.Token(tx, strings.TrimPrefix(author, "token:"))
	return t.GetName(), err
}

// What a version and each of its intervals take in memory and in an answer, roughly.
const (
	versionBytes  = 1024
	intervalBytes = 256
)

// chargeVersions returns a function that charges the caller for the memory of each version of a history.
func chargeVersions(s *Session) func(meta.Version) error {
	charged := uint64(0) // A read may run its lookup several times, and each version is charged once.
	return func(v meta.Version) error {
		if v.Number <= charged {
			return nil
		}
		charged = v.Number
		return s.Charge(versionBytes + intervalBytes*len(v.Intervals))
	}
}

// readVersions reads every version of a secret, the oldest first. Even with an error, it returns the versions that this
// node knows, provided that it has read them all.
func (sec *Secrets) readVersions(
	ctx context.Context, s *Session, path dsv.Path, fresh bool,
) (list []meta.Version, _ dsv.Position, _ error) {
	charge := chargeVersions(s)
	lookup := func(tx store.Txn) (m match, err error) {
		list, err = meta.History(tx, sec.partitions.PartitionOf(path.NS), path, charge)
		if err != nil || len(list) == 0 {
			list = nil // A part of the list would lack the newest version.
			m.err = absenceExplainer{sec.db, sec.partitions, s}.notFound(tx, path)
		}
		return m, err
	}
	r, err := sec.read(ctx, &query{path: path, session: s, verb: auth.History, fresh: fresh, lookup: lookup})
	return list, r.position, err
}
