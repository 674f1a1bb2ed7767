package sim

import (
	"context"
	"crypto/ed25519"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/disk"
)

// enemy has one node as it runs, with its keys and no token. He writes into the log what these allow,
// and changes what the node tells others (see between).
type enemy struct {
	run    *run
	id     dsv.NodeID
	active atomic.Bool
	relays sync.WaitGroup

	mu    sync.Mutex // also of the relays
	asked [][]byte   // the requests on all his connections

	member ed25519.PrivateKey
	logKey dsv.Secret
	read   []commitlog.Record // of the log
	hears  func([]byte)       // if set, it sees what other nodes tell him
}

func (e *enemy) is(s *slot) bool { return e != nil && s.id == e.id }

func (e *enemy) begin() {
	r := e.run
	seed, err := identity.ReadKeyFile(r.lay.MemberKey(e.id))
	r.must(err)
	e.member = ed25519.NewKeyFromSeed(seed.Reveal())
	e.logKey, err = identity.ReadKeyFile(r.lay.LogKey())
	r.must(err)
	r.net.DelayBoth("enemy", brokerHost, time.Millisecond) // else time stands still while a client asks again and again
	e.active.Store(true)
	r.say("%s is hostile", e.id)
	if r.seed%8 == 6 {
		e.gossip()
	}
	r.wg.Go(func() {
		rnd := r.random(2)
		for i := 0; e.active.Load() && r.ctx.Err() == nil; i++ {
			time.Sleep(time.Duration(rnd.IntN(400)) * time.Millisecond)
			rep := r.replicaOf(e.id)
			if rep == nil {
				continue
			}
			if i%25 == 0 {
				e.readLog(rep)
			}
			if p, body := e.record(rnd, rep); body != nil && e.active.Load() && rep.Log.Append(p, body, nil) == nil {
				r.done.add("(hostile record)")
			}
		}
	})
}

// end makes the node honest. Shards that could not be made while it lied are tried again after a day,
// or at a start: so nodes that lack some are restarted, as dsvctl status advises.
func (e *enemy) end() {
	r := e.run
	e.active.Store(false)
	r.say("%s is honest again", e.id)
	r.pass(10 * time.Second)
	for _, s := range r.nodes {
		if rep := s.replica(); rep != nil && rep.Inspector.Stats().Missing > 0 {
			r.must(s.take().Close())
			r.boot(s, false)
			r.done.add("(restart for shards that a liar has withheld)")
		}
	}
}

func (r *run) replicaOf(id dsv.NodeID) *replica.Replica {
	for _, s := range *r.all.Load() {
		if s.id == id {
			return s.replica()
		}
	}
	return nil
}

func (e *enemy) readLog(rep *replica.Replica) {
	ctx, cancel := context.WithTimeout(e.run.ctx, time.Second)
	defer cancel()
	l, err := commitlog.Open(ctx, commitlog.Config{Brokers: e.run.topo.Log.Brokers, Dial: e.run.net.DialFrom("enemy"), Cluster: "sim", ClusterID: rep.Member.ClusterID,
		Generation: rep.Log.Generation(), Partitions: rep.Partitions.Count(), Key: e.logKey, Incarnation: dsv.NewIncarnation()})
	if err == nil {
		all, _ := disk.ReadLog(ctx, l)
		e.read = append(e.read, all...)
		_ = l.Close()
	}
}

// record draws an old record or a new one, and may change a field of it.
func (e *enemy) record(rnd *rand.Rand, rep *replica.Replica) (p dsv.Partition, body []byte) {
	ns := pathOf(pick(rnd, namespaces), "A").NS
	p, rec := rep.Partitions.PartitionOf(ns), new(metapb.Record)
	if len(e.read) > 0 && rnd.IntN(2) == 0 {
		old := pick(rnd, e.read[pick(rnd, []int{0, max(0, len(e.read)-30)}):])
		if p = old.Partition; proto.Unmarshal(old.Body, rec) != nil {
			return p, nil
		}
	} else if rep.Database.View(func(tx store.Txn) error { return e.forge(rnd, rep, tx, ns, rec) }) != nil || rec.Body == nil {
		return p, nil
	}
	if rec.GetSetting() != nil {
		p = commitlog.Control
	}
	if rnd.IntN(10) == 0 {
		p = pick(rnd, rep.Log.Partitions())
	}
	if rnd.IntN(3) == 0 {
		mangle(rnd, rec.ProtoReflect())
	}
	body, _ = meta.Encode(rec)
	return p, body
}

// forge makes a record that fits the state of a partition, and signs it with the node's keys.
func (e *enemy) forge(rnd *rand.Rand, rep *replica.Replica, tx store.Txn, ns dsv.Namespace, rec *metapb.Record) error {
	p, cluster, conf := rep.Partitions.PartitionOf(ns), rep.Member.ClusterID, rep.Partitions.Config()
	row, err := meta.ReadCheckpoint(tx, p)
	if err != nil || len(conf.Members) == 0 {
		return err
	}
	mark, who := int64(-1), pick(rnd, []dsv.NodeID{e.id, pick(rnd, conf.Members)})
	if row != nil {
		mark = row.GetMark()
	}
	switch kind := rnd.IntN(40); {
	case kind < 2:
		rec.Body = &metapb.Record_Mark{Mark: meta.NewMark(cluster, p, who, mark, e.member)}
	case kind < 10:
		rec.Body = &metapb.Record_Confirm{Confirm: meta.NewConfirm(cluster, p, who, mark, noise(rnd, 32), e.member)}
	case kind < 14:
		rec.Body = &metapb.Record_Chunk{Chunk: &metapb.Chunk{Rows: []*metapb.Row{{Key: append(meta.Prefix(p), noise(rnd, 3)...), Value: noise(rnd, 9)}}}}
	case kind < 16:
		stores, err := meta.Stores(tx, p)
		s := proof.NewStore(noise(rnd, proof.SeedSize))
		if err == nil {
			rec.Body = &metapb.Record_Join{Join: meta.NewJoin(cluster, p, who, stores[who].Number+1, s, e.member)}
		}
	case kind < 19:
		next := conf
		next.Closed = true
		pb, err := next.Sign(e.member, conf)
		rec.Body = &metapb.Record_Config{Config: pb}
		return err
	case kind < 22: // it revokes the clients' token
		token, err := auth.ParseToken(e.run.token.Reveal())
		s := auth.Revocation(token.ID)
		auth.SignAs(auth.Operator, e.member, cluster, s)
		rec.Body = &metapb.Record_Setting{Setting: s}
		return err
	case kind < 25:
		rec.Body = &metapb.Record_Barrier{Barrier: &metapb.Barrier{Nonce: rnd.Uint64N(3)}}
	default:
		return e.destroy(rnd, rep, tx, ns, rec)
	}
	return nil
}

// destroy makes a COMMIT that destroys a secret. The node's stores, also its earlier ones, sign for all holders.
func (e *enemy) destroy(rnd *rand.Rand, rep *replica.Replica, tx store.Txn, ns dsv.Namespace, rec *metapb.Record) error {
	seeds, err := tx.Get([]byte("ri")) // storeSeedKey of package replica
	if err != nil || len(seeds) == 0 {
		return err
	}
	p, c := rep.Partitions.PartitionOf(ns), &metapb.Commit{Preimage: noise(rnd, 32)}
	c.Prepare, err = proto.Marshal(&metapb.Prepare{Txid: dsv.TxIDOf(p, rep.Partitions.EstimateE(p), e.id, c.Preimage).Bytes(), Gateway: string(e.id), Namespace: ns.String(),
		Ops: []*metapb.Op{{Key: pick(rnd, keys), Kind: metapb.OpKind_DESTROY, All: true}}, Caller: "token:0123456789abcdef", Epoch: rep.Partitions.ConfigOf(rep.Partitions.PartitionOf(ns)).Epoch})
	if err != nil {
		return err
	}
	claim := rnd.IntN(2) == 0
	for rank, holder := range rep.Partitions.Config().HoldersOf(ns) {
		s := proof.NewStore(seeds[rnd.IntN(len(seeds)/proof.SeedSize)*proof.SeedSize:][:proof.SeedSize])
		ack := meta.Acknowledge(rep.Member.ClusterID, s, meta.DecodePrepare(c.Prepare).Digest)[0]
		if id := rep.Partitions.StoreOf(p, holder).ID; claim {
			ack.StoreId = id[:]
		}
		ack.Holder, c.Acks = uint32(rank), append(c.Acks, ack)
	}
	rec.Body = &metapb.Record_Commit{Commit: c}
	return nil
}
