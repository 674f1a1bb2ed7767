// Package inspect takes records, shards and settings apart in ways that only tests need. It imports no part of a
// running node, so the tests inside those packages can use it too.
package inspect

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/shard"
)

// Commits returns the COMMITs that a record stands for: itself, those of a GROUP, or none. It checks nothing.
func Commits(rec *metapb.Record) []*metapb.Commit {
	if c := rec.GetCommit(); c != nil {
		return []*metapb.Commit{c}
	}
	group := rec.GetGroup()
	return lists.Map(group.GetCommits(), func(c *metapb.GroupCommit) *metapb.Commit {
		commit := &metapb.Commit{Prepare: c.GetPrepare(), Preimage: c.GetPreimage()}
		for _, a := range group.GetAcks() {
			commit.Acks = append(commit.Acks, &metapb.Ack{
				Holder:    a.GetHolder(),
				StoreId:   a.GetStoreId(),
				Signature: a.GetSignature(),
				Size:      group.GetSize(),
				Index:     c.GetIndex(),
				Path:      c.GetPath(),
			})
		}
		return commit
	})
}

// Decisions returns all that a record has decided, in order.
func Decisions(e meta.Effects) []*meta.Decision {
	if e.Decided != nil {
		return []*meta.Decision{e.Decided}
	}
	return lists.FilterMap(e.Grouped, func(v meta.CommitResult) (*meta.Decision, bool) { return v.Decided, v.Decided != nil })
}

// Combine is shard.CombineVerified for encoded shards, by rank. It leaves out those that do not match their digest.
func Combine(q dsv.Quorum, b shard.Binding, digests [][]byte, shards map[int][]byte) (dsv.Secret, error) {
	verified := map[int]shard.Verified{}
	for rank, digest := range digests {
		if v, err := shard.Verify(q, shards[rank], b.Set, rank, digest); err == nil {
			verified[rank] = v
		}
	}
	return shard.CombineVerified(q, b, digests, verified)
}

// TokenIDs returns the ids of all tokens of a set, sorted.
func TokenIDs(set *auth.TokenSet) (ids []string) {
	for settingType, id := range set.Keys() {
		if settingType == auth.TokenType {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}
