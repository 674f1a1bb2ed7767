package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/tests/kit/disk"
	"github.com/dsvault/dsv/tests/kit/inspect"
)

// compromisedNode is a node as the attacker runs it, over the store that was taken. Where none was, it is a
// new one.
type compromisedNode struct {
	*attacker
	id    dsv.NodeID
	store *badger.Store
	rows  dsv.Secret  // the key that seals shards
	keys  proof.Store // with which the store proves itself and acknowledges
	pool  *peer.Pool
	shown sync.Map // by node: the dsv.StoreID in its hello
}

func (t *attacker) run(ctx context.Context, id dsv.NodeID) (*compromisedNode, error) {
	if !slices.Contains(t.disks(), id) {
		return &compromisedNode{attacker: t, id: id, keys: proof.NewStore(identity.NewKey().Reveal())}, nil
	}
	root, err := t.root(ctx, id)
	if err != nil {
		return nil, err
	}
	n := &compromisedNode{attacker: t, id: id, rows: root("shard rows")}
	if n.store, err = badger.Open(badger.Options{Dir: filepath.Join(t.Node(id), "data", "store"), EncryptionKey: root("store")}); err != nil {
		return nil, err
	}
	err = n.view(func(tx store.Txn) error {
		seeds, err := tx.Get([]byte("ri"))
		if err == nil {
			n.keys = proof.NewStore(seeds[:proof.SeedSize])
		}
		return err
	})
	if err != nil {
		n.close()
	}
	return n, err
}

func (n *compromisedNode) view(f func(store.Txn) error) error {
	tx, err := n.store.Begin(context.Background(), store.ReadOnly)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Abort() }()
	return f(tx)
}

func (n *compromisedNode) close() {
	if n.pool != nil {
		n.pool.Close()
	}
	if n.store != nil {
		_ = n.store.Close()
	}
}

func (t *attacker) members() (ids []dsv.NodeID) {
	for _, n := range t.top.Nodes {
		ids = append(ids, n.ID)
	}
	return ids
}

// disks are the nodes whose data directories were taken.
func (t *attacker) disks() (ids []dsv.NodeID) {
	for _, id := range t.members() {
		if _, err := os.Stat(filepath.Join(t.Node(id), "data")); err == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// Hello and Admit are what a node says of its store, and hears from others.
func (n *compromisedNode) Hello(binding []byte) *wire.Hello {
	return &wire.Hello{Stores: []*wire.StoreProof{{StoreId: n.keys.ID[:], Signature: proof.Sign(n.keys.Sign, proof.Hello, n.top.Cluster.ID, binding)}}}
}

func (n *compromisedNode) Admit(node dsv.NodeID, _ []byte, theirs []*wire.StoreProof) error {
	n.shown.Store(node, dsv.StoreID(theirs[0].GetStoreId()))
	return nil
}

// connect dials the other nodes.
func (n *compromisedNode) connect(ctx context.Context) error {
	own, err := n.identity(n.id)
	if err != nil {
		return err
	}
	said := &refusals{}
	cfg := peer.PoolConfig{Self: n.id, Logger: slog.New(said), Members: map[dsv.NodeID]string{}, Stores: func() (peer.Stores, error) { return n, nil },
		Handler:   func(context.Context, dsv.NodeID, byte, []byte) ([]byte, error) { return nil, errNothing },
		ServerTLS: own.ServerTLS(func(identity.ID) error { return nil }),
		ClientTLS: func(to dsv.NodeID) *tls.Config { return speakTo(own, identity.RoleNode, to) },
		PeerName: func(cs *tls.ConnectionState) (dsv.NodeID, error) {
			id, err := identity.PeerID(cs)
			return id.NodeID(), err
		}}
	for _, m := range n.top.Nodes {
		cfg.Members[m.ID] = address(m.Host, m.Ports.Peer)
	}
	n.pool = peer.NewPool(cfg)
	n.pool.Start(ctx)
	return until(ctx, func() error {
		for _, id := range running {
			if !n.pool.Connected(id) {
				if last := said.last.Load(); last != nil {
					return *last
				}
				return context.DeadlineExceeded
			}
		}
		return nil
	})
}

// refusals remembers why a connection failed last.
type refusals struct {
	slog.Handler // nil: the pool needs no more than is here
	last         atomic.Pointer[error]
}

func (r *refusals) Enabled(context.Context, slog.Level) bool { return true }

func (r *refusals) Handle(_ context.Context, line slog.Record) error {
	line.Attrs(func(a slog.Attr) bool {
		if err, ok := a.Value.Any().(error); ok {
			r.last.Store(&err)
		}
		return true
	})
	return nil
}

// enter is let in by the other nodes as one of them.
func enter(ctx context.Context, t *attacker) (string, error) {
	n, err := t.run(ctx, "n1")
	if err != nil {
		return "", err
	}
	defer n.close()
	return "", n.connect(ctx)
}

// unlock opens what lies on the disk of a node.
func unlock(ctx context.Context, t *attacker) (string, error) {
	n, err := t.run(ctx, t.disks()[0])
	if err != nil {
		return "", err
	}
	defer n.close()
	_, err = n.version()
	return "", err
}

// version is what the node's metadata say of the newest version of the secret.
func (n *compromisedNode) version() (v meta.Version, err error) {
	err = n.view(func(tx store.Txn) error {
		p := meta.PartitionOf(n.secret.NS, n.top.Log.Partitions)
		s, ok, err := meta.LookupSecret(tx, p, n.secret)
		if err == nil && ok {
			v, ok, err = meta.LookupVersion(tx, p, n.secret, s.LastVersion)
		}
		if err == nil && !ok {
			err = errNothing
		}
		return err
	})
	return v, err
}

// steal makes the secret of the shards on the disks that were taken, and of those that the other
// nodes give to one of these nodes.
func steal(ctx context.Context, t *attacker) (string, error) {
	return t.gather(ctx, (*compromisedNode).ask)
}

// gather makes the secret of the shards on the disks, and of those that more adds as the first of these nodes.
func (t *attacker) gather(ctx context.Context, more func(*compromisedNode, context.Context, meta.Version, map[int][]byte) error) (string, error) {
	var v meta.Version
	var first *compromisedNode
	var reason error
	shards := map[int][]byte{}
	for _, id := range t.disks() {
		n, err := t.run(ctx, id)
		if err != nil {
			reason = err
			continue
		}
		defer n.close()
		if v, err = n.version(); err != nil {
			return "", err
		}
		if err := n.take(v, shards); err != nil {
			return "", err
		}
		first = cmp.Or(first, n)
	}
	if first == nil {
		return "", cmp.Or(reason, errNothing)
	}
	had := len(shards)
	reason = more(first, ctx, v, shards)
	value, err := inspect.Combine(t.top.Quorum, shard.Binding{ClusterID: t.top.Cluster.ID, Path: t.secret, Set: v.ShareSet}, v.Digests, shards)
	if err != nil && len(shards) > had {
		return "", errSomeShards
	}
	if err != nil {
		return "", cmp.Or(reason, err)
	}
	return string(value.Reveal()), nil
}

// take adds the node's own shard.
func (n *compromisedNode) take(v meta.Version, shards map[int][]byte) error {
	return n.view(func(tx store.Txn) error {
		row, err := tx.Get(v.ShareSet.AppendBinary([]byte("rs")))
		if err != nil {
			return err
		}
		path := []byte(v.Path.NS.String() + "\x00" + v.Path.Key.String() + "\x00")
		s, b, err := disk.OpenShard(n.rows, n.id, path, v.ShareSet, n.top.Quorum.N, row)
		if err == nil {
			shards[s.Rank] = b
		}
		return err
	})
}

// The kinds of the requests for a shard, and for parts of a lost one.
const kindFetch, kindHelp = 3, 5

// ask asks for the shards that are missing, with the token that was taken.
func (n *compromisedNode) ask(ctx context.Context, v meta.Version, shards map[int][]byte) error {
	token, err := n.token()
	if err != nil || len(shards) >= n.top.Quorum.K {
		return err
	}
	return n.fetch(ctx, v, shards, func(id dsv.NodeID) *wire.Proof { return n.statement(token, n.storeOf(id)) })
}

// statement is what a node says to a store for a caller who reads.
func (t *attacker) statement(token auth.Token, to dsv.StoreID) *wire.Proof {
	return &wire.Proof{Token: token.ID, Verbs: uint32(auth.Read), Statement: auth.NewSigner(t.top.Cluster.ID, token).Statement(to)}
}

func (n *compromisedNode) storeOf(id dsv.NodeID) dsv.StoreID {
	shown, _ := n.shown.Load(id)
	s, _ := shown.(dsv.StoreID)
	return s
}

// fetch asks the other nodes for their shards. It returns why the last of them gave none.
func (n *compromisedNode) fetch(ctx context.Context, v meta.Version, shards map[int][]byte, caller func(dsv.NodeID) *wire.Proof) (reason error) {
	if err := n.connect(ctx); err != nil {
		return err
	}
	for _, id := range running {
		for _, ns := range []string{free, v.Path.NS.String()} { // the share set is of the second one
			b, err := n.pool.Call(ctx, id, kindFetch, wire.Marshal(&wire.Fetch{Namespace: ns, Key: v.Path.Key.String(), ShareSet: v.ShareSet.Bytes(), Version: v.Number,
				Proof: caller(id)}))
			a := new(wire.FetchResponse)
			if err == nil {
				err = wire.Unmarshal(b, a, 100)
			}
			s, bad := shard.Parse(a.Shard)
			if err = cmp.Or(err, bad); err == nil {
				shards[s.Rank] = a.Shard
			} else {
				reason = err
			}
		}
	}
	return reason
}
