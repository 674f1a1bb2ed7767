package gateway

import (
	"context"
	"math"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
)

// stagedWrites are the staged transactions that holders have reported to a read. They determine whether the read must
// wait, and for which key.
type stagedWrites map[dsv.TxID]stagedWrite

type stagedWrite struct {
	// effect is zero unless all holders that name the transaction describe it alike. One of them may lie, and a
	// compromised gateway may have prepared different writes under one id.
	effect        replica.Effect
	firstReporter dsv.StoreID // the first store that has named it
	corroborated  bool        // this node has named it, or two others have
}

// add records the transactions in a holder's answer. own is this node's store.
func (w stagedWrites) add(a replica.FetchResponse, own dsv.StoreID) {
	for i, t := range a.Staged {
		var effect replica.Effect
		if i < len(a.Effects) {
			effect = a.Effects[i]
		}
		write, named := w[t]
		if !named {
			write = stagedWrite{effect: effect, firstReporter: a.Store}
		}
		if write.effect != effect {
			write.effect = replica.Effect{}
		}
		write.corroborated = write.corroborated || a.Store == own || a.Store != write.firstReporter
		w[t] = write
	}
}

// undecided returns the writes that are not decided in a snapshot.
func (w stagedWrites) undecided(tx store.Txn) (writes []stagedWrite, _ error) {
	for t, write := range w {
		status, err := meta.LookupTx(tx, t)
		if err != nil {
			return nil, err
		}
		if status.State == meta.TxNone {
			writes = append(writes, write)
		}
	}
	return writes, nil
}

// unaffected reports whether a numbered version stays as this node has it, whichever of the staged writes commit, and
// in whatever order. That is never true of the last version, because a put ends its interval.
func (r *quorumRead) unaffected(path dsv.Path, number uint64, staged stagedWrites) bool {
	if number == 0 || len(staged) == 0 {
		return false
	}
	stays, err := replica.Read(r.secrets.db, func(tx store.Txn) (bool, error) {
		secret, _, err := meta.LookupSecret(tx, r.partition, path)
		if err != nil || number >= meta.LastPublicNumber(secret) {
			return false, err
		}
		writes, err := staged.undecided(tx)
		newer := meta.LastPublicNumber(secret) - number + uint64(len(writes))
		if r.q.session.EndToEnd != nil { // Other holders may have staged any number of further puts.
			newer = math.MaxUint64
		}
		trimmed := secret.GetPurgedTo()+number <= secret.GetTrimmedTo()
		affects := func(w stagedWrite) bool {
			keep := meta.CombineLimits(secret.GetLimits(), &metapb.Limits{MaxVersions: w.effect.MaxVersions}).GetMaxVersions()
			mayTrim := !trimmed && keep > 0 && newer >= uint64(keep)
			return !w.effect.OnlyAdds || mayTrim
		}
		return !slices.ContainsFunc(writes, affects), err
	})
	return stays && err == nil
}

// These hints tell the caller what to do about a read that needs the log while the log is unavailable.
const (
	hintLocalRead  = ", or accept an older state with consistency=local (docs/runbooks/kafka-down.md)"
	hintMayBeStale = "the log does not answer, and this node may lack the newest state. Use another node" + hintLocalRead
)

// explainBarrierError rewords the error of a barrier, to say why the read needs the log and what the caller can do.
func (r *quorumRead) explainBarrierError(ctx context.Context, err error) error {
	if dsv.CodeOf(err) != dsv.CodeLogUnavailable {
		return err
	}
	e := *dsv.AsError(err)
	writes, _ := replica.Read(r.secrets.db, r.staged.undecided) // Without them, the text is only less exact.
	if len(writes) == 0 || r.secrets.partitions.Applied(r.partition) < r.decidedOffset {
		e.Detail = hintMayBeStale
		return &e
	}
	target := "this namespace"
	if key := r.blockingKey(ctx, writes); !key.IsZero() {
		target = key.String()
	}
	if r.secrets.freshness.Pulling(r.partition) {
		e.Detail = "this node does not reach the log, and a write to " + target + " is undecided. Use another node"
		return &e
	}
	e.Detail = "the log does not answer, so a write to " + target + " is undecided. " +
		"Read other keys by name (dsvctl run --only)" + hintLocalRead
	return &e
}

// blockingKey returns the first key of the writes that the caller may see, or the zero Key. It ignores a write that
// only one other holder has reported, because a holder must not choose what the caller is told.
func (r *quorumRead) blockingKey(ctx context.Context, writes []stagedWrite) (first dsv.Key) {
	if !r.q.path.Key.IsZero() {
		return r.q.path.Key
	}
	s, err := r.secrets.authn.reauthorize(ctx, r.q.session, r.q.access())
	if err != nil {
		return first
	}
	for _, w := range writes {
		path := dsv.Path{NS: r.q.path.NS, Key: w.effect.Key}
		if !w.corroborated || path.Key.IsZero() {
			continue
		}
		visible := s.Can(OnSecret(auth.List, path)) || s.Can(OnSecret(auth.Read, path))
		if visible && (first.IsZero() || path.Key.String() < first.String()) {
			first = path.Key
		}
	}
	return first
}
