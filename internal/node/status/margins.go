package status

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// setMargins computes how many more machines may fail, each with all its processes.
func (r *report) setMargins() {
	r.st.Margin = r.readMargin()
	r.st.WriteMargin = new(r.writeMargin())
	if threshold := r.layout.Keepers.Threshold; threshold > 0 {
		holding := lists.FilterMap(r.st.Keepers, func(k dsv.KeeperStatus) (process, bool) { return r.keeperOf(k), k.Holds })
		r.st.UnsealMargin = new(spareMachines(holding, threshold))
	}
}

// readMargin returns how many more machines may fail before some secret cannot be read.
//
// A positive margin counts only members that are in sync. It turns negative only for members that are known to lack
// shards: those that are mostly empty or have shards that cannot be repaired. Any other missing shard counts only if at
// most k holders respond, since it can be repaired otherwise.
func (r *report) readMargin() int {
	k := r.st.K
	repairable := r.minHolders(r.responds) > k
	usable := r.minHolders(func(m dsv.MemberStatus) bool {
		hasShards := !mostlyEmpty(m) && m.Unreadable <= 0 && (repairable || m.Holes <= 0)
		return r.servesReaders(m) && hasShards
	})
	spare := r.spareHolders(k, func(m dsv.MemberStatus) bool { return r.servesReaders(m) && m.Whole })
	return max(spare, min(0, usable-k))
}

// writeMargin returns how many more machines may fail before some secret cannot be written. A member that pulls the
// log from its peers does not add to the margin, because it may stall together with any one of them.
func (r *report) writeMargin() int {
	surplus := r.minHolders(r.takesWrites) - r.st.W
	if !r.logWorks() || r.Health.Has(health.LogClosed) {
		return min(surplus, -1)
	}
	spare := r.spareHolders(r.st.W, func(m dsv.MemberStatus) bool { return r.takesWrites(m) && !r.pullsFromPeers(m) })
	for _, set := range r.usableReplicas() {
		brokers := lists.Map(set.InSync, r.replicaOf)
		if !r.mayHideReplicas(set) {
			spare = min(spare, spareMachines(brokers, set.Needed))
		}
	}
	return max(spare, min(0, surplus))
}

// spareHolders returns how many machines may fail while each partition keeps the needed number of holders that pass a
// test. A machine that is cut off from some others is not counted on.
func (r *report) spareHolders(needed int, passes func(dsv.MemberStatus) bool) int {
	conf := r.Partitions.Config()
	least := conf.Q.N - needed
	for p, holders := range conf.Holders {
		nodes := lists.FilterMap(r.st.Members, func(m dsv.MemberStatus) (process, bool) {
			holds := slices.Contains(holders, m.Node) && r.serves(m, dsv.Partition(p))
			return r.nodeOf(m), holds && passes(m)
		})
		least = min(least, spareMachines(slices.DeleteFunc(nodes, r.isCutOff), needed))
	}
	return least
}

func (r *report) replicaOf(replica commitlog.Replica) process {
	return r.newProcess(roleBroker, replica.ID, strings.ToLower(replica.Host))
}

// usableReplicas returns the replicas of each partition. A broker that nodes cannot reach counts as out of sync,
// whatever Kafka says.
func (r *report) usableReplicas() []commitlog.ReplicaSet {
	return lists.Map(r.Log.Replicas(), func(set commitlog.ReplicaSet) commitlog.ReplicaSet {
		usable := commitlog.ReplicaSet{OutOfSync: slices.Clone(set.OutOfSync), Needed: set.Needed}
		for _, replica := range set.InSync {
			if p := r.replicaOf(replica); r.survey.isDown(p) || r.isCutOff(p) {
				usable.OutOfSync = append(usable.OutOfSync, replica.ID)
			} else {
				usable.InSync = append(usable.InSync, replica)
			}
		}
		return usable
	})
}

// mayHideReplicas reports whether a partition has one broker, on a host without a node. A managed Kafka looks like
// that, and says nothing about its machines.
func (r *report) mayHideReplicas(set commitlog.ReplicaSet) bool {
	if set.Size() != 1 || len(set.InSync) != 1 {
		return false
	}
	neighbours := r.survey.on(r.replicaOf(set.InSync[0]).machine())
	return !slices.ContainsFunc(neighbours, func(p process) bool { return p.role == roleNode })
}
