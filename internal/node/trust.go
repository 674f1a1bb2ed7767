package node

import (
	"crypto/tls"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/identity"
)

// allowMember refuses all but the members. That the caller is of this cluster is
// checked before.
func (n *Node) allowMember(id identity.ID) error {
	if id.Role == identity.RoleNode && indexOf(n.members(), id.NodeID()) >= 0 {
		return nil
	}
	return fmt.Errorf("%s is no member of this cluster", id)
}

// peerName returns the node at the other end of a connection.
func peerName(cs *tls.ConnectionState) (dsv.NodeID, error) {
	id, err := identity.PeerID(cs)
	return id.NodeID(), err
}

// wholeID returns the SPIFFE ID at the other end of a connection. Keepers go by it: a node's
// name is used in other clusters too.
func wholeID(cs *tls.ConnectionState) (string, error) {
	id, err := identity.PeerID(cs)
	return id.String(), err
}

// onlyNodes refuses all but nodes. For keepers, which have no list of members.
func onlyNodes(id identity.ID) error {
	if id.Role != identity.RoleNode {
		return fmt.Errorf("%s is no node", id)
	}
	return nil
}
