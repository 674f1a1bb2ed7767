package node

import (
	"context"
	"crypto/tls"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/node/peer"
)

// listen opens the ports for other nodes, for gossip and for the API. After an error, Close closes those that are open.
func (n *Node) listen(ctx context.Context) error {
	if err := n.startPeers(ctx); err != nil {
		return err
	}
	if err := n.startGossip(ctx); err != nil {
		return err
	}
	return n.startAPI()
}

// startPeers opens the port between nodes. Their requests, such as prepares and fetches, arrive in peer.Peers.Serve.
func (n *Node) startPeers(ctx context.Context) error {
	listener, err := n.env.Listen("tcp", n.cfg.Peer.Listen)
	if err != nil {
		return fmt.Errorf("peer.listen: %w", err)
	}
	pool := peer.PoolConfig{
		Self:     n.cfg.Node.ID,
		Members:  peerAddresses(n.members.all()),
		Listener: listener,
		Handler:  n.peers.Serve,
		Stores:   n.peers.Stores,
		Logger:   n.logger,
		Dial:     n.env.Dial,
	}
	if n.creds.id != nil {
		pool.ServerTLS = hook.WrapTLS(n.creds.id.ServerTLS(n.authorizePeer))
		pool.Guest = n.answerWatchdog
		pool.ClientTLS = func(id dsv.NodeID) *tls.Config { return hook.WrapTLS(n.creds.peerTLS(id)) }
		pool.PeerName = func(cs *tls.ConnectionState) (dsv.NodeID, error) {
			id, err := identity.PeerID(cs)
			return id.NodeID(), err
		}
	}
	n.pool = peer.NewPool(pool)
	n.peers.SetPool(n.pool)
	n.pool.Start(ctx)
	return nil
}

// startAPI serves the API port. A node without a certificate (see Environment.Insecure) has no API port.
func (n *Node) startAPI() error {
	if n.creds.apiID == nil {
		return nil
	}
	listener, err := n.env.Listen("tcp", n.cfg.API.Listen)
	if err != nil {
		return fmt.Errorf("api.listen: %w", err)
	}
	n.wg.Go(func() {
		if err := n.api.Serve(listener, hook.WrapTLS(n.creds.apiTLS(n.cfg))); err != nil {
			n.fail(fmt.Errorf("api: %w", err))
		}
	})
	return nil
}

// useMembers makes the connections and gossip follow a new list of members.
func (n *Node) useMembers(members []config.Member) {
	n.pool.SetMembers(peerAddresses(members))
	n.gossip.SetMembers(gossipAddresses(members))
}
