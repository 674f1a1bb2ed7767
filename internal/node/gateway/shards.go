package gateway

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store/state"
)

// probeTimeout is how long Shards waits for a holder that does not answer.
const probeTimeout = time.Second

// Shards returns, for every version of a secret, the state that each holder reports for its shard. It combines no
// value. An end-to-end client gets only this holder's state, and asks the others itself.
func (sec *Secrets) Shards(ctx context.Context, s *Session, path dsv.Path) (dsv.Shards, error) {
	out := dsv.Shards{Namespace: path.NS.String(), Key: path.Key.String(), Versions: []dsv.VersionShards{}}
	if err := s.Authorize(OnSecret(auth.History, path)); err != nil {
		return out, err
	}
	ctx, cancel := sec.withTimeout(ctx)
	defer cancel()
	holders, err := sec.partitions.Holders(path.NS)
	if err != nil {
		return out, err
	}
	strict, stop := context.WithTimeout(ctx, probeTimeout)
	defer stop()
	versions, _, err := sec.readVersions(strict, s, path, false)
	if err != nil && (len(versions) == 0 || dsv.KindOf(err) != dsv.KindUnavailable) {
		return out, request.WithOp(err, "shards", path.String())
	}
	// If too few holders answer, the versions that this node knows are used: operators ask in just that case.
	// The newest come first, as the time may not be enough for all.
	for _, v := range slices.Backward(versions) {
		if !v.Destroyed {
			out.Versions = append(out.Versions, sec.shardsOf(ctx, s, path, v, holders))
		}
	}
	slices.Reverse(out.Versions)
	return out, nil
}

func (sec *Secrets) shardsOf(
	ctx context.Context, s *Session, path dsv.Path, v meta.Version, holders []dsv.NodeID,
) dsv.VersionShards {
	out := dsv.VersionShards{Version: v.PublicNumber(), ShareSet: v.ShareSet.String()}
	// No shard is sent, but each holder decrypts its own, so the probe counts like a read.
	release, err := acquireTransit(ctx, &sec.readTransit, s, int64(v.PaddedSize/sec.member.Quorum.K))
	if err == nil {
		defer release()
	}
	probe := replica.FetchRequest{Path: path, Set: v.ShareSet, Version: v.Number, Probe: true, ShardOnly: true}
	if s.EndToEnd != nil {
		out.Holders = []dsv.HolderShard{sec.probeOwn(ctx, probe, holders)}
		return out
	}
	g := sec.peers.Gather(ctx, holders, probe, s.proof(auth.History))
	defer g.Close()
	if ctx.Err() == nil {
		g.More(len(holders))
	}
	reported := map[int]string{}
	for r, ok := g.Next(ctx, probeTimeout); ok; r, ok = g.Next(ctx, probeTimeout) {
		if r.Err == nil {
			reported[r.Rank] = r.Response.State.String()
		}
	}
	defaultState := "silent"
	if ctx.Err() != nil { // The holders have not had time to answer.
		defaultState = state.ShardNotAsked.String()
	}
	for rank, h := range holders {
		out.Holders = append(out.Holders, dsv.HolderShard{Node: h, Rank: rank, State: cmp.Or(reported[rank], defaultState)})
	}
	return out
}

// probeOwn returns the state of this node's shard for an end-to-end client.
func (sec *Secrets) probeOwn(ctx context.Context, probe replica.FetchRequest, holders []dsv.NodeID) dsv.HolderShard {
	own := dsv.HolderShard{Node: sec.member.Node, Rank: slices.Index(holders, sec.member.Node), State: state.ShardNotAsked.String()}
	if ctx.Err() != nil {
		return own
	}
	if answer, err := sec.holder.FetchEndToEnd(ctx, probe); err == nil {
		own.State = answer.State.String()
	}
	return own
}
