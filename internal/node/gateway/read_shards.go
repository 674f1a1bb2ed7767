package gateway

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store/state"
)

// combiner verifies the shards of one version and combines them into its value. It knows nothing of where
// the shards come from. Any k of its shards are the secret, so its user must call wipe.
type combiner struct {
	good   map[int]shard.Verified   // the shards that match their digests, by rank
	states map[int]state.ShardState // of every holder that has answered, by rank
}

func newCombiner() combiner {
	return combiner{good: make(map[int]shard.Verified, 4), states: make(map[int]state.ShardState, 5)}
}

// add records what the holder of a rank reports of its shard of v, and returns the shard's true state:
// a shard that is reported as good and does not match its digest is damaged.
func (c *combiner) add(q dsv.Quorum, v *meta.Version, rank int, reported state.ShardState, b []byte) state.ShardState {
	c.states[rank] = reported
	if reported != state.ShardGood {
		return reported
	}
	if rank < len(v.Digests) {
		if verified, err := shard.Verify(q, b, v.ShareSet, rank, v.Digests[rank]); err == nil {
			c.good[rank] = verified
			return state.ShardGood
		}
	}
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

// combine returns the value of v, which the caller wipes. It needs k good shards. As each of them matches
// its digest, more shards would not help after an error.
func (c *combiner) combine(q dsv.Quorum, cluster string, path dsv.Path, v *meta.Version) (dsv.Secret, error) {
	binding := shard.Binding{ClusterID: cluster, Path: path, Set: v.ShareSet}
	value, err := shard.CombineVerified(q, binding, v.Digests, c.good)
	if err != nil {
		return dsv.Secret{}, &dsv.Error{
			Kind: dsv.KindInternal,
			Code: dsv.CodeInternal,
			Op:   "combine",
			Path: path.String(),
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
