package sim

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/history"
)

// The numbers in this file are those of docs/design/invariants.md.

// seen is what the nodes have shown so far.
type seen struct {
	digests map[dsv.Position][32]byte
	offsets map[storePart]int64
	looks   int
}

type storePart struct {
	store dsv.StoreID
	p     dsv.Partition
}

// checkRunning looks at all processes, ten times a second. One state has one digest (I1), and a store
// never goes back (I11). Now and then it reads all rows of one, or its shards.
func (r *run) checkRunning() {
	if r.seen.looks++; r.seen.digests == nil {
		r.seen.digests, r.seen.offsets = map[dsv.Position][32]byte{}, map[storePart]int64{}
	}
	all, often := *r.all.Load(), 5
	if r.healing { // little changes then
		often = 20
	}
	for i, s := range all {
		rep := s.replica()
		if rep == nil || rep.Lifecycle.Err() != nil {
			continue
		}
		for p := range dsv.Partition(r.partitions) {
			h := rep.Partitions.Head(p)
			at, own := dsv.Position{Partition: p, Offset: h.Offset}, storePart{rep.Identity.ID(), p}
			if d, ok := r.seen.digests[at]; ok && d != h.Digest {
				r.t.Fatalf("I1: %s has another state at %v than a node had before", s.id, at)
			}
			if was, ok := r.seen.offsets[own]; ok && h.Offset < was {
				r.t.Fatalf("I11: the store of %s is at %v, and was at %d", s.id, at, was)
			}
			if rep.Log.Suspended(p) && h.Offset > r.seen.offsets[own] {
				r.done.add("(node applies pulled records)")
			}
			r.seen.digests[at], r.seen.offsets[own] = h.Digest, h.Offset
			if s.fails {
				continue
			}
			if r.seen.looks%50 == 0 && r.seen.looks/50%len(all) == i {
				r.versions(rep, p)
			}
			if r.seen.looks%often == 0 && r.seen.looks/often%len(all) == i {
				r.checkHeld(s, rep, p)
			}
		}
	}
}

// versions returns those of a partition that are not destroyed. It checks I3, I7 and I10, and that w
// holders have signed each (I4).
func (r *run) versions(rep *replica.Replica, p dsv.Partition) (list []meta.Version) {
	err := rep.Database.View(func(tx store.Txn) (err error) {
		if list, _, err = meta.Versions(tx, p, nil, 1_000_000); err != nil {
			return err
		}
		return core.CheckHistories(tx, p)
	})
	if err != nil {
		r.t.Fatalf("%s: %v", rep.Member.Node, err)
	}
	list = slices.DeleteFunc(list, func(v meta.Version) bool { return v.Destroyed })
	for _, v := range list {
		if len(v.Holders) < r.quorum.W {
			r.t.Fatalf("I4: version %d of %s was committed with the holders %v", v.Number, v.Path, v.Holders)
		}
	}
	return list
}

// checkServes: once the faults have ended, every honest node writes and reads again. A hostile one
// is still at work (I16).
func (r *run) checkServes() {
	n := 0
	for _, s := range *r.asked.Load() {
		for _, ns := range namespaces {
			path := pathOf(ns, keys[0])
			r.until(3*time.Minute, string(s.id)+" does not serve "+ns, func() error {
				n++
				put := dsv.Op{Kind: dsv.OpPut, Key: path.Key, Value: dsv.SecretOf(fmt.Append(nil, "last-", n))}
				if err := r.read(s, history.Request{NS: path.NS, Ops: []dsv.Op{put}}, time.Minute).err; err != nil {
					return err
				}
				return r.read(s, history.Request{NS: path.NS, Ops: []dsv.Op{{Kind: dsv.OpGet, Key: path.Key}}}, time.Minute).err
			})
		}
	}
}

// checkEnd waits until nothing is staged (I6) and no shard is missing (I12). Then all nodes have one
// state, and every holder has its shard of every version (I5). It reads all versions, and has the
// history checked (I2, I8, I9).
func (r *run) checkEnd() {
	r.until(5*time.Minute, "the cluster is not whole", func() error {
		for _, s := range r.nodes {
			rep := s.replica()
			if rep == nil {
				return fmt.Errorf("%s has no open store", s.id)
			}
			if st := rep.Inspector.Stats(); !rep.Freshness.InSync() || st.Staged != 0 || st.StagedBytes != 0 {
				return fmt.Errorf("%s has %d staged rows (%d bytes) and %d holes; ready: %v, sound: %v, current: %v; the nodes are at%s",
					s.id, st.Staged, st.StagedBytes, st.Missing, rep.Health.Check(health.DelaysStart), rep.Health.Check(health.LogDamaged), rep.Freshness.Current(), r.offsets())
			}
		}
		for p := range dsv.Partition(r.partitions) {
			if err := r.samePartition(p); err != nil {
				return err
			}
		}
		return nil
	})
	for p := range dsv.Partition(r.partitions) {
		if rep := r.nodes[0].replica(); rep.Log.LastBegin(p) > rep.Log.FirstOffset() {
			r.done.add("(partition is trimmed at the end)")
		}
		for i, v := range r.versions(r.nodes[0].replica(), p) {
			r.checkShards(v)
			if meta.MountHome(v.Path.NS) == meta.MountHome(lifecyclePath.NS) { // These clients check their own secrets.
				continue
			}
			at := r.nodes[i%len(r.nodes)]
			if err := r.read(at, history.Request{NS: v.Path.NS, Ops: []dsv.Op{{Kind: dsv.OpGet, Key: v.Path.Key, Version: v.Number}}}, time.Minute).err; err != nil {
				r.t.Fatalf("%s does not read version %d of %s: %v", at.id, v.Number, v.Path, err)
			}
		}
	}
	for _, ns := range namespaces {
		r.must(r.read(r.nodes[0], history.Request{NS: pathOf(ns, "A").NS}, time.Minute).err)
	}
	r.must(r.history.Check())
	for _, check := range r.lastChecks {
		check()
	}
}

// checkHeld looks at the shards of one node. Each fits its digest (I12), and a node that has never lost
// its directory has all that it has acknowledged (I5). The end of a run is too late: they are repaired by then.
func (r *run) checkHeld(s *slot, rep *replica.Replica, p dsv.Partition) {
	var list []meta.Version
	r.must(rep.Database.View(func(tx store.Txn) (err error) {
		list, _, err = meta.Versions(tx, p, nil, 1_000_000)
		return err
	}))
	for _, v := range list {
		a, err1 := r.peek(rep, v)
		rank, err2 := rep.Partitions.Rank(v.Path.NS)
		switch sum := shard.Digest(a.Shard); {
		case err1 != nil || err2 != nil || v.Destroyed:
		case a.State == state.ShardGood && !bytes.Equal(sum[:], v.Digests[rank]):
			r.t.Fatalf("I12: the shard that %s has of version %d of %s does not fit its digest", s.id, v.Number, v.Path)
		case a.State != state.ShardGood && r.intact[s] && !s.leaving && slices.Contains(v.Holders, uint32(rank)):
			r.must(rep.Database.View(func(tx store.Txn) error {
				now, ok, err := meta.LookupVersion(tx, p, v.Path, v.Number) // it may have been destroyed meanwhile
				if err == nil && ok && !now.Destroyed {
					err = fmt.Errorf("I5: %s has acknowledged its shard of version %d of %s, and that is %v", s.id, v.Number, v.Path, a.State)
				}
				return err
			}))
		}
	}
}

func (r *run) checkShards(v meta.Version) {
	holders, good := r.nodes[0].replica().Partitions.Config().HoldersOf(v.Path.NS), 0
	for _, s := range r.nodes {
		if slices.Contains(holders, s.id) {
			a, err := s.replica().Shards.Fetch(r.ctx, replica.FetchRequest{Path: v.Path, Set: v.ShareSet, Version: v.Number, Probe: true})
			if good++; err != nil || a.State != state.ShardGood {
				r.t.Fatalf("I5: %s says that it is whole, and its shard of version %d of %s is %v: %v", s.id, v.Number, v.Path, a.State, err)
			}
		}
	}
	if good != r.quorum.N {
		r.t.Fatalf("%d of the holders %v are members", good, holders)
	}
}

// offsets tells how far each node is in each partition, and in the settings.
func (r *run) offsets() (all string) {
	for _, s := range r.nodes {
		if rep := s.replica(); rep != nil {
			for _, at := range rep.Sync.PartitionStatuses() {
				all += fmt.Sprintf(" %d:%.2x", at.Offset, at.HeadDigest)
			}
			all += fmt.Sprintf(" (%s)", s.id)
		}
	}
	return all
}

// peek fetches a node's shard of a version. It leaves out the version's number, so that the node does not learn from
// the question what it has lost. But a node that may have shards of destroyed versions gives none without the number.
func (r *run) peek(rep *replica.Replica, v meta.Version) (replica.FetchResponse, error) {
	q := replica.FetchRequest{Path: v.Path, Set: v.ShareSet, ShardOnly: true}
	a, err := rep.Shards.Fetch(r.ctx, q)
	if err != nil || a.State != state.ShardMissing {
		return a, err
	}
	absent, err := replica.Read(rep.Database, func(tx store.Txn) (bool, error) { return state.Absent(tx, state.ShardKey(v.ShareSet)), nil })
	if err != nil || absent {
		return a, err
	}
	q.Version = v.Number
	return rep.Shards.Fetch(r.ctx, q)
}
