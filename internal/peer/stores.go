package peer

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/wire"
)

// Stores proves to other nodes which store this node has, and checks their proofs. So a thief who has
// only a node's configuration folder, with its certificate and keys, can connect to nobody.
// *replica.Replica implements it.
type Stores interface {
	// Prove signs binding, which belongs to one connection, with the keys of the store.
	Prove(binding []byte) []*wire.StoreProof
	// Admit returns an error unless the node proves that it has the store in force.
	Admit(node dsv.NodeID, binding []byte, proofs []*wire.StoreProof) error
}

// stores returns errSealed while this node has no open store.
func (p *Pool) stores() (Stores, error) {
	if s := p.cfg.Stores(); s != nil {
		return s, nil
	}
	return nil, errSealed
}

// admitFor is how long a peer may wait to be admitted: its JOIN, or this node's, may be on its way.
const admitFor = time.Second

// inForce returns an error unless the other end of l has proved that it has the node's store in force.
func (p *Pool) inForce(node dsv.NodeID, l *link) error {
	stores, err := p.stores()
	if err != nil {
		return err
	}
	return stores.Admit(node, l.binding, l.proofs)
}

// letIn is inForce that tries for admitFor.
func (p *Pool) letIn(ctx context.Context, node dsv.NodeID, l *link) error {
	for end := time.Now().Add(admitFor); ; {
		err := p.inForce(node, l)
		if err == nil || ctx.Err() != nil || !time.Now().Before(end) {
			return err
		}
		p.pause(10 * time.Millisecond)
	}
}
