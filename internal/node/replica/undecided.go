package replica

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// Effect is what a staged transaction would do if it commits. The zero Effect stands for any change.
type Effect struct {
	// Key is one of the secrets that it would change. Only an answer about a namespace has it.
	Key dsv.Key
	// OnlyAdds says that it would add a version to the secret in question, and change no labels or limits.
	OnlyAdds bool
	// MaxVersions is the limit that such a write has inherited from its namespace, or 0.
	MaxVersions uint32
}

// With these limits, a FetchResponse with effects is no larger than a gateway accepts.
const (
	MaxEffects        = MaxStaged / 2
	MaxEffectKeyBytes = 4 << 10 // of all keys together
)

// Undecided returns the Store, Staged and Effects of the answer to a request. Call it before the snapshot is taken:
// see stagedIndex.
func (s *Shards) Undecided(q FetchRequest) FetchResponse {
	index := s.staged[s.partitions.PartitionOf(q.Path.NS)]
	a := FetchResponse{Store: s.identity.ID()}
	if q.Mounts {
		a.Staged = index.lookupExact(q.Path)
	} else {
		a.Staged = index.lookup(q.Path)
	}
	if !q.Describe || len(a.Staged) > MaxEffects {
		return a
	}
	keyBytes := 0
	for _, t := range a.Staged {
		effect := index.effect(t, q.Path.Key)
		keyBytes += len(effect.Key.String())
		if keyBytes > MaxEffectKeyBytes {
			break
		}
		a.Effects = append(a.Effects, effect)
	}
	return a
}

// LimitsStaged reports whether a change of the limits of a namespace, or of one above it, is staged.
func (s *Shards) LimitsStaged(ns dsv.Namespace) bool {
	return slices.ContainsFunc(meta.Lineage(ns), func(ns dsv.Namespace) bool {
		return s.staged[s.partitions.PartitionOf(ns)].hasPath(dsv.Path{NS: ns})
	})
}

// effect returns what a transaction would do to a secret, or to its namespace if key is zero.
func (x *stagedIndex) effect(t dsv.TxID, key dsv.Key) Effect {
	x.mu.Lock()
	defer x.mu.Unlock()
	e := x.txs[t]
	addsToKey := func(o *wire.StagedOp) bool { return o.OnlyAdds && o.Key == key.String() }
	switch {
	case e == nil || len(e.paths) == 0:
		return Effect{}
	case key.IsZero():
		return Effect{Key: e.paths[0].Key}
	case slices.ContainsFunc(e.row.Ops, addsToKey):
		return Effect{OnlyAdds: true, MaxVersions: e.row.MaxVersions}
	}
	return Effect{}
}

// onlyAdds reports whether an operation qualifies for Effect.OnlyAdds. An import does not, because it changes the past.
// A RENEW does, because it changes only the last version, as a put does when it ends that.
func onlyAdds(o *metapb.Op) bool {
	switch o.GetKind() {
	case metapb.OpKind_CREATE, metapb.OpKind_UPDATE, metapb.OpKind_PUT, metapb.OpKind_RENEW:
		return o.GetOptions().GetMetadata() == nil
	}
	return false
}
