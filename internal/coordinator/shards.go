package coordinator

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/state"
)

// holderWait is how long Shards waits for a holder that does not answer.
const holderWait = time.Second

// Shards tells, for every version of a secret, what each holder says of its
// shard. It rebuilds nothing.
func (c *Coordinator) Shards(ctx context.Context, s *Session, path dsv.Path) (dsv.Shards, error) {
	out := dsv.Shards{Namespace: path.NS.String(), Key: path.Key.String(), Versions: []dsv.VersionShards{}}
	if err := s.Caller.Allow(auth.History, path.NS, path.Key); err != nil {
		return out, err
	}
	ctx, cancel := c.deadline(ctx)
	defer cancel()
	holders, err := c.rep.Holders(path.NS)
	if err != nil {
		return out, err
	}
	strict, stop := context.WithTimeout(ctx, holderWait)
	defer stop()
	versions, _, err := c.versions(strict, s, path, false)
	if err != nil && (len(versions) == 0 || dsv.KindOf(err) != dsv.KindUnavailable) {
		return out, withOp(err, "shards", path.String())
	}
	// Where too few holders answer, what this node knows must do: that is when
	// people ask.
	for _, v := range slices.Backward(versions) { // the time may not be enough for all
		if !v.Destroyed {
			out.Versions = append(out.Versions, c.shardsOf(ctx, s, path, v, holders))
		}
	}
	slices.Reverse(out.Versions)
	return out, nil
}

func (c *Coordinator) shardsOf(ctx context.Context, s *Session, path dsv.Path, v meta.Version, holders []dsv.NodeID) dsv.VersionShards {
	out := dsv.VersionShards{Version: v.Number, ShareSet: v.ShareSet.String()}
	if release, err := acquireTransit(ctx, &c.reads, s, int64(v.PaddedSize/c.rep.Quorum().K)); err == nil { // holders decrypt the shard
		defer release()
	}
	g := c.peers.Gather(ctx, holders, replica.FetchRequest{Path: path, Set: v.ShareSet, Version: v.Number, Probe: true, Local: true}, s.proof(auth.History))
	defer g.Close()
	if ctx.Err() == nil {
		g.More(len(holders))
	}
	said := map[int]string{}
	for r, ok := g.Next(ctx, holderWait); ok; r, ok = g.Next(ctx, holderWait) {
		if r.Err == nil {
			said[r.Rank] = r.Answer.State.String()
		}
	}
	otherwise := "silent"
	if ctx.Err() != nil { // they have not had their time
		otherwise = state.ShardNotAsked.String()
	}
	for rank, h := range holders {
		out.Holders = append(out.Holders, dsv.HolderShard{Node: h, Rank: rank, State: cmp.Or(said[rank], otherwise)})
	}
	return out
}
