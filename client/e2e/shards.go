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
			members: holders,
			first:   len(holders),
			ask:     func(_ int, to member) *reply { return s.ask(ctx, to, m).under(c) },
			done:    func(got replies) bool { return got.refusal(c.Q.K) != nil },
			lingers: func(got replies) bool { return slices.ContainsFunc(got, (*reply).succeeded) },
			linger:  shardsWait,
		})
		if err := got.refusal(c.Q.K); err != nil {
			return err
		}
		told := map[dsv.NodeID]dsv.Shards{}
		for _, r := range got {
			var own dsv.Shards
			if r.decode(&own) {
				told[r.from.name] = own
			}
		}
		if len(told) == 0 || got.outdate(c) {
			return tooFew(holders, got, c.Q.K)
		}
		versions := joinShards(told, c.HoldersOf(ns), min(c.Q.K, len(told)))
		body, err = json.Marshal(dsv.Shards{Namespace: ns.String(), Key: key, Versions: versions})
		return err
	})
	return nil, body, ofRequest(err, m.id)
}

// joinShards returns the versions that at least need holders know, with the state that each holder reports for its own
// shard.
func joinShards(told map[dsv.NodeID]dsv.Shards, holders []dsv.NodeID, need int) []dsv.VersionShards {
	type version struct {
		set    string
		number uint64
	}
	states := map[version][]string{} // by rank
	for rank, name := range holders {
		for _, v := range told[name].Versions {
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
