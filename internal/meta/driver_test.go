package meta

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// spaces are three namespaces of partition 1 of 3, one a prefix of another.
var spaces = []string{"a", "a/b", "z9"}

func TestSpacesLieInOnePartition(t *testing.T) {
	for _, s := range spaces {
		if PartitionOf(ns(s), 3) != PartitionOf(ns(spaces[0]), 3) {
			t.Errorf("%s lies in %d", s, PartitionOf(ns(s), 3))
		}
	}
}

// driver draws records that are mostly sensible and often collide: few keys,
// few callers, few idempotency keys, steps of time around every limit.
type driver struct {
	*rand.Rand
	w    *twin // knows what is worth naming
	cfg  Config
	old  []*metapb.Commit
	gone []dsv.ShareSet
	now  int64
	seq  uint64
	log  []Input
	last *metapb.Prepare // under an idempotency key
}

func pick[T any](d *driver, from ...T) T { return from[d.IntN(len(from))] }

// odds is true once in n.
func (d *driver) odds(n int) bool { return d.IntN(n) == 0 }

// generate makes a log.
func generate(seed uint64) []Input {
	d := &driver{Rand: rand.New(rand.NewPCG(seed, 0)), cfg: fiveOfThree, now: start}
	d.cfg.Partitions = 3
	first(&d.cfg)
	d.w = newTwin(PartitionOf(ns("a"), 3))
	joins := !d.odds(10)
	for range 30 + d.IntN(170) {
		if d.w.cfg != nil && joins {
			d.joinAll()
			joins = false
		}
		d.add(d.next(int64(len(d.log))))
		if d.w.cfg != nil && d.odds(2500) {
			for range 24*3600/5 + 5 { // a day passes
				d.now += 5 * second
				d.add(Input{Partition: d.w.p, Offset: int64(len(d.log)), AppendTime: d.now, Record: record(&metapb.Barrier{})})
			}
		}
	}
	return d.log
}

func (d *driver) add(in Input) {
	d.log = append(d.log, in)
	if _, x := d.w.apply(in); x != nil {
		for _, g := range x.gone {
			d.gone = append(d.gone, g...)
		}
	}
}

func (d *driver) next(off int64) Input {
	d.now += pick(d, int64(0), 0, 1, 700, 5000, 5000, 5000, 30000, 30000, 30000, second, -second, -300)
	if d.odds(30) {
		d.now += pick(d, int64(4*second), 11*second, 11*second, minute, 5*minute)
	}
	in := Input{Partition: d.w.p, Offset: off, AppendTime: d.now}
	if off == 0 && !d.odds(10) {
		in.Record = record(first(&d.cfg))
		return in
	}
	switch pick(d, "tx", "tx", "tx", "tx", "tx", "tx", "other", "rare") {
	case "tx":
		in.Record = record(d.commit())
	case "rare":
		if d.odds(2) {
			in.Record = record(d.join())
		}
	default:
		in.Record = record(pick[any](d, nil, &metapb.Barrier{}, &metapb.Setting{Type: "x"},
			first(&d.cfg), &metapb.Config{Document: []byte("x")}))
	}
	return in
}

// commit is the COMMIT of a new transaction, and now and then one that was there.
func (d *driver) commit() *metapb.Commit {
	if len(d.old) > 0 && d.odds(12) {
		return proto.CloneOf(pick(d, d.old[max(0, len(d.old)-5):]...))
	}
	c := &metapb.Commit{Preimage: binary.BigEndian.AppendUint64(make([]byte, 24), d.seq)}
	p := d.prepare(c.Preimage)
	b, err := deterministic.Marshal(p)
	if err != nil {
		panic(err)
	}
	c.Prepare = b
	if d.odds(40) {
		c.Preimage[0]++
	}
	if n, err := dsv.ParseNamespace(p.GetNamespace()); err == nil {
		c.Acks = d.acks(n)
	}
	c = signed(d.cfg.ClusterID, c)
	d.old = append(d.old, c)
	return c
}

func (d *driver) prepare(preimage []byte) *metapb.Prepare {
	d.seq++
	id := dsv.TxIDOf(d.w.p, d.w.e+pick(d, int64(0), 0, 0, -9*second, 9*second), "n1", preimage)
	space := pick(d, spaces[0], spaces[0], spaces[0], spaces[0], spaces[0], spaces[1], spaces[2])
	p := &metapb.Prepare{
		Gateway: "n1", Namespace: space,
		RequestedAtUs: int64(d.seq), Caller: pick(d, "alice", "bob"),
		IdempotencyKey: pick(d, "", "", "", "k1", "k2"), Epoch: 1,
	}
	keys := []string{"A", "B", "A.B"}
	i := d.IntN(3)
	for range pick(d, 1, 1, 1, 2, 3) {
		p.Ops = append(p.Ops, d.op(space, keys[i%3]))
		i++
	}
	if d.odds(6) {
		p.Checks = []*metapb.Check{{Key: pick(d, keys...), Version: uint64(d.IntN(3))}}
	}
	if d.last != nil && d.odds(12) { // a caller repeats a request
		p = proto.CloneOf(d.last)
	}
	if p.GetIdempotencyKey() != "" {
		d.last = proto.CloneOf(p)
	}
	if d.odds(8) {
		d.spoil(p, &id)
	}
	p.Txid = id.Bytes()
	return p
}

func (d *driver) spoil(p *metapb.Prepare, id *dsv.TxID) {
	switch d.IntN(6) {
	case 0:
		id.T0 -= 30 * second
	case 1:
		id.Partition++
	case 2:
		p.Ops[0].Key = p.Ops[len(p.Ops)-1].GetKey()
	case 3:
		p.Ops[0].Digests = append(p.Ops[0].Digests, make([]byte, 32))
	case 4:
		p.Namespace = pick(d, "", "a//b", "other")
	case 5:
		id.Nonce[3]++
	}
}

func (d *driver) op(space, key string) *metapb.Op {
	at, _ := dsv.ParsePath(space, key)
	s := d.w.secrets[at]
	o := &metapb.Op{Key: key, Kind: pick(d, create, update, put, del, undelete, destroy, keep)}
	if likely := !d.odds(5); likely && s.live() > 0 {
		o.Kind = pick(d, update, update, update, put, del, destroy, keep)
	} else if likely {
		o.Kind = pick(d, create, put, undelete, undelete, destroy)
	}
	n := uint64(0)
	if s != nil {
		n = uint64(len(s.versions))
	}
	if d.odds(4) {
		v := pick(d, s.live(), s.live(), s.live(), s.live(), 0, n, n+1)
		o.IfVersion = &v
	}
	if HasShards(o.Kind) {
		o.PaddedSize = uint32(d.seq)
		for i := range d.cfg.Q.N {
			sum := make([]byte, 32)
			binary.BigEndian.PutUint64(sum, d.seq)
			sum[30], sum[31] = key[len(key)-1], byte(i)
			o.Digests = append(o.Digests, sum)
		}
	}
	switch o.Kind {
	case keep:
		o.RequestedKind, o.KeptVersion = pick(d, update, put), d.Uint64N(n+2)
	case destroy:
		if o.All = d.odds(3); !o.All {
			o.Versions = slices.Compact([]uint64{max(n, 1), max(n, 1) + pick(d, uint64(0), 0, 0, 1)})
			if n > 1 && d.odds(2) {
				o.Versions = []uint64{d.Uint64N(n + 1)}
			}
		}
	}
	return o
}

func (d *driver) acks(n dsv.Namespace) (out []*metapb.Ack) {
	holders := d.cfg.HoldersOf(n)
	for _, r := range pick(d, []int{0, 1, 2, 3}, []int{0, 1, 2, 3, 4}, []int{1, 2, 3, 4}, []int{0, 2, 3, 4}, []int{0, 1, 3, 4}, []int{0, 1, 2, 2}, []int{0, 0, 1, 2, 3, 9}) {
		a := &metapb.Ack{Holder: uint32(r), StoreId: make([]byte, 32)}
		if ids := d.w.stores[holders[r%len(holders)]]; len(ids) > 0 {
			id := ids[len(ids)-1]
			if d.odds(40) {
				id = ids[0]
			}
			a.StoreId = id[:]
		}
		out = append(out, a)
	}
	return out
}

func (d *driver) join() *metapb.Join {
	d.seq++
	node := pick(d, d.cfg.Members...)
	if d.odds(10) {
		node = "n9"
	}
	j := NewJoin(d.cfg.ClusterID, d.w.p, node, uint64(len(d.w.stores[node])+pick(d, 0, 1, 1, 1, 2)), storeKeys(int(d.seq)), keyOf(string(node)))
	if d.odds(8) {
		j.Signature = nil
	}
	return j
}

// joinAll makes the first JOIN of every member, so that commits can succeed.
func (d *driver) joinAll() {
	for i, m := range d.cfg.Members {
		d.add(Input{Partition: d.w.p, Offset: int64(len(d.log)), AppendTime: d.now, Record: record(NewJoin(d.cfg.ClusterID, d.w.p, m, 1, storeKeys(i+1), keyOf(string(m))))})
	}
}
