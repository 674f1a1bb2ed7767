package gateway

import (
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// move is a purge with moved_to.
type move struct {
	from    dsv.Path
	options *metapb.OpOptions
}

// findCopies looks up the secrets that the moves of a transaction name, and returns them in the form that the log
// stores. That has an offset that backups must reach in order to count, so it is never taken from the caller.
func (sec *Secrets) findCopies(ctx context.Context, s *Session, moves ...move) (copies []*metapb.Copy, _ error) {
	var targets []dsv.Path
	for _, m := range moves {
		to, err := dsv.ParsePath(m.options.GetMovedTo().GetNamespace(), m.options.GetMovedTo().GetKey())
		switch {
		case err != nil, to == m.from:
			return nil, dsv.Invalid("moved_to", "must be NAMESPACE:KEY of another secret")
		case m.options.IfUnchangedSince == nil:
			return nil, dsv.Invalid("moved_to", "needs if_unchanged_since")
		}
		if err := s.Authorize(OnSecret(auth.History, to)); err != nil {
			return nil, err
		}
		targets = append(targets, to)
	}
	if len(moves) > 1 {
		level := sec.partitions.ConfigOf(sec.partitions.PartitionOf(moves[0].from.NS)).Level
		if err := level.Require(format.BatchedMoves, "moved_to"); err != nil {
			return nil, err
		}
	}
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	var read dsv.ReadOptions
	if s.EndToEnd != nil { // This node need not hold the copy, and asks no other.
		read.Consistency = dsv.Index
	}
	ns := targets[0].NS // The log takes several moves only into one namespace.
	fresh, err := sec.waitFresh(ctx, sec.partitions.PartitionOf(ns), read.Consistency, read.MinPosition)
	if err == nil && !fresh && len(moves) > 1 { // The holders confirm this node's state once for all.
		_, err = sec.readNamespace(ctx, s, auth.History, ns, false, lookupNothing)
		fresh = true
	}
	if err != nil {
		return nil, err
	}
	for _, to := range targets {
		found, err := sec.findCopy(ctx, s, to, fresh)
		if err != nil {
			return nil, err
		}
		copies = append(copies, found)
	}
	return copies, nil
}

func (sec *Secrets) findCopy(ctx context.Context, s *Session, to dsv.Path, fresh bool) (*metapb.Copy, error) {
	versions, _, err := sec.readVersions(ctx, s, to, fresh)
	if err != nil && dsv.KindOf(err) != dsv.KindNotFound {
		return nil, err
	}
	complete := len(versions) > 0 && versions[len(versions)-1].Last
	for _, v := range slices.Backward(versions) {
		if complete && v.Imported != nil {
			return v.AsCopy(), nil
		}
	}
	return nil, dsv.Invalid("moved_to", "names "+to.String()+", which has no complete import")
}
