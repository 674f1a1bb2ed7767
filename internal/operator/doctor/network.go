package doctor

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"strings"
	"syscall"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/address"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/machine"
)

// target is a port that this machine must reach.
type target struct {
	name     string
	address  string
	verify   verifyFunc // nil if a TCP connection is enough
	mayBeOff bool       // a refused connection shows that the way is open
}

// verifyFunc evaluates the certificate that a server shows.
type verifyFunc func(tls.ConnectionState) error

// verifier evaluates as the process with the identity own would. It returns nil for nil. The doctor never shows that
// identity to a node or a keeper, which could take it for the process itself.
func verifier(own *identity.Identity, role identity.Role, name dsv.NodeID) verifyFunc {
	if own == nil {
		return nil
	}
	return own.ClientTLS(own.ID().Peer(role, name)).VerifyConnection
}

// reach tries once more after a reset. The doctor of the target's machine runs at the same time, and resets a
// connection that arrives during its tryBind.
func (t target) reach(ctx context.Context) error {
	err := t.connect(ctx)
	if errors.Is(err, syscall.ECONNRESET) {
		return t.connect(ctx)
	}
	return err
}

func (t target) connect(ctx context.Context) error {
	if t.verify == nil {
		conn, err := (&net.Dialer{Timeout: machine.ProbeTime}).DialContext(ctx, "tcp", t.address)
		if err != nil {
			return err
		}
		return conn.Close()
	}
	chain, err := machine.Shown(ctx, t.address)
	if err != nil {
		return err
	}
	return t.verify(tls.ConnectionState{PeerCertificates: chain})
}

// checkTargets reports the first fault of each name, and sums up the others.
func checkTargets(ctx context.Context, targets []target) []Result {
	errs := make([]error, len(targets))
	lists.Parallel(targets, func(i int, t target) { errs[i] = t.reach(ctx) })
	var results []Result
	var faulty, off, reached []string
	for i, t := range targets {
		switch {
		case errs[i] == nil:
			reached = append(reached, t.name)
		case t.mayBeOff && errors.Is(errs[i], syscall.ECONNREFUSED):
			off = append(off, t.name)
		case !slices.Contains(faulty, t.name):
			faulty = append(faulty, t.name)
			results = append(results, t.explain(errs[i]))
		}
	}
	reached = slices.DeleteFunc(reached, func(name string) bool { return slices.Contains(faulty, name) })
	if len(reached) > 0 {
		results = append(results, Network.ok("reaches %s", strings.Join(slices.Compact(reached), ", ")))
	}
	if len(off) > 0 {
		results = append(results, Network.ok("can reach the machines of %s, but nothing is listening there", strings.Join(slices.Compact(off), ", ")))
	}
	return results
}

func (t target) explain(err error) Result {
	if unknown, ok := errors.AsType[*net.DNSError](err); ok {
		return Names.fail("%s, the host of %s, does not resolve: %s", unknown.Name, t.name, unknown.Err).
			advise("Add it to DNS or to /etc/hosts.")
	}
	failed, ok := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return Network.fail("%s "+refusesConnections+" %s", t.name, t.address).
			advise("Start it. If it runs, open that port in the firewall.")
	case ok && failed.Op == "dial":
		return Network.fail("%s cannot be reached at %s: %v", t.name, t.address, failed.Err).
			advise("Start its machine, or open that port: see docs/install/requirements.md#ports")
	}
	return Network.fail("%s could not be verified as %s: %v", t.address, t.name, err).
		advise("Check where that address leads, and run dsvctl doctor there.")
}

// listener is a port of a process on this machine.
type listener struct{ network, address string }

func (l listener) tryBind() error {
	if l.network == "udp" {
		conn, err := net.ListenPacket(l.network, l.address)
		if err != nil {
			return err
		}
		return conn.Close()
	}
	bound, err := net.Listen(l.network, l.address)
	if err != nil {
		return err
	}
	return bound.Close()
}

// checkListeners checks that a process has its ports, or can take them. The first listener shows its certificate.
func checkListeners(ctx context.Context, who string, verify verifyFunc, listeners []listener) []Result {
	self := target{address: address.Loopback(listeners[0].address), verify: verify}
	err := self.reach(ctx)
	switch {
	case err == nil:
		return []Result{Ports.ok("%s listens", who)}
	case errors.Is(err, identity.ErrUntrusted):
		return []Result{Ports.fail("the port of %s shows a bad certificate: %v", who, err).
			advise("Renew it, or stop the process of another cluster at %s.", listeners[0].address)}
	}
	var results []Result
	for _, l := range listeners {
		if err := l.tryBind(); err != nil {
			results = append(results, Ports.fail("%s cannot %v", who, err).advise("ss -tulpn shows which program has a port."))
		}
	}
	if len(results) == 0 {
		return []Result{Ports.ok("%s does not run, and its ports are free", who)}
	}
	return results
}
