package reference

import (
	"crypto/ed25519"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

// author writes a random log. Its records are made as nodes make them, and some are spoiled then.
// There are few names, so that they collide.
type author struct {
	syncs bool // most operations have a sync mark

	*rand.Rand
	m   *Machine // tells what makes sense now
	log []commitlog.Record
	now int64

	config meta.Config                   // the active one
	keys   map[string]ed25519.PrivateKey // by the public key
	stores map[string][]proof.Store      // of each node, the active one last
	again  *metapb.Prepare               // a request that its caller may repeat

	options bool // requests use what level 4 has brought
}

// Of three partitions, these namespaces lie in the same.
var namespaces = []string{"a", "a", "a", "a/b", "z9"}

func pick[T any](a *author, from ...T) T { return from[a.IntN(len(from))] }

// odds is true once in n.
func (a *author) odds(n int) bool { return a.IntN(n) == 0 }

// sometimes does one of these things, once in n.
func (a *author) sometimes(n int, things ...func()) {
	if a.odds(n) {
		pick(a, things...)()
	}
}

func (a *author) random() []byte { return sum(eight(a.Int64())) }

// newAuthor begins with CONFIG and a JOIN of each member.
func newAuthor(seed uint64) *author { return newAuthorAt(seed, format.Level(1+seed%3)) }

func newAuthorAt(seed uint64, level format.Level) *author {
	a := &author{Rand: rand.New(rand.NewPCG(seed, 0)), now: 1_700_000_000 * second, keys: map[string]ed25519.PrivateKey{}, stores: map[string][]proof.Store{}}
	ns, _ := dsv.ParseNamespace(namespaces[0])
	a.m = New(meta.PartitionOf(ns, 3), "")
	a.add(&metapb.Record{Body: &metapb.Record_Barrier{Barrier: new(metapb.Barrier)}})
	first := meta.Config{Cluster: "test", Partitions: 3, Level: level, Operators: [][]byte{a.newKey(), a.newKey()},
		Q: pick(a, dsv.Quorum{K: 2, N: 4, W: 3}, dsv.Quorum{K: 2, N: 4, W: 3}, dsv.Quorum{K: 3, N: 5, W: 4})}
	for i := range first.Q.N + 1 {
		first.Members, first.MemberKeys = append(first.Members, dsv.NodeID(fmt.Sprint("n", i))), append(first.MemberKeys, a.newKey())
	}
	for a.m.config == nil {
		a.propose(first, first.Operators[0])
	}
	for _, node := range first.Members {
		a.join(node)
	}
	return a
}

// write appends n more records or so.
func (a *author) write(n int) {
	for end := len(a.log) + n; len(a.log) < end; {
		a.now += pick[int64](a, 0, 0, 1, 1000, 1000, 30_000, second, -1000)
		if a.odds(25) {
			a.now += pick[int64](a, 5*second-1, 5*second+1, 11*second, day, -3*second, -600*second)
		}
		switch n := a.IntN(100); {
		case n < 72:
			a.commit(a.prepare())
		case n < 77:
			a.join(pick(a, a.config.Members...))
		case n < 84:
			a.reconfigure()
		case n < 94:
			a.checkpoint()
		case n < 97:
			a.addBytes(pick(a, a.log[max(0, len(a.log)-pick(a, 3, 1000)):]...).Body) // a copy
		default:
			a.add(pick(a, &metapb.Record{}, &metapb.Record{Body: &metapb.Record_Setting{Setting: new(metapb.Setting)}}))
		}
		if a.odds(5000) { // T stays there
			a.now = pick[int64](a, -1, 1<<58, math.MaxInt64/2)
			a.addBytes(nil)
			a.now = 1_700_000_000 * second
		}
	}
}

// wait lets time pass on E.
func (a *author) wait(us int64) {
	for end := a.m.head.EUs + us; a.m.head.EUs < end; {
		a.now += 5 * second
		a.addBytes(marshal(&metapb.Record{Version: 1, Body: &metapb.Record_Barrier{Barrier: new(metapb.Barrier)}}))
	}
}

var unknownField = []byte{0xf8, 0x07, 1}

func (a *author) add(r *metapb.Record) (counts bool) {
	r.Version = 1
	a.sometimes(20, func() { r.Version = pick[uint32](a, 0, 2, 2, 2, 3) })
	body := marshal(r)
	a.sometimes(40,
		func() { body[a.IntN(len(body))] ^= 1 << a.IntN(8) },
		func() { body = body[:a.IntN(len(body))] },
		func() { body = append(body, unknownField...) })
	return a.addBytes(body)
}

func (a *author) addBytes(body []byte) (counts bool) {
	r := commitlog.Record{Partition: a.m.partition, Offset: int64(len(a.log)), AppendTime: a.now, Body: body}
	a.log = append(a.log, r)
	return !a.m.Apply(r).Void
}

func (a *author) prepare() *metapb.Prepare {
	if a.again != nil && a.odds(10) {
		return proto.CloneOf(a.again)
	}
	p := &metapb.Prepare{Namespace: pick(a, namespaces...), RequestedAtUs: a.now, Caller: pick(a, "alice", "alice", strings.Repeat("b", 32), strings.Repeat("c", 33))}
	keys := []string{"A", "B", "A.B", "C"}
	for _, i := range a.Perm(len(keys))[:pick(a, 1, 1, 1, 2, 3)] {
		p.Ops = append(p.Ops, a.operation(p.Namespace, keys[i]))
	}
	for a.odds(8) {
		key := pick(a, keys...)
		s := a.m.secret(p.Namespace, key)
		check := &metapb.Check{Key: key, Version: s.live() + pick[uint64](a, 0, 0, 1)}
		if s.last() > 0 && a.odds(2) {
			check.ShareSet = pick(a, s.newest().ShareSet, s.newest().ShareSet, s.versions[0].ShareSet, []byte{})
		}
		p.Checks = append(p.Checks, check)
	}
	if a.options {
		a.addOptions(p)
	}
	if a.odds(4) {
		p.IdempotencyKey = fmt.Sprint(a.IntN(20))
		a.again = proto.CloneOf(p)
	}
	return p
}

func (a *author) operation(namespace, key string) *metapb.Op {
	s := a.m.secret(namespace, key)
	op := &metapb.Op{Key: key, Kind: pick(a, create, update, put, remove, undelete, destroy, keep)}
	if likely := !a.odds(5); likely && s.live() > 0 {
		op.Kind = pick(a, update, update, put, remove, remove, destroy, keep)
	} else if likely {
		op.Kind = pick(a, create, put, undelete, undelete, destroy)
	}
	if a.odds(4) {
		op.IfVersion = new(pick(a, s.current(0), s.current(0), s.live(), 0, s.last(), s.last()+1))
	}
	some := func() uint64 { return pick(a, s.last(), s.count(), a.Uint64N(s.count()+1), a.Uint64N(s.last()+2)) }
	switch {
	case writesValue(op.Kind):
		op.PaddedSize = a.Uint32N(1000)
		for range a.config.Q.N {
			op.Digests = append(op.Digests, a.random())
		}
	case op.Kind == keep:
		op.RequestedKind, op.KeptVersion = pick(a, update, put), some()
	case op.Kind == destroy && a.odds(3):
		op.All = true
	case op.Kind == destroy:
		op.Versions = slices.Compact(slices.Sorted(slices.Values([]uint64{some(), some()})))
	}
	if op.Kind == destroy && a.odds(2) || a.odds(100) {
		op.KnownVersion = new(some())
	}
	return op
}

// unacknowledged returns the COMMIT of a request, without acknowledgements.
func (a *author) unacknowledged(p *metapb.Prepare) *metapb.Commit {
	c := &metapb.Commit{Preimage: a.random()}
	e := a.m.head.EUs + min(max(a.now-a.m.head.LastAppendUs, 0), 5*second) // at this record
	id := dsv.TxIDOf(a.m.partition, e+pick[int64](a, 0, 0, 0, -second, 9*second, -life), "n1", c.Preimage)
	p.Gateway, p.Epoch = "n1", a.config.Epoch
	op := pick(a, p.Ops...)
	a.sometimes(7,
		func() { id.T0 = e - life - 1 },
		func() { id.Partition++ },
		func() { id.Nonce[pick(a, 0, 2, 15)]++ },
		func() { p.Epoch = pick(a, p.Epoch-1, p.Epoch+1) },
		func() { p.Gateway = pick(a, "", "n2") },
		func() { p.Namespace = pick(a, "", "a//b", "b", "c", "d") },
		func() {
			*pick(a, &p.Caller, &p.RequestId, &p.IdempotencyKey) = strings.Repeat("x", pick(a, 128, 129, 256, 257))
		},
		func() { p.Ops = pick(a, nil, append(p.Ops, op)) },
		func() { p.Checks = append(p.Checks, &metapb.Check{Key: ".A"}) },
		func() { op.Key = pick(a, "", "A B") },
		func() { op.Kind = metapb.OpKind(a.IntN(9)) },
		func() { op.Digests = pick(a, nil, append(op.Digests, a.random())) },
		func() { op.All = !op.All },
		func() { op.Versions = pick(a, []uint64{1, 1}, []uint64{2, 1}, []uint64{1}) },
		func() { op.RequestedKind, op.KeptVersion = pick(a, 0, create, put), a.Uint64N(2) },
		func() { op.ProtoReflect().SetUnknown(unknownField) })
	p.Txid = id.Bytes()
	c.Prepare = marshal(p)
	return c
}

// commit appends the COMMIT of a request.
func (a *author) commit(p *metapb.Prepare) {
	c := a.unacknowledged(p)
	q := a.config.Q
	for _, rank := range slices.Sorted(slices.Values(a.Perm(q.N)[:pick(a, q.W, q.W, q.W, q.N)])) {
		c.Acks = append(c.Acks, a.acknowledge(rank, c.Prepare))
	}
	ack := pick(a, c.Acks...)
	a.sometimes(12,
		func() { c.Acks = c.Acks[1:] },
		func() { c.Acks[0], c.Acks[1] = c.Acks[1], c.Acks[0] },
		func() { c.Acks[1] = c.Acks[0] },
		func() { c.Acks = append(c.Acks, &metapb.Ack{Holder: pick[uint32](a, 254, 255)}) },
		func() { ack.Signature[0]++ },
		func() { ack.Index++ })
	a.add(&metapb.Record{Body: &metapb.Record_Commit{Commit: c}})
}

// acknowledge signs for a rank: as a rule with the active store of its holder.
func (a *author) acknowledge(rank int, prepare []byte) *metapb.Ack {
	node := a.config.Holders[a.m.partition][rank]
	if learner := a.config.Learners(a.m.partition)[rank]; learner != "" && a.odds(10) {
		node = learner
	}
	stores := a.stores[string(node)]
	if len(stores) == 0 {
		return &metapb.Ack{Holder: uint32(rank), Signature: make([]byte, 64)}
	}
	s := stores[len(stores)-1]
	if a.odds(50) {
		s = pick(a, stores...)
	}
	leaves := make([][32]byte, pick(a, 1, 1, 2, 7))
	i := a.IntN(len(leaves))
	leaves[i] = [32]byte(sum(prepare))
	ack := meta.Acknowledge(a.config.ClusterID, s, leaves...)[i]
	ack.Holder = uint32(rank)
	return ack
}

// level returns the level that is active in the reference machine.
func (a *author) level() format.Level { return format.Level(a.m.config.GetLevel()) }
