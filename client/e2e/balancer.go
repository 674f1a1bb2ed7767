package e2e

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

const (
	// headStart is how long only a member's own addresses are tried. A firewall may drop their packets silently.
	headStart = 100 * time.Millisecond
	// sameKeyLimit is how many connections with the same key show that an endpoint is not a balancer.
	sameKeyLimit = 4
	// triesPerMember limits a search. With it, a search through a balancer that picks at random misses a member at most
	// once in 400 times.
	triesPerMember = 6
	// searchBackoff is the wait after a failed search, since the member is then most likely down.
	searchBackoff = 2 * time.Second
	// maxUnusedIdle is the number of idle connections up to which a link accepts those that were opened in search of
	// another member.
	maxUnusedIdle = 8
)

// balancerDetector finds out which of the client's endpoints are TCP load balancers.
type balancerDetector struct {
	mu        sync.Mutex
	byAddress map[string]*endpointHistory
	claims    map[addressClaim]bool
}

// addressClaim says that an endpoint is reported as the own address of the member with a key.
type addressClaim struct{ address, key string }

// endpointHistory is what the connections to one endpoint have shown.
type endpointHistory struct {
	key        string // of the first connection
	count      int
	isBalancer bool // a later connection had another key
}

// observe notes the key of a connection to an endpoint.
func (f *balancerDetector) observe(address, key string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byAddress == nil {
		f.byAddress = map[string]*endpointHistory{}
	}
	known := cmp.Or(f.byAddress[address], &endpointHistory{key: key})
	known.count++
	known.isBalancer = known.isBalancer || key != known.key
	f.byAddress[address] = known
}

// claim notes that an endpoint is reported as the address of the member with a key. If the endpoint shows a second key,
// it counts as a balancer anyway.
func (f *balancerDetector) claim(address, key string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.claims == nil {
		f.claims = map[addressClaim]bool{}
	}
	f.claims[addressClaim{address, key}] = true
}

// owner returns the key of the member whose own address an endpoint is, or "" if it may be a balancer.
func (f *balancerDetector) owner(address string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	known := f.byAddress[address]
	if known == nil || known.mayBalance(address, f.claims) {
		return ""
	}
	return known.key
}

func (h *endpointHistory) mayBalance(address string, claims map[addressClaim]bool) bool {
	return h.isBalancer || !claims[addressClaim{address, h.key}] && h.count < sameKeyLimit
}

// candidates returns the endpoints that are balancers, or may be.
func (f *balancerDetector) candidates() (addresses []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for address, known := range f.byAddress {
		if known.mayBalance(address, f.claims) {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// connect reaches the member at its own addresses or through a balancer, whichever succeeds first.
func (l *link) connect(ctx context.Context) (*conn, error) {
	if len(l.s.balancers.candidates()) == 0 {
		return l.connectDirectly(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var directConn *conn
	var err error
	tried := make(chan struct{})
	go func() {
		defer close(tried)
		if directConn, err = l.connectDirectly(ctx); err == nil {
			cancel()
		}
	}()
	select {
	case <-tried:
	case <-time.After(headStart):
	}
	found := l.search(ctx)
	if found != nil {
		cancel()
	}
	<-tried
	if found == nil {
		return directConn, err
	}
	if directConn != nil {
		l.s.poolUnused(directConn)
	}
	return found, nil
}

// connectDirectly tries each address, and returns the error of the first if none has the member.
func (l *link) connectDirectly(ctx context.Context) (_ *conn, first error) {
	l.mu.Lock()
	addresses := slices.Clone(l.addresses)
	l.mu.Unlock()
	for i, address := range addresses {
		limit := dialTimeout
		if i == len(addresses)-1 {
			limit = max(limit, l.s.cfg.AttemptTimeout)
		}
		c, err := l.s.dial(ctx, address, limit)
		if err == nil && c.key == l.key {
			l.markReached(address)
			return c, nil
		}
		if err == nil {
			l.s.poolUnused(c)
			err = fmt.Errorf("%s %w", address, errOtherKey)
		}
		first = cmp.Or(first, err)
	}
	return nil, cmp.Or(first, errNoAddress)
}

// search connects to the balancers until it reaches the member, or another search has done so. It returns nil if it
// fails.
func (l *link) search(ctx context.Context) *conn {
	if failedAt := l.searchFailedAt.Load(); failedAt != nil && time.Since(*failedAt) < searchBackoff {
		return nil
	}
	l.s.mu.Lock()
	tries := triesPerMember * len(l.s.links)
	l.s.mu.Unlock()
	for range tries {
		addresses := l.s.balancers.candidates()
		if len(addresses) == 0 || ctx.Err() != nil {
			return nil
		}
		if c := l.takeIdle(); c != nil {
			return c
		}
		address := addresses[rand.IntN(len(addresses))]
		c, err := l.s.dial(ctx, address, dialTimeout)
		if err != nil { // The balancer may have picked a member that is down.
			continue
		}
		l.s.balancers.observe(address, c.key)
		if c.key == l.key {
			return c
		}
		l.s.poolUnused(c)
	}
	l.searchFailedAt.Store(new(time.Now()))
	return nil
}

// poolUnused adds an unused connection to the link of the member whose key it has, or closes it.
func (s *session) poolUnused(c *conn) {
	s.mu.Lock()
	l := s.links[c.key]
	s.mu.Unlock()
	if l == nil {
		c.close()
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.putIdle(c, maxUnusedIdle)
}
