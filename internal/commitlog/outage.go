package commitlog

import (
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"syscall"
)

// Cause says why the log is down.
type Cause uint8

// The causes. Nodes send each other these numbers.
const (
	NoOutage           Cause = iota
	TopicsRefused            // A topic or an ACL is missing.
	LoginRefused             // Kafka does not accept this process's login.
	NoLeader                 // Some partition has no known leader.
	TakesNoRecords           // The leaders respond, but acknowledge no records.
	BrokerUnresponsive       // The broker does not respond, or cannot be reached.
	BrokerRefuses            // The broker refuses connections.
	BrokerUnresolved         // The broker's host name does not resolve.
	BrokerTLS                // The TLS handshake with the broker fails.
	WithholdsRecords         // The leaders respond, but have not delivered records that other nodes have read.
)

// OfBroker reports whether a cause is about single brokers.
func (c Cause) OfBroker() bool { return BrokerUnresponsive <= c && c <= BrokerTLS }

// Outage is what this process has seen of a log that is down.
type Outage struct {
	Cause   Cause
	Brokers []string // the addresses of the leaders to which Cause applies, sorted
}

// Outage returns why the log is Down. If leaders fail in several ways, it returns the most specific one.
func (l *Log) Outage() Outage {
	h := &l.health
	switch {
	case !l.Down():
		return Outage{}
	case h.loginRefused.Load():
		return Outage{Cause: LoginRefused}
	case h.refused.Load() || h.gone.Load() != nil:
		return Outage{Cause: TopicsRefused}
	case slices.ContainsFunc(l.Replicas(), ReplicaSet.leaderless): // The client may not have learned that yet.
		return Outage{Cause: NoLeader}
	}

	suspended := slices.ContainsFunc(l.cfg.all(), l.Suspended)
	h.mu.Lock()
	defer h.mu.Unlock()
	worst := TakesNoRecords
	causes := map[string]Cause{} // by address
	leaderless := false
	var unresponsive []string
	for _, p := range l.cfg.all() {
		if h.sinceResponse(p) < unresponsiveAfter {
			continue
		}
		lead, connected := h.leaders[p]
		switch addr := h.addrs[lead.broker]; {
		case !connected:
			unresponsive = slices.Clone(l.cfg.Brokers)
		case addr == "":
			leaderless = true
		default:
			unresponsive = append(unresponsive, addr)
		}
	}
	for _, addr := range unresponsive {
		cause, failed := h.dialed.Load(addr)
		switch {
		case failed:
			causes[addr] = cause.(Cause)
		case len(h.leaders) > 0:
			causes[addr] = BrokerUnresponsive
		default: // Connect has failed for another reason.
			leaderless = true
		}
		worst = max(worst, causes[addr])
	}
	if leaderless && len(causes) == 0 {
		return Outage{Cause: NoLeader}
	}
	if suspended && len(causes) == 0 {
		return Outage{Cause: WithholdsRecords}
	}
	maps.DeleteFunc(causes, func(_ string, cause Cause) bool { return cause != worst })
	return Outage{Cause: worst, Brokers: slices.Sorted(maps.Keys(causes))}
}

// noteDial remembers how the last connection to a broker has ended.
func (h *health) noteDial(addr string, err error) {
	before, _ := h.dialed.Load(addr)
	failed, network := errors.AsType[*net.OpError](err)
	hungUp := network && failed.Op != "dial" && !failed.Timeout()
	switch {
	case err == nil:
		h.dialed.Delete(addr)
	case hungUp && before == BrokerTLS: // A broker that refuses a certificate may hang up before its alert is read.
	case !errors.Is(err, context.Canceled): // A request that was given up says nothing about the broker.
		h.dialed.Store(addr, causeOf(err))
	}
}

// handshakeError is the failure of a TLS handshake.
type handshakeError struct{ error }

func (e handshakeError) Unwrap() error { return e.error }

// causeOf returns the cause behind the error of a connection.
func causeOf(err error) Cause {
	_, unresolved := errors.AsType[*net.DNSError](err)
	_, handshake := errors.AsType[handshakeError](err)
	failed, network := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return BrokerRefuses
	case unresolved:
		return BrokerUnresolved
	case network && failed.Op == "remote error": // This is how crypto/tls reports an alert of the other side.
		return BrokerTLS
	case handshake && !network && !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, io.EOF):
		return BrokerTLS
	}
	return BrokerUnresponsive
}
