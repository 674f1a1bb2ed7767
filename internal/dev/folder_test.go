package dev_test

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/long"
)

// attacker is a peer that has a store, and accepts every other peer.
type attacker struct {
	hello func(binding []byte) *wire.Hello
}

func (f attacker) Hello(binding []byte) *wire.Hello { return f.hello(binding) }

func (attacker) Admit(dsv.NodeID, []byte, []*wire.StoreProof) error {
	return nil
}

// Who has a node's configuration folder, and not its store, gets no connection to any other
// node. With the store as well the same program gets answers.
func TestFolderWithoutStore(t *testing.T) {
	long.Only(t)
	lay := setup.Layout{Dir: t.TempDir()}
	c := cluster(t, dev.Options{Dir: lay.Dir})
	topo, err := setup.LoadTopology(lay.Topology())
	if err != nil {
		t.Fatal(err)
	}
	id, err := identity.Load(identity.Files(setup.Identity(lay.Node("n2"))))
	if err != nil {
		t.Fatal(err)
	}
	members := map[dsv.NodeID]string{}
	for _, n := range topo.Nodes {
		members[n.ID] = net.JoinHostPort(n.Host, strconv.Itoa(n.Ports.Peer))
	}
	// ask connects as n2 and asks n3, which is always ready to answer this.
	ask := func(f attacker) error {
		p := peer.NewPool(peer.PoolConfig{Self: "n2", Members: members, Stores: func() (peer.Stores, error) { return f, nil },
			Handler: func(context.Context, dsv.NodeID, byte, []byte) ([]byte, error) {
				return nil, dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "a thief answers nobody")
			},
			ServerTLS: id.ServerTLS(func(identity.ID) error { return nil }),
			ClientTLS: func(to dsv.NodeID) *tls.Config { return id.ClientTLS(id.ID().Peer(identity.RoleNode, to)) },
			PeerName: func(cs *tls.ConnectionState) (dsv.NodeID, error) {
				peer, err := identity.PeerID(cs)
				return peer.NodeID(), err
			}})
		peers := peer.NewPeers(peer.Config{Self: "n2"})
		peers.SetPool(p)
		peers.SetLocal(&peer.Local{Partitions: c.Node("n2").Replica().Partitions}) // it tells how large an answer may be; the pool asks f
		p.Start(t.Context())
		defer p.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		for {
			_, err := peers.Info(ctx, "n3")
			if err == nil || ctx.Err() != nil {
				return err
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
	if err := ask(attacker{c.Node("n2").Replica().Identity.Hello}); err != nil {
		t.Fatalf("with the store: %v: this shows nothing", err)
	}
	member, err := identity.ReadKeyFile(lay.MemberKey("n2"))
	if err != nil {
		t.Fatal(err)
	}
	own := proof.NewStore(make([]byte, proof.SeedSize))
	key := ed25519.NewKeyFromSeed(member.Reveal())
	for name, sign := range map[string]ed25519.PrivateKey{"a store of its own": own.Sign, "the member's key": key} {
		err := ask(attacker{func(binding []byte) *wire.Hello {
			return &wire.Hello{Stores: []*wire.StoreProof{{StoreId: sign.Public().(ed25519.PublicKey), Signature: proof.Sign(sign, proof.Hello, topo.Cluster.ID, binding)}}}
		}})
		if err == nil {
			t.Errorf("n3 answers who has n2's folder and %s", name)
		}
	}
}
