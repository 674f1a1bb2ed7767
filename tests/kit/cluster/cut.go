package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// CutLog cuts node i from all brokers, until HealLog and across its restarts. It can still connect, but no request and
// no answer passes. It needs Options.CuttableLog.
func (c *Cluster) CutLog(i int) error { return c.proxy.setCut(c.NodeID(i), true) }

// HealLog undoes CutLog. What was held back arrives late.
func (c *Cluster) HealLog(i int) error { return c.proxy.setCut(c.NodeID(i), false) }

// logProxy stands before the brokers. Kafka tells all clients the same addresses, so a node cannot have a proxy of its
// own. This one terminates TLS with the cluster's certificates, and knows a node by the one that it shows.
type logProxy struct {
	lay    setup.Layout
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu     sync.Mutex
	healed map[dsv.NodeID]chan struct{} // of the nodes that are cut
}

func newLogProxy(lay setup.Layout) *logProxy {
	ctx, cancel := context.WithCancel(context.Background())
	return &logProxy{lay: lay, ctx: ctx, cancel: cancel, healed: map[dsv.NodeID]chan struct{}{}}
}

func (x *logProxy) close() {
	x.cancel()
	x.wg.Wait()
}

func (x *logProxy) setCut(node dsv.NodeID, cut bool) error {
	if x == nil {
		return errors.New("this cluster has no proxy before its brokers: set Options.CuttableLog")
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	switch healed, wasCut := x.healed[node]; {
	case cut && !wasCut:
		x.healed[node] = make(chan struct{})
	case !cut && wasCut:
		close(healed)
		delete(x.healed, node)
	}
	return nil
}

func (x *logProxy) waitWhileCut(node dsv.NodeID) {
	x.mu.Lock()
	healed, cut := x.healed[node]
	x.mu.Unlock()
	if !cut {
		return
	}
	select {
	case <-healed:
	case <-x.ctx.Done():
	}
}

// front is Options.Front for one broker.
func (x *logProxy) front(_, dialled, listens string) error {
	listener, err := net.Listen("tcp", dialled)
	if err != nil {
		return err
	}
	context.AfterFunc(x.ctx, func() { _ = listener.Close() })
	x.wg.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			x.wg.Go(func() { x.serve(client, listens) })
		}
	})
	return nil
}

// serve passes one connection on. After any failure it hangs up, and the client reports that.
func (x *logProxy) serve(client net.Conn, brokerAddr string) {
	ctx, hangUp := context.WithCancel(x.ctx)
	defer hangUp()
	context.AfterFunc(ctx, func() { _ = client.Close() })
	broker, err := net.Dial("tcp", brokerAddr)
	if err != nil {
		return
	}
	context.AfterFunc(ctx, func() { _ = broker.Close() })

	secureClient, node, err := x.handshake(client)
	if err != nil {
		return
	}
	dir := x.lay.Operator()
	if node != "" {
		dir = x.lay.Node(node)
	}
	caller, err := identity.Load(setup.Identity(dir))
	if err != nil {
		return
	}
	host, _, _ := net.SplitHostPort(brokerAddr)
	secureBroker := tls.Client(broker, caller.BrokerTLS(host))
	x.wg.Go(func() {
		defer hangUp()
		x.pass(node, secureBroker, secureClient)
	})
	x.pass(node, secureClient, secureBroker)
}

// handshake answers a client as the broker would. node is empty if the client is no node.
func (x *logProxy) handshake(client net.Conn) (_ *tls.Conn, node dsv.NodeID, _ error) {
	broker, err := identity.Load(setup.Identity(x.lay.Broker()))
	if err != nil {
		return nil, "", err
	}
	secure := tls.Server(client, broker.ServerTLS(func(id identity.ID) error {
		if id.Role == identity.RoleNode {
			node = dsv.NodeID(id.Name)
		}
		return nil
	}))
	err = secure.Handshake()
	return secure, node, err
}

// pass copies one direction of a node's connection until either side ends it.
func (x *logProxy) pass(node dsv.NodeID, from, to net.Conn) {
	buffer := make([]byte, 32<<10)
	for {
		n, readErr := from.Read(buffer)
		x.waitWhileCut(node)
		_, writeErr := to.Write(buffer[:n])
		if readErr != nil || writeErr != nil {
			return
		}
	}
}
