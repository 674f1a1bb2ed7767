package core

import (
	"context"
	"crypto/rand"
	"slices"
	"testing/synctest"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store"
)

// Op is one operation of a ManualTxn.
type Op struct {
	Kind          metapb.OpKind
	Key           string
	Value         string // of kinds with shards
	IfVersion     *uint64
	All           bool
	Versions      []uint64
	Version       uint64        // KEEP
	RequestedKind metapb.OpKind // KEEP
	Options       *metapb.OpOptions
	Unbounded     bool // DESTROY: it names no last version, as before level 3

	known *uint64
}

// ManualTxn is a transaction whose steps a test performs itself, in any order.
type ManualTxn struct {
	c              *Cluster
	Tx             dsv.TxID
	Preimage       []byte
	NS             dsv.Namespace
	Caller         string
	IdempotencyKey string
	Limits         *metapb.Limits // that it claims to inherit
	RequestedAt    int64          // the time of its request, in µs
	from           dsv.NodeID
	ops            []Op
	sealed         []shard.Sealed
	acks           map[int]*metapb.Ack // by rank
}

// Gateway is the node that a ManualTxn names as its gateway, unless it comes from BeginAs.
const Gateway = dsv.NodeID("n1")

// Begin creates a transaction at the log clock of the first running node, and splits its values into shards.
func (c *Cluster) Begin(ns string, ops ...Op) *ManualTxn {
	c.T.Helper()
	n, err := dsv.ParseNamespace(ns)
	c.Must(err)
	p := meta.PartitionOf(n, c.opt.Partitions)
	return c.BeginAt(ns, c.running().Rep.Partitions.EstimateE(p), ops...)
}

func (c *Cluster) running() *Node {
	for _, n := range c.Nodes {
		if n.Rep != nil {
			return n
		}
	}
	c.T.Fatal("no node runs")
	return nil
}

// BeginAt is Begin with a T0 that the caller chooses.
func (c *Cluster) BeginAt(ns string, t0 int64, ops ...Op) *ManualTxn {
	c.T.Helper()
	return c.begin(Gateway, ns, t0, ops...)
}

// BeginAs is Begin for another gateway.
func (c *Cluster) BeginAs(from dsv.NodeID, ns string, ops ...Op) *ManualTxn {
	c.T.Helper()
	return c.begin(from, ns, c.Begin(ns).Tx.T0, ops...)
}

func (c *Cluster) begin(from dsv.NodeID, ns string, t0 int64, ops ...Op) *ManualTxn {
	c.T.Helper()
	n, err := dsv.ParseNamespace(ns)
	c.Must(err)
	h := &ManualTxn{c: c, from: from, NS: n, Preimage: make([]byte, 32), Caller: "hand",
		ops: slices.Clone(ops), sealed: make([]shard.Sealed, len(ops)), acks: map[int]*metapb.Ack{}}
	_, _ = rand.Read(h.Preimage)
	h.Tx = dsv.TxIDOf(meta.PartitionOf(n, c.opt.Partitions), t0, from, h.Preimage)
	for i, o := range ops {
		if meta.Destroys(o.Kind) && !o.Unbounded {
			synctest.Wait() // until the writes before it are applied
			h.ops[i].known = new(c.running().Rep.Database.LastVersion(Path(ns, o.Key)))
		}
		if !meta.HasShards(o.Kind) {
			continue
		}
		b := shard.Binding{ClusterID: c.conf.ClusterID, Path: Path(ns, o.Key), Set: h.Set(i)}
		h.sealed[i], err = shard.Seal(c.opt.Quorum, b, dsv.SecretOf([]byte(o.Value)))
		c.Must(err)
	}
	return h
}

// Set returns the share set of an operation.
func (h *ManualTxn) Set(op int) dsv.ShareSet { return dsv.ShareSet{Tx: h.Tx, Op: uint16(op)} }

// Shard returns the shard of an operation for the holder of a rank.
func (h *ManualTxn) Shard(op, rank int) []byte { return h.sealed[op].Shards[rank] }

// Alter changes the shards of an operation, and their digests with them.
func (h *ManualTxn) Alter(op int, f func(rank int, shard []byte)) {
	for rank, b := range h.sealed[op].Shards {
		f(rank, b)
		h.sealed[op].Digests[rank] = shard.Digest(b)
	}
}

// Prepare returns the description of the transaction that a gateway would send.
func (h *ManualTxn) Prepare() *meta.Prepare {
	p := &metapb.Prepare{Txid: h.Tx.Bytes(), Gateway: string(h.from), Namespace: h.NS.String(), Caller: h.Caller, IdempotencyKey: h.IdempotencyKey, Epoch: h.c.conf.Epoch}
	p.Inherited = h.Limits
	p.RequestedAtUs = h.RequestedAt
	for i, o := range h.ops {
		op := &metapb.Op{Key: o.Key, Kind: o.Kind, IfVersion: o.IfVersion, All: o.All, Versions: o.Versions}
		op.Options = o.Options
		op.KeptVersion, op.RequestedKind, op.KnownVersion = o.Version, o.RequestedKind, o.known
		if s := h.sealed[i]; s.Shards != nil {
			op.PaddedSize = uint32(s.PaddedSize)
			for j := range s.Digests {
				op.Digests = append(op.Digests, s.Digests[j][:])
			}
		}
		p.Ops = append(p.Ops, op)
	}
	b, err := proto.Marshal(p)
	h.c.Must(err)
	return meta.DecodePrepare(b)
}

// PrepareRequest returns the request that node i would be sent. A node that is no holder gets the first holder's
// shards.
func (h *ManualTxn) PrepareRequest(i int) replica.PrepareRequest {
	q := replica.PrepareRequest{Prepare: h.Prepare(), From: h.from, Shards: make([][]byte, len(h.ops))}
	for n, s := range h.sealed {
		if s.Shards != nil {
			q.Shards[n] = s.Shards[max(h.c.Nodes[i].Rank(h.NS), 0)]
		}
	}
	return q
}

// TryPrepareAt prepares the transaction at node i, and keeps its acknowledgement.
func (h *ManualTxn) TryPrepareAt(i int) error {
	ack, err := h.c.Nodes[i].Holder.Prepare(context.Background(), h.PrepareRequest(i))
	if err == nil {
		h.acks[h.c.Nodes[i].Rank(h.NS)] = ack
	}
	return err
}

// PrepareAt is TryPrepareAt for several nodes, which must all accept.
func (h *ManualTxn) PrepareAt(nodes ...int) *ManualTxn {
	h.c.T.Helper()
	for _, i := range nodes {
		if err := h.TryPrepareAt(i); err != nil {
			h.c.T.Fatalf("stage at %s: %v", h.c.Nodes[i].ID, err)
		}
	}
	return h
}

// PrepareGroupAt prepares transactions as one group at several nodes, which must all accept each of them.
func (c *Cluster) PrepareGroupAt(group []*ManualTxn, nodes ...int) {
	c.T.Helper()
	for _, i := range nodes {
		requests := lists.Map(group, func(h *ManualTxn) replica.PrepareRequest { return h.PrepareRequest(i) })
		acks, err := c.Nodes[i].Holder.PrepareGroup(context.Background(), requests)
		c.Must(err)
		if slices.Contains(acks, nil) {
			c.T.Fatalf("%s has left out a transaction of the group", c.Nodes[i].ID)
		}
		for j, h := range group {
			h.acks[c.Nodes[i].Rank(h.NS)] = acks[j]
		}
	}
}

// CommitGroup appends one record for transactions of one partition that were prepared as a group, and returns its
// offset.
func (c *Cluster) CommitGroup(group []*ManualTxn) int64 {
	c.T.Helper()
	commits := lists.Map(group, func(h *ManualTxn) *metapb.Commit { return h.CommitRecord().GetCommit() })
	record, taken := meta.CommitRecord(commits)
	if taken < len(group) {
		c.T.Fatalf("only %d of %d transactions can share a record", taken, len(group))
	}
	return c.Append(group[0].Tx.Partition, record)
}

// Ack signs an acknowledgement for node i with the keys of s, without storing anything.
func (h *ManualTxn) Ack(i int, s proof.Store) {
	h.acks[h.c.Nodes[i].Rank(h.NS)] = meta.Acknowledge(h.c.conf.ClusterID, s, h.Prepare().Digest)[0]
}

// CommitRecord returns a COMMIT with every acknowledgement so far.
func (h *ManualTxn) CommitRecord() *metapb.Record {
	m := &metapb.Commit{Prepare: h.Prepare().Bytes, Preimage: h.Preimage}
	for rank := range h.c.opt.Quorum.N {
		if ack := h.acks[rank]; ack != nil {
			ack.Holder = uint32(rank)
			m.Acks = append(m.Acks, ack)
		}
	}
	return &metapb.Record{Version: 1, Body: &metapb.Record_Commit{Commit: m}}
}

// Commit appends COMMIT and returns its offset.
func (h *ManualTxn) Commit() int64 {
	h.c.T.Helper()
	return h.c.Append(h.Tx.Partition, h.CommitRecord())
}

// Abort aborts the transaction at node i.
func (h *ManualTxn) Abort(i int) error {
	return h.c.Nodes[i].Holder.Abort(context.Background(), h.from, h.Tx)
}

// PrepareAndCommit prepares the transaction at all running holders, appends its COMMIT, and returns that offset.
func (h *ManualTxn) PrepareAndCommit() int64 {
	h.c.T.Helper()
	for i, n := range h.c.Nodes {
		if n.Rep != nil && n.Rank(h.NS) >= 0 {
			h.PrepareAt(i)
		}
	}
	return h.Commit()
}

// Status returns what node i knows of the transaction.
func (h *ManualTxn) Status(i int) (s meta.TxStatus) {
	h.c.Nodes[i].View(func(tx store.Txn) (err error) {
		s, err = meta.LookupTx(tx, h.Tx)
		return err
	})
	return s
}

// Fetch returns what node i would answer a reader of an operation's key, with its shard of that operation.
func (h *ManualTxn) Fetch(i, op int) (replica.FetchResponse, error) {
	q := replica.FetchRequest{Path: Path(h.NS.String(), h.ops[op].Key), Set: h.Set(op)}
	h.c.Nodes[i].View(func(tx store.Txn) error {
		versions, err := meta.History(tx, h.Tx.Partition, q.Path, nil)
		for _, v := range versions {
			if v.ShareSet == q.Set {
				q.Version = v.Number
			}
		}
		return err
	})
	return h.c.Nodes[i].Holder.FetchOwn(context.Background(), q, audit.Caller{})
}
