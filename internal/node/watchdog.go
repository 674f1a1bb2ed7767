package node

import (
	"crypto/tls"
	"net"

	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/watchdog"
)

// authorizePeer admits the members to the port between nodes, and the brokers for answerWatchdog.
func (n *Node) authorizePeer(caller identity.ID) error {
	if caller.Role == identity.RoleBroker {
		return nil
	}
	return n.members.authorize(caller)
}

// answerWatchdog takes every connection that is not a node's, and tells only which brokers this node reaches.
func (n *Node) answerWatchdog(conn net.Conn, state *tls.ConnectionState) bool {
	if caller, _ := identity.PeerID(state); caller.Role == identity.RoleNode {
		return false
	}
	if o := n.opened.Load(); o != nil {
		watchdog.Answer(conn, o.log.Contacts())
	}
	return true
}
