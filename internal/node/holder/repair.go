package holder

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/shard"
)

// HelpRepair returns this node's part of each shard that the node from is missing.
//
// Only the holder or the learner of a rank gets the shards of that rank repaired. All helpers must be the current
// stores of holders or learners, because the parts are masked with secrets that only those stores share. A helper that
// has the requester's own rank instead returns a plain copy of its shard.
func (h *Holder) HelpRepair(ctx context.Context, from dsv.NodeID, q replica.RepairRequest) ([]*replica.RepairPart, error) {
	helpers, err := shard.NewHelpers(h.member.Quorum, q.Rank, q.Stores)
	if err != nil {
		return nil, err
	}
	unlock, err := h.repairQueue.Lock(ctx, string(from))
	if err != nil {
		return nil, err
	}
	defer unlock()
	authorize := func(p dsv.Partition) (map[int][]byte, error) { return h.authorizeHelp(p, from, q) }
	parts, err := h.repairs.RepairParts(ctx, helpers, q.Missing, authorize)
	if err != nil {
		return nil, err
	}
	given := lists.Count(parts, func(part *replica.RepairPart) bool { return len(part.GetPart()) > 0 })
	if given > 0 {
		// The repair goes on even if the audit record cannot be written.
		_ = h.audit.Record(audit.Entry{Operation: dsv.AuditRepair, Caller: audit.NamedCaller("node", string(from)), Count: uint64(given)})
	}
	return parts, nil
}

// authorizeHelp checks a request for one partition. It returns the secret that this store shares with each other
// helper there, by rank.
func (h *Holder) authorizeHelp(p dsv.Partition, from dsv.NodeID, q replica.RepairRequest) (map[int][]byte, error) {
	if err := h.health.CanRead(p); err != nil {
		return nil, err
	}
	conf, newest := h.partitions.ConfigOf(p), h.partitions.ConfigOf(commitlog.Control)
	if conf.Epoch == 0 {
		return nil, replica.ErrUnconfigured
	}
	// Under an older CONFIG, a forged snapshot can have stores that replaced keys have signed.
	if conf.Sum != newest.Sum || int64(conf.Generation) < h.log.FirstOffset()/dsv.LogPlaces {
		return nil, replica.ErrEpoch
	}
	if conf.Rank(p, from) != q.Rank {
		return nil, dsv.E(dsv.KindDenied, dsv.CodeDenied, "a holder gets only its own shards made again")
	}
	shared := map[int][]byte{}
	for rank, id := range q.Stores {
		helper := conf.Holders[p][rank]
		if learner := conf.Learners(p)[rank]; h.partitions.IsActiveStore(p, learner, id) {
			helper = learner
		}
		if !h.partitions.IsActiveStore(p, helper, id) {
			return nil, replica.ErrNotJoined
		}
		if helper == h.member.Node {
			if id != h.identity.ID() { // Before its JOIN, this store's masks match those of no other helper.
				return nil, replica.ErrNotJoined
			}
			continue
		}
		secret, err := h.identity.SecretWith(p, helper)
		if err != nil {
			return nil, err
		}
		shared[rank] = secret
	}
	return shared, nil
}
