package gateway

import (
	"cmp"
	"context"
	"strings"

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
	out, err := replica.Read(sec.db, func(tx store.Txn) (dsv.History, error) {
		return newHistoryScan(sec, s, tx, path.NS).historyOf(path, versions)
	})
	out.Position = pos
	return out, request.WithOp(err, "history", path.String())
}

// historyOf describes all versions of a secret, with the names of their authors.
func (h *historyScan) historyOf(path dsv.Path, versions []meta.Version) (out dsv.History, err error) {
	out = dsv.History{Namespace: path.NS.String(), Key: path.Key.String(), Versions: h.describe(versions), Authors: map[string]string{}}
	for i, v := range versions {
		out.Versions[i].Exposure = exposureOf(v, h.secrets.member.Quorum.K)
		out.Versions[i].WasStolen = h.secrets.isExposed(v.CompromisedBeforeDestroy)
		collectAuthors(out.Authors, out.Versions[i])
	}
	for author := range out.Authors {
		if out.Authors[author], err = h.cachedAuthorName(author); err != nil {
			return out, err
		}
	}
	purged, err := meta.CompromisedBeforePurge(h.tx, h.partition, path)
	out.PurgedStolen = h.secrets.isExposed(purged)
	return out, err
}

// maxListedHistories is the size in bytes after which a page with histories ends.
const maxListedHistories = 4 << 20

// addHistories gives the names of a list their histories and metadata, where the caller has the verb history. It returns
// how many of the names fit one page.
func (h *historyScan) addHistories(out []dsv.Name, listed []meta.Listed) (fit int, _ error) {
	size := 0
	charge := func(v meta.Version) error {
		size += sizeOfVersion(v)
		return h.session.Charge(sizeOfVersion(v))
	}
	for i, name := range listed {
		path := dsv.Path{NS: h.ns, Key: name.Key}
		if size > maxListedHistories {
			return i, nil
		}
		if name.Purged || !h.session.Can(OnSecret(auth.History, path)) {
			continue
		}
		row, _, err := meta.LookupSecret(h.tx, h.partition, path)
		if err != nil {
			return 0, err
		}
		metadata, err := h.secrets.metadataOf(h.tx, path, row)
		if err != nil {
			return 0, err
		}
		out[i].Metadata = &metadata
		versions, err := meta.History(h.tx, h.partition, path, charge)
		if err == nil && len(versions) > 0 {
			out[i].History = new(dsv.History)
			*out[i].History, err = h.historyOf(path, versions)
		}
		if err != nil {
			return 0, err
		}
	}
	return len(listed), nil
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

func sizeOfVersion(v meta.Version) int { return versionBytes + intervalBytes*len(v.Intervals) }

// chargeVersions returns a function that charges the caller for the memory of each version of a history.
func chargeVersions(s *Session) func(meta.Version) error {
	charged := uint64(0) // A read may run its lookup several times, and each version is charged once.
	return func(v meta.Version) error {
		if v.Number <= charged {
			return nil
		}
		charged = v.Number
		return s.Charge(sizeOfVersion(v))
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
