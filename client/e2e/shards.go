package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// shardsWait is how long the other holders get once one has reported its shards.
const shardsWait = 2 * time.Second

// shards asks each holder about its own shards of a secret. One answer is enough, because operators make this call when
// holders are down.
func (s *session) shards(ctx context.Context, m message, ns dsv.Namespace, key string) (_ http.Header, body []byte, err error) {
	err = s.retry(ctx, func(c *cluster) (err error) {
		holders := c.holders(ns)
		got := s.gather(ctx, round{
			members:    holders,
			initial:    len(holders),
			send:       func(_ int, to member) *reply { return s.send(ctx, to, m).requireConfig(c) },
			done:       func(got replies) bool { return got.refusal(c.Q.K) != nil },
			startGrace: func(got replies) bool { return slices.ContainsFunc(got, (*reply).succeeded) },
			grace:      shardsWait,
		})
		if err := got.refusal(c.Q.K); err != nil {
			return err
		}
		reported := map[dsv.NodeID]dsv.Shards{}
		for _, r := range got {
			var shards dsv.Shards
			if r.decode(&shards) {
				reported[r.from.name] = shards
			}
		}
		if len(reported) == 0 || got.showOtherConfig(c) {
			return tooFew(holders, got, c.Q.K)
		}
		versions := joinShards(reported, c.HoldersOf(ns), min(c.Q.K, len(reported)))
		body, err = json.Marshal(dsv.Shards{Namespace: ns.String(), Key: key, Versions: versions})
		return err
	})
	return nil, body, withRequestID(err, m.id)
}

// joinShards returns the versions that at least need holders know, with the state that each holder reports for its own
// shard.
func joinShards(reported map[dsv.NodeID]dsv.Shards, holders []dsv.NodeID, need int) []dsv.VersionShards {
	type version struct {
		set    string
		number uint64
	}
	states := map[version][]string{} // by rank
	for rank, name := range holders {
		for _, v := range reported[name].Versions {
			id := version{v.ShareSet, v.Version}
			if states[id] == nil {
				states[id] = make([]string, len(holders))
			}
			if len(v.Holders) == 1 {
				states[id][rank] = printable(v.Holders[0].State)
			}
		}
	}
	joined := []dsv.VersionShards{}
	for id, byRank := range states {
		if lists.Count(byRank, func(state string) bool { return state != "" }) < need {
			continue
		}
		v := dsv.VersionShards{Version: id.number, ShareSet: printable(id.set)}
		for rank, state := range byRank {
			v.Holders = append(v.Holders, dsv.HolderShard{Node: holders[rank], Rank: rank, State: cmp.Or(state, "silent")})
		}
		joined = append(joined, v)
	}
	slices.SortFunc(joined, func(a, b dsv.VersionShards) int { return cmp.Compare(a.Version, b.Version) })
	return joined
}
