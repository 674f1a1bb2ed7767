package gateway

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store/state"
)

// combiner verifies the shards of one version and combines them into its value. It knows nothing of where
// the shards come from. Any k of its shards are the secret, so its user must call wipe.
type combiner struct {
	path    dsv.Path // that the caller has asked for
	version *meta.Version

	good   map[int]shard.Verified   // the shards that match their digests, by rank
	states map[int]state.ShardState // of every holder that has answered, by rank
}

func newCombiner(path dsv.Path, v *meta.Version) combiner {
	return combiner{path: path, version: v, good: make(map[int]shard.Verified, 4), states: make(map[int]state.ShardState, 5)}
}

// add records what the holder of a rank reports of its shard, and returns the shard's true state: a shard that is
// reported as good and does not match its digest is damaged. It keeps b if that is good, and otherwise wipes it.
func (c *combiner) add(q dsv.Quorum, rank int, reported state.ShardState, b []byte) state.ShardState {
	c.states[rank] = reported
	if reported != state.ShardGood {
		clear(b)
		return reported
	}
	// Shards of two share sets are never combined (I7): only one that matches this version's digest is kept.
	if v := c.version; rank < len(v.Digests) {
		if verified, err := shard.Verify(q, b, v.ShareSet, rank, v.Digests[rank]); err == nil {
			c.good[rank] = verified
			return state.ShardGood
		}
	}
	clear(b)
	c.states[rank] = state.ShardDamaged
	return state.ShardDamaged
}

// answered reports whether add was called for a rank.
func (c *combiner) answered(rank int) bool {
	_, ok := c.states[rank]
	return ok
}

// count returns the number of good shards.
func (c *combiner) count() int { return len(c.good) }

// combine returns the value, which the caller wipes. It needs k good shards. As each of them matches
// its digest, more shards would not help after an error.
func (c *combiner) combine(member replica.Member) (dsv.Secret, error) {
	binding := shard.Binding{ClusterID: member.ClusterID, Path: c.path, Set: c.version.ShareSet}
	value, err := shard.CombineVerified(member.Quorum, binding, c.version.Digests, c.good)
	if err != nil {
		return dsv.Secret{}, &dsv.Error{
			Kind: dsv.KindInternal,
			Code: dsv.CodeInternal,
			Op:   "combine",
			Path: c.path.String(),
			Err:  err,
		}
	}
	return value, nil
}

// wipe overwrites and drops the shards. The states stay.
func (c *combiner) wipe() {
	for _, verified := range c.good {
		verified.Wipe()
	}
	clear(c.good)
}
