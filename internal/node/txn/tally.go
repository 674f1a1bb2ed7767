package txn

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
)

// tally is what the holders have replied to an attempt's PREPARE.
type tally struct {
	verified []*metapb.Ack // the acknowledgements with a valid signature, by rank
	counted  []*metapb.Ack // those of them that come from active stores

	refused []int      // the ranks of the holders that refused the PREPARE or failed
	err     error      // the error of one of them, preferably one that is meant for the caller
	errFrom dsv.NodeID // the holder that returned err
	full    []string   // the holders whose disk is full
	heavy   bool       // a holder has refused the write because its caller has written too much
	locked  bool       // a holder has refused the write because of a lock
}

// hasQuorum reports whether a COMMIT would be valid, as far as this node knows.
func (a *attempt) hasQuorum() bool { return len(a.tally.counted) >= a.writeQuorum }

// missesQuorum reports whether so many holders have refused that no COMMIT will ever be sent.
func (a *attempt) missesQuorum() bool {
	return !a.commitSent() && len(a.holders)-len(a.tally.refused) < a.writeQuorum
}

// countReplies takes up to n replies that have arrived. It stops once the result is clear, since verifying more
// signatures would only cost time. The rest matter only if the COMMIT turns out void.
func (a *attempt) countReplies(n int) {
	a.countAcks()
	for ; n > 0 && !a.hasQuorum() && !a.missesQuorum(); n-- {
		if m := <-a.replies; !hook.FailPoint(hook.BeforeAcks) {
			a.onReply(m)
			a.countAcks()
		}
	}
}

func (a *attempt) onReply(m prepareReply) {
	t, holder := &a.tally, a.holders[m.rank]
	if m.err == errResendAlone {
		a.prepareAlone(m.rank)
		return
	}
	// One forged acknowledgement would make the COMMIT void.
	if m.err == nil && !a.r.shards.VerifyAck(m.ack, a.prepare.Digest) {
		m.err = dsv.E(dsv.KindUnavailable, dsv.CodeWriteQuorum, string(holder)+" gave an acknowledgement that is not signed by its store")
	}
	if m.err == nil {
		m.ack.Holder = uint32(m.rank)
		t.verified[m.rank] = m.ack
		return
	}
	t.refused = append(t.refused, m.rank)
	t.locked = t.locked || dsv.CodeOf(m.err) == dsv.CodeLocked
	t.heavy = t.heavy || replica.IsOverShare(m.err)
	if dsv.KindOf(m.err) == dsv.KindDiskFull {
		t.full = append(t.full, string(holder))
	}
	brokenConnection := dsv.KindOf(t.err) == dsv.KindInternal
	if t.err == nil || brokenConnection || peer.IsForCaller(m.err) {
		t.err = m.err
		t.errFrom = holder
	}
}

// countAcks collects the acknowledgements of the holders' active stores. One from another store may count later, since
// this node may not have applied that store's JOIN yet.
func (a *attempt) countAcks() {
	t := &a.tally
	t.counted = t.counted[:0]
	for rank, ack := range t.verified {
		if ack != nil && a.r.partitions.IsActiveStore(a.txid.Partition, a.holders[rank], dsv.StoreID(ack.GetStoreId())) {
			t.counted = append(t.counted, ack)
		}
	}
}

// refusal returns the error of an attempt that too many holders have refused.
func (a *attempt) refusal() error {
	switch code := dsv.CodeOf(a.tally.err); {
	case code == replica.ErrEpoch.Code:
		return errRetry
	case a.tally.locked:
		return errLocked
	case code == replica.ErrLimits.Code:
		return errStaleLimits
	}
	return a.noQuorumError(func(rank int) bool { return slices.Contains(a.tally.refused, rank) })
}

// timeoutError returns the error of an attempt that has run out of time before its COMMIT.
func (a *attempt) timeoutError() error {
	switch a.step {
	case stepNew:
		return quorumError(0, a.writeQuorum, nil, nil)
	case stepProbing:
		return replica.ErrLogUnresponsive
	}
	return a.noQuorumError(func(rank int) bool { return !slices.Contains(a.tally.counted, a.tally.verified[rank]) })
}

// noQuorumError returns the error for a missed write quorum, which names the holders that are to blame.
func (a *attempt) noQuorumError(blames func(rank int) bool) error {
	t := &a.tally
	var silent []string
	for rank, h := range a.holders {
		if blames(rank) {
			silent = append(silent, string(h))
		}
	}
	err := quorumError(len(t.counted), a.writeQuorum, silent, t.err)
	switch {
	case dsv.KindOf(err) == dsv.KindDiskFull && t.heavy:
		dsv.AsError(err).Detail = "this " + replica.ErrOverShare.Error()
		dsv.AsError(err).Err = nil
	case dsv.KindOf(err) == dsv.KindDiskFull:
		dsv.AsError(err).Detail = "nothing took effect: the disk is full, or the store is missing, on " + strings.Join(t.full, ", ")
	case peer.IsLagging(t.err) && dsv.CodeOf(err) == dsv.CodeWriteQuorum:
		dsv.AsError(err).Detail += "; " + string(t.errFrom) + " says: " + dsv.AsError(t.err).Detail
	}
	return err
}
