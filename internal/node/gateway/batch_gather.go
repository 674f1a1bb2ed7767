package gateway

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store/state"
)

// batchHedgeDelay is how long a batch waits for a reply before it asks the other holders.
const batchHedgeDelay = time.Second / 4

// batchRead reads small values of one namespace with one message to each holder. Their versions are already known, so
// unlike a quorumRead it does not confirm that this node is up to date.
type batchRead struct {
	secrets *Secrets
	session *Session
	wanted  []wantedValue
	shards  []combiner // for each wanted value
	holders []dsv.NodeID
	quorum  dsv.Quorum

	gathering *peer.Gathering
	replies   []replica.FetchResponse // own the bytes of the shards
	holderErr error                   // the error of one holder; a denial takes precedence
}

// readBatched fills in up to peer.MaxBatch small values. answered is as for readValues.
func (sec *Secrets) readBatched(ctx context.Context, s *Session, wanted []wantedValue, answered map[int]state.ShardState) error {
	ns := wanted[0].version.Path.NS
	holders, err := sec.partitions.Holders(ns)
	if err != nil {
		return wanted[0].batchError(err)
	}
	release, err := acquireTransit(ctx, &sec.readTransit, s, int64(min(len(wanted), maxConcurrentGets))*minBatchTransit)
	if err != nil {
		return wanted[0].batchError(err)
	}
	defer release()
	r := &batchRead{secrets: sec, session: s, wanted: wanted, holders: holders, quorum: sec.member.Quorum}
	if err := r.reauthorize(ctx); err != nil {
		return err
	}
	if reachable := lists.Count(holders, sec.peers.Reachable); reachable < r.quorum.K {
		return wanted[0].batchError(r.asQuorumRead(0).notEnoughShardsError(reachable))
	}
	r.sendRequests(ctx, ns, answered)
	defer r.close()
	r.gather(ctx)
	return r.combineAll(ctx)
}

// reauthorize applies the rights that the caller has now, since the request may have waited.
func (r *batchRead) reauthorize(ctx context.Context) error {
	for _, w := range r.wanted {
		current, err := r.secrets.authn.reauthorize(ctx, r.session, OnSecret(auth.Read, w.version.Path))
		if err != nil {
			return w.batchError(err)
		}
		if current == r.session { // Nothing has changed since all were authorized.
			break
		}
	}
	return nil
}

// sendRequests asks k holders if at least k have just answered. Otherwise it asks k+1, so that no single slow holder
// delays the read.
func (r *batchRead) sendRequests(ctx context.Context, ns dsv.Namespace, answered map[int]state.ShardState) {
	batch := lists.Map(r.wanted, func(w wantedValue) state.ShardRef {
		return state.ShardRef{Path: w.version.Path, Version: w.version.Number, Set: w.version.ShareSet}
	})
	req := replica.FetchRequest{Path: dsv.Path{NS: ns}, ShardOnly: true, Batch: batch}
	r.gathering = r.secrets.peers.Gather(ctx, r.holders, req, r.session.proof(auth.Read))
	for _, w := range r.wanted {
		r.gathering.ShardSize += w.version.PaddedSize / r.quorum.K
		r.shards = append(r.shards, newCombiner())
	}
	r.gathering.Prefer(func(rank int) bool {
		_, ok := answered[rank]
		return ok
	})
	if len(answered) >= r.quorum.K {
		r.gathering.More(r.quorum.K)
	} else {
		r.gathering.More(r.quorum.K + 1)
	}
}

// close abandons the requests to the holders, and wipes the shards.
func (r *batchRead) close() {
	r.gathering.Close()
	for i := range r.replies {
		r.replies[i].Wipe()
	}
}

// gather takes replies until each value has k shards, or no more can come.
func (r *batchRead) gather(ctx context.Context) {
	incomplete := func(shards combiner) bool { return shards.count() < r.quorum.K }
	for slices.ContainsFunc(r.shards, incomplete) {
		reply, ok := r.gathering.Next(ctx, batchHedgeDelay)
		switch {
		case ok:
			if allGood := r.handleReply(reply); !allGood {
				r.gathering.More(1)
			}
		case ctx.Err() != nil, r.gathering.Remaining()+r.gathering.Outstanding() == 0:
			return
		default:
			r.gathering.More(r.gathering.Remaining())
		}
	}
}

// handleReply passes the shards of a reply on to the combiners, and reports whether all of them are good.
func (r *batchRead) handleReply(reply peer.Reply) (allGood bool) {
	r.replies = append(r.replies, reply.Response)
	if r.holderErr == nil || isDenial(reply.Err) {
		r.holderErr = reply.Err
	}
	if reply.Err != nil || len(reply.Response.Batch) != len(r.wanted) {
		return false
	}
	allGood = true
	for i, b := range reply.Response.Batch {
		reported := state.ShardGood
		if len(b) == 0 {
			reported = state.ShardMissing
		}
		version := r.wanted[i].version
		found := r.shards[i].add(r.quorum, version, reply.Rank, reported, b)
		if found != reported {
			r.secrets.logBadShard(reply.Node, version.Path)
		}
		allGood = allGood && found == state.ShardGood
	}
	return allGood
}

// combineAll fills in the values, writes an audit record for each, and returns the first error.
func (r *batchRead) combineAll(ctx context.Context) (first error) {
	entries := make([]audit.Entry, len(r.wanted))
	for i, w := range r.wanted {
		value, err := r.combine(ctx, i)
		*w.dst = value
		w.reading.States = r.shards[i].states
		if err != nil && first == nil {
			first = w.batchError(err)
		}
		entries[i] = audit.Entry{
			Operation: cmp.Or(w.purpose, dsv.AuditRead),
			Outcome:   audit.OutcomeOf(err),
			Path:      w.version.Path,
			Set:       w.version.ShareSet,
			Version:   w.version.Number,
		}
	}
	r.session.Recorder.Record(entries...)
	return first
}

func (r *batchRead) combine(ctx context.Context, i int) (dsv.Secret, error) {
	shards := &r.shards[i]
	if version := r.wanted[i].version; shards.count() >= r.quorum.K {
		return shards.combine(r.quorum, r.secrets.member.ClusterID, version.Path, version)
	}
	single := r.asQuorumRead(i)
	single.shards = *shards
	err := single.lookup(ctx) // The version may have been destroyed meanwhile.
	return dsv.Secret{}, cmp.Or(err, single.match.err, single.notEnoughShardsError(shards.count()))
}

// asQuorumRead returns a quorumRead of value i in the batch's current state, so that batched and single reads fail with
// the same errors.
func (r *batchRead) asQuorumRead(i int) *quorumRead {
	single := r.secrets.newQuorumRead(r.secrets.queryOf(r.session, r.wanted[i]), r.holders)
	single.gathering = r.gathering
	single.holderErr = r.holderErr
	return single
}
