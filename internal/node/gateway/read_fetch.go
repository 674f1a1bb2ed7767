package gateway

import (
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store/state"
)

// fetch collects the shards of versions of one namespace from its holders, with one message to each. A lone read is a
// fetch of one version, and a batch of up to peer.MaxBatch. Its user must call close.
type fetch struct {
	secrets *Secrets
	session *Session
	holders []dsv.NodeID
	k       int
	values  []combiner // one for each version

	request   replica.FetchRequest // what the holders were last asked
	gathering *peer.Gathering      // nil until they are asked
	holderErr error                // the error of one holder; a denial takes precedence
}

func (sec *Secrets) newFetch(s *Session, holders []dsv.NodeID) fetch {
	return fetch{secrets: sec, session: s, holders: holders, k: sec.member.Quorum.K}
}

// gather prepares a request that needs verb, for shards of about shardSize bytes together. The caller then chooses how
// many holders f.gathering asks first.
func (f *fetch) gather(ctx context.Context, req replica.FetchRequest, verb auth.Verb, shardSize int) {
	f.request = req
	f.gathering = f.secrets.peers.Gather(ctx, f.holders, req, f.session.proof(verb))
	f.gathering.ShardSize = shardSize
}

// close abandons the requests to the holders, and wipes the shards.
func (f *fetch) close() {
	for i := range f.values {
		f.values[i].wipe()
	}
	if f.gathering != nil {
		f.gathering.Close()
	}
}

// await passes the next reply to handle, and asks one more holder if that was of no use. If no reply comes within hedge,
// it asks all remaining holders instead. It returns false when ctx has ended, or every holder has replied.
func (f *fetch) await(ctx context.Context, hedge time.Duration, handle func(peer.Reply) (useful bool)) bool {
	reply, ok := f.gathering.Next(ctx, hedge)
	switch {
	case ok:
		if !handle(reply) {
			f.gathering.More(1)
		}
	case ctx.Err() != nil:
		return false
	case f.gathering.Remaining() > 0:
		f.gathering.More(f.gathering.Remaining())
	default:
		return f.gathering.Outstanding() > 0
	}
	return true
}

// addShards passes the shards of a reply on to the combiners, and reports whether it had all that were asked for.
func (f *fetch) addShards(reply peer.Reply) (complete bool) {
	response := reply.Response
	isBatch := len(f.request.Batch) > 0
	if reply.Err != nil || isBatch && len(response.Batch) != len(f.values) {
		f.reject(reply)
		return false
	}
	complete = true
	for i := range f.values {
		reported, b := response.State, response.Shard
		if isBatch {
			reported, b = state.ShardGood, response.Batch[i]
			if len(b) == 0 {
				reported = state.ShardMissing
			}
		}
		value := &f.values[i]
		found := value.add(f.secrets.member.Quorum, reply.Rank, reported, b)
		if found != reported && f.secrets.logLimiter.Allow(string(reply.Node)) {
			f.secrets.logger.Warn("a holder's shard does not match its digest", "holder", reply.Node, "path", value.path)
		}
		withheld := found == state.ShardNotAsked && !f.request.Set.IsZero() // The holder cannot write its audit log.
		complete = complete && !found.Lost() && !withheld
	}
	return complete
}

// reject wipes a reply that does not count, and notes its error.
func (f *fetch) reject(reply peer.Reply) {
	reply.Response.Wipe()
	if f.holderErr == nil || isDenial(reply.Err) {
		f.holderErr = reply.Err
	}
}

// complete reports whether each version has k good shards.
func (f *fetch) complete() bool {
	return !slices.ContainsFunc(f.values, func(c combiner) bool { return c.count() < f.k })
}

// notEnoughShards returns the error for a value of which only so many shards are there. That is a holder's denial if
// there was one, and otherwise names the holders that did not answer.
func (f *fetch) notEnoughShards(value *combiner, have int) error {
	if isDenial(f.holderErr) {
		return f.holderErr
	}
	e := &dsv.Error{
		Kind:       dsv.KindUnavailable,
		Code:       dsv.CodeNotEnoughShards,
		Path:       value.path.String(),
		Detail:     "too few nodes answered with a good shard",
		Have:       have,
		Need:       f.k,
		RetryAfter: time.Second,
		Err:        f.holderErr,
	}
	asked := f.gathering != nil
	for rank, h := range f.holders {
		if !value.answered(rank) && (asked || !f.secrets.peers.Reachable(h)) {
			e.Silent = append(e.Silent, string(h))
		}
	}
	return e
}

func isDenial(err error) bool {
	k := dsv.KindOf(err)
	return err != nil && (k == dsv.KindDenied || k == dsv.KindUnauthenticated)
}
