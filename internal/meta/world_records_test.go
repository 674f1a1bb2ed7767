package meta

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

// signed has the stores that the acknowledgements of a COMMIT name sign them, as far as these
// tests know their keys.
func signed(cluster string, c *metapb.Commit) *metapb.Commit {
	c = proto.CloneOf(c)
	for i, a := range c.Acks {
		if len(a.GetStoreId()) != len(dsv.StoreID{}) {
			continue
		}
		if s, ok := keysOf.Load(dsv.StoreID(a.StoreId)); ok {
			c.Acks[i] = Acknowledge(cluster, s.(proof.Store), sha256.Sum256(c.Prepare))[0]
			c.Acks[i].Holder = a.Holder
		}
	}
	return c
}

// first gives c its keys and returns its record, signed as the first CONFIG.
func first(c *Config) *metapb.Config {
	c.Cluster, c.MemberKeys, c.Holders, c.Operators = "test", nil, nil, [][]byte{publicOf("operator-1"), publicOf("operator-2")}
	for _, m := range c.Members {
		c.MemberKeys = append(c.MemberKeys, publicOf(string(m)))
	}
	pb, err := c.Sign(keyOf("operator-1"), Config{})
	if err != nil {
		panic(err)
	}
	return pb
}

// record wraps a body.
func record(body any) *metapb.Record {
	r := &metapb.Record{Version: 1}
	switch b := body.(type) {
	case *metapb.Record:
		return b
	case *metapb.Commit:
		r.Body = &metapb.Record_Commit{Commit: b}
	case *metapb.Join:
		r.Body = &metapb.Record_Join{Join: b}
	case *metapb.Barrier:
		r.Body = &metapb.Record_Barrier{Barrier: b}
	case *metapb.Config:
		r.Body = &metapb.Record_Config{Config: b}
	case *metapb.Setting:
		r.Body = &metapb.Record_Setting{Setting: b}
	case *metapb.Mark:
		r.Body = &metapb.Record_Mark{Mark: b}
	case *metapb.Confirm:
		r.Body = &metapb.Record_Confirm{Confirm: b}
	case *metapb.Chunk:
		r.Body = &metapb.Record_Chunk{Chunk: b}
	case nil:
		return nil
	default:
		panic(fmt.Sprintf("no record: %T", body))
	}
	return r
}

const testNS = "team/app"

func ns(s string) dsv.Namespace {
	n, err := dsv.ParseNamespace(s)
	if err != nil {
		panic(err)
	}
	return n
}

func path(key string) dsv.Path {
	p, err := dsv.ParsePath(testNS, key)
	if err != nil {
		panic(err)
	}
	return p
}

// op is an operation; value kinds get five digests that no other one has.
func (w *world) op(kind metapb.OpKind, key string, change ...func(*metapb.Op)) *metapb.Op {
	o := &metapb.Op{Key: key, Kind: kind}
	if HasShards(kind) {
		o.PaddedSize = 64
		for i := range w.cfg.Q.N {
			w.seq++
			d := make([]byte, 32)
			binary.BigEndian.PutUint64(d, w.seq)
			d[31] = byte(i)
			o.Digests = append(o.Digests, d)
		}
	}
	for _, c := range change {
		c(o)
	}
	return o
}

func ifv(n uint64) func(*metapb.Op) { return func(o *metapb.Op) { o.IfVersion = &n } }

func all(o *metapb.Op) { o.All = true }

func named(ns ...uint64) func(*metapb.Op) { return func(o *metapb.Op) { o.Versions = ns } }

func keeping(n uint64) func(*metapb.Op) {
	return func(o *metapb.Op) { o.RequestedKind, o.KeptVersion = update, n }
}

func idem(key string) func(*metapb.Prepare) {
	return func(p *metapb.Prepare) { p.IdempotencyKey = key }
}

// prepare makes a valid PREPARE, which commitOf then takes as it is at that time.
func (w *world) prepare(id dsv.TxID, ops []*metapb.Op, change ...func(*metapb.Prepare)) *metapb.Prepare {
	p := &metapb.Prepare{
		Txid: id.Bytes(), Gateway: "n1", Namespace: testNS, Ops: ops,
		RequestedAtUs: w.now - 5, Caller: "alice", RequestId: "r", Epoch: w.cfg.Epoch,
	}
	for _, c := range change {
		c(p)
	}
	w.txs[id].prepare = p
	return p
}

// acks are acknowledgements of the holders of these ranks under the ids that
// newWorld gave them.
func (w *world) acks(ranks ...int) []*metapb.Ack { return w.acksIn(testNS, ranks...) }

func (w *world) acksIn(space string, ranks ...int) (out []*metapb.Ack) {
	holders := w.cfg.HoldersOf(ns(space))
	for _, r := range ranks {
		i := slices.Index(w.cfg.Members, holders[r])
		id := storeID(byte(i + 1))
		out = append(out, &metapb.Ack{Holder: uint32(r), StoreId: id[:]})
	}
	return out
}

func (w *world) commitOf(id dsv.TxID) *metapb.Commit {
	x := w.txs[id]
	space := x.prepare.GetNamespace()
	if _, err := dsv.ParseNamespace(space); err != nil {
		space = testNS
	}
	c := &metapb.Commit{Prepare: must(deterministic.Marshal(x.prepare))(w.t), Preimage: x.preimage, Acks: w.acksIn(space, 0, 1, 2, 3)}
	if !w.quick {
		return signed(w.cfg.ClusterID, c)
	}
	for _, a := range c.Acks {
		a.Size, a.Signature = 1, make([]byte, ed25519.SignatureSize)
	}
	return c
}

// join brings a numbered store into force.
func (w *world) join(node dsv.NodeID, number uint64, n int) *metapb.Join {
	return NewJoin(w.cfg.ClusterID, w.p, node, number, storeKeys(n), keyOf(string(node)))
}
