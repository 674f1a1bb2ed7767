package coordinator

import (
	"context"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/control"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
)

// History returns every version of a secret without values, also of a deleted
// one.
func (c *Coordinator) History(ctx context.Context, s *Session, path dsv.Path, o dsv.ReadOptions) (dsv.History, error) {
	if err := s.Authorize(OnSecret(auth.History, path)); err != nil {
		return dsv.History{}, err
	}
	ctx, cancel := c.deadline(ctx)
	defer cancel()
	fresh, err := c.waitFresh(ctx, c.rep.PartitionOf(path.NS), o.Consistency, o.MinPosition)
	if err != nil {
		return dsv.History{}, withOp(err, "history", path.String())
	}
	versions, pos, err := c.versions(ctx, s, path, fresh)
	if err != nil {
		return dsv.History{}, withOp(err, "history", path.String())
	}
	out := dsv.History{
		Namespace: path.NS.String(),
		Key:       path.Key.String(),
		Versions:  make([]dsv.Version, len(versions)),
		Authors:   map[string]string{},
		Position:  pos,
	}
	by := func(author string) string {
		if author != "" {
			out.Authors[author] = ""
		}
		return author
	}
	for i, v := range versions {
		out.Versions[i] = dsv.Version{
			Version:     v.Number,
			State:       stateOf(v),
			RequestedAt: dsv.TimeOf(v.RequestedAt),
			Author:      by(v.Author),
			PaddedSize:  v.PaddedSize,
			DestroyedBy: by(v.Destruction.GetBy()),
			DestroyedAt: dsv.TimeOf(v.Destruction.GetAtUs()),
		}
		for _, iv := range v.Intervals {
			out.Versions[i].Intervals = append(out.Versions[i].Intervals, dsv.Interval{
				From:        dsv.TimeOf(iv.From),
				To:          dsv.TimeOf(iv.To),
				UndeletedBy: by(iv.UndeletedBy),
				DeletedBy:   by(iv.DeletedBy),
			})
		}
	}
	return out, c.nameAuthors(out.Authors)
}

// nameAuthors sets the value of each author in the map to the name of the author's token.
func (c *Coordinator) nameAuthors(authors map[string]string) error {
	return c.rep.View(func(tx store.Txn) error {
		for author := range authors {
			t, err := control.Token(tx, strings.TrimPrefix(author, "token:"))
			if err != nil {
				return err
			}
			authors[author] = t.GetName()
		}
		return nil
	})
}

// What a version and each of its intervals take in memory and in an answer, roughly.
const (
	versionBytes  = 1024
	intervalBytes = 256
)

// versions reads every version of a secret, the oldest first. With an error, it still returns the versions
// that this node knows, if it has read them all.
func (c *Coordinator) versions(
	ctx context.Context, s *Session, path dsv.Path, fresh bool,
) (list []meta.Version, _ dsv.Position, _ error) {
	charged := uint64(0) // A read may look several times, and each version is charged once.
	charge := func(v meta.Version) error {
		if v.Number <= charged {
			return nil
		}
		charged = v.Number
		return s.Reserve(versionBytes + intervalBytes*len(v.Intervals))
	}
	lookup := func(tx store.Txn) (m match, err error) {
		list, err = meta.History(tx, c.rep.PartitionOf(path.NS), path, charge)
		if err != nil || len(list) == 0 {
			list = nil // A part of the list would lack the newest version.
			m.err = errNotFound
		}
		return m, err
	}
	r, err := c.read(ctx, &query{path: path, by: s, verb: auth.History, fresh: fresh, lookup: lookup})
	return list, r.position, err
}
