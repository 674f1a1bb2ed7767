package e2e

import (
	"errors"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxIdle      = 256 // connections to one member
	idleTimeout  = time.Minute
	maxAddresses = 8 // of one member
)

var (
	errNoAddress = errors.New("no node knows its address")
	errOtherKey  = errors.New("answers with a key that is not the node's")
)

// link is a pool of connections to the peer that has one member key. Addresses are only hints: no request goes to a
// peer with another key.
type link struct {
	s   *session
	key string
	// suspectedAt is when the member was last slow, wrong or unreachable. Members with the lowest values get requests
	// first. The initial value is random, which spreads clients over the members.
	suspectedAt    atomic.Int64
	searchFailedAt atomic.Pointer[time.Time] // when a search through the balancers last failed

	mu        sync.Mutex
	addresses []string // the one that has worked last comes first
	idle      []*conn
	failure   error // of the last request
	probing   bool  // a request is under way although the last one has failed
}

func (s *session) linkTo(key string) *link {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.links[key] == nil {
		s.links[key] = &link{s: s, key: key}
		s.links[key].suspectedAt.Store(int64(rand.Int32()))
	}
	return s.links[key]
}

func (l *link) markSuspect() { l.suspectedAt.Store(time.Now().UnixNano()) }

// addAddressHint adds an address. If there are too many, the oldest hint is dropped.
func (l *link) addAddressHint(address string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Contains(l.addresses, address) {
		l.addresses = slices.Insert(l.addresses, min(1, len(l.addresses)), address)
		l.addresses = l.addresses[:min(len(l.addresses), maxAddresses)]
	}
}

// RoundTrip sends a request, which must be safe to repeat. After a failure, only one request at a time probes the
// member, and the others fail at once.
func (l *link) RoundTrip(req *http.Request) (*http.Response, error) {
	if err := l.admit(); err != nil {
		return nil, err
	}
	resp, err := l.send(req)
	if err != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.failure, l.probing = err, false
	}
	return resp, err
}

func (l *link) admit() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.probing {
		return l.failure
	}
	l.probing = l.failure != nil
	return nil
}

func (l *link) send(req *http.Request) (*http.Response, error) {
	if kept := l.takeIdle(); kept != nil {
		resp, err := l.use(kept, req)
		if err == nil {
			return resp, nil
		}
		l.closeIdle() // The member may have restarted.
		if errors.Is(err, os.ErrDeadlineExceeded) || req.GetBody == nil {
			return nil, err
		}
		req = req.Clone(req.Context())
		if req.Body, err = req.GetBody(); err != nil {
			return nil, err
		}
	}
	fresh, err := l.connect(req.Context())
	if err != nil {
		return nil, err
	}
	return l.use(fresh, req)
}

// markReached notes that the member has just proved its key at an address.
func (l *link) markReached(address string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	others := slices.DeleteFunc(l.addresses, func(a string) bool { return a == address })
	l.addresses = slices.Insert(others, 0, address)
	l.failure, l.probing = nil, false
}

// use sends a request on a connection to the member, and keeps the connection for the next request.
func (l *link) use(c *conn, req *http.Request) (*http.Response, error) {
	resp, err := c.exchange(req, time.Now().Add(l.s.cfg.AttemptTimeout))
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failure, l.probing = nil, false
	if resp.Close {
		c.close()
		return resp, nil
	}
	l.putIdle(c, maxIdle)
	return resp, nil
}

// putIdle adds an idle connection, or closes it if the link has limit already. The caller holds l.mu.
func (l *link) putIdle(c *conn, limit int) {
	if len(l.idle) >= limit || l.s.closed.Load() {
		c.close()
		return
	}
	c.used = time.Now()
	l.idle = append(l.idle, c)
}

// takeIdle returns the idle connection that was used last, or nil.
func (l *link) takeIdle() *conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.idle) > 0 && time.Since(l.idle[0].used) > idleTimeout {
		l.idle[0].close()
		l.idle = l.idle[1:]
	}
	if len(l.idle) == 0 {
		return nil
	}
	c := l.idle[len(l.idle)-1]
	l.idle = l.idle[:len(l.idle)-1]
	return c
}

func (l *link) closeIdle() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.idle {
		c.close()
	}
	l.idle = nil
}

// endpoint sends one request to an address from the client's configuration. Any peer may answer there, so the request
// must not be confidential, and must have no body.
type endpoint struct {
	s       *session
	address string
	link    *link // of the peer that has answered
}

func (e *endpoint) RoundTrip(req *http.Request) (*http.Response, error) {
	if key := e.s.balancers.owner(e.address); key != "" {
		e.link = e.s.linkTo(key)
		if kept := e.link.takeIdle(); kept != nil {
			if resp, err := e.link.use(kept, req); err == nil {
				return resp, nil
			}
		}
		e.link = nil // Another member may have the address by now.
	}
	c, err := e.s.dial(req.Context(), e.address, e.s.cfg.AttemptTimeout)
	if err != nil {
		return nil, err
	}
	e.s.balancers.observe(e.address, c.key)
	e.link = e.s.linkTo(c.key)
	e.link.markReached(e.address)
	return e.link.use(c, req)
}
