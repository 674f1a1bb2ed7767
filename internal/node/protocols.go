package node

import (
	"github.com/dsvault/dsv/internal/api"
	v1 "github.com/dsvault/dsv/internal/api/v1"
	"github.com/dsvault/dsv/internal/api/vault"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/lists"
)

// protocols returns the HTTP protocols of the API port.
func (n *Node) protocols() []api.Protocol {
	if n.cfg.API.DisableVault {
		return []api.Protocol{v1.Protocol{}}
	}
	return []api.Protocol{v1.Protocol{}, vault.New(n.publicFacts)}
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
