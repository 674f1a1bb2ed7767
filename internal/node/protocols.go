package node

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/console"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/api/e2e"
	"github.com/dsvault/dsv/internal/node/api/ui"
	v1 "github.com/dsvault/dsv/internal/node/api/v1"
	"github.com/dsvault/dsv/internal/node/api/vault"
)

// protocols returns the HTTP protocols of the API port.
func (n *Node) protocols() []api.Protocol {
	protocols := []api.Protocol{v1.Protocol{}}
	if !n.cfg.API.DisableVault {
		protocols = append(protocols, vault.New(n.publicFacts))
	}
	if c := n.cfg.Console; !c.Disable {
		provider := console.Provider{AuthorizationURL: c.AuthorizationURL, TokenURL: c.TokenURL, ClientID: c.ClientID, Scopes: c.Scopes}
		site := console.New(console.Settings{Cluster: n.cfg.Cluster.Name, Provider: provider})
		protocols = append(protocols, ui.Protocol{Site: site}, ui.Helpers{})
	}
	return protocols
}

// endToEndProtocol returns the protocol that end-to-end clients speak.
func (n *Node) endToEndProtocol() api.Protocol {
	return e2e.Protocol{Protocol: v1.Protocol{}, Addresses: func() map[dsv.NodeID]string {
		addresses := map[dsv.NodeID]string{}
		for _, m := range n.members.all() {
			addresses[m.ID] = m.API
		}
		return addresses
	}}
}

// publicFacts describes the cluster to callers without a token. It works on a sealed node too.
func (n *Node) publicFacts() vault.Cluster {
	members := n.members.all()
	return vault.Cluster{
		Name:      n.cfg.Cluster.Name,
		ID:        n.cfg.Cluster.ID,
		Quorum:    n.cfg.Quorum,
		Members:   len(members),
		Reachable: lists.Count(members, func(m config.Member) bool { return n.peers.Reachable(m.ID) }),
	}
}
