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
	// headStart is how long only a member's own addresses are tried. A firewall may drop their packets in silence.
	headStart = 100 * time.Millisecond
	// sameKeyLimit is how many connections with one key show that an endpoint is no balancer.
	sameKeyLimit = 4
	// triesPerMember bounds a search, so that a balancer that picks at random hides a member in at most one of 400.
	triesPerMember = 6
	// searchPause follows a search in vain, since the member is then most likely down.
	searchPause = 2 * time.Second
	// maxSpare is the number of idle connections up to which a member keeps those that were opened for another.
	maxSpare = 8
)

// fronts finds out which of the client's endpoints are TCP load balancers.
type fronts struct {
	mu        sync.Mutex
	byAddress map[string]*front
}

// front is what the connections to one endpoint have shown.
type front struct {
	key      string // of the first
	count    int
	balances bool // one had another key
	claimed  bool // the member there calls the address its own
}

// saw notes the key of a connection to an endpoint.
func (f *fronts) saw(address, key string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byAddress == nil {
		f.byAddress = map[string]*front{}
	}
	known := cmp.Or(f.byAddress[address], &front{key: key})
	known.count++
	known.balances = known.balances || key != known.key
	f.byAddress[address] = known
}

// claim notes that the member with a key is said to have an address. A second key there outweighs that.
func (f *fronts) claim(address, key string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if known := f.byAddress[address]; known != nil && known.key == key {
		known.claimed = true
	}
}

// candidates returns the endpoints that are balancers, or may be.
func (f *fronts) candidates() (addresses []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for address, known := range f.byAddress {
		if known.balances || !known.claimed && known.count < sameKeyLimit {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// connect reaches the member at its own addresses or through a balancer, whichever succeeds first.
func (l *link) connect(ctx context.Context) (*conn, error) {
	if len(l.s.fronts.candidates()) == 0 {
		return l.connectDirectly(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var own *conn
	var err error
	tried := make(chan struct{})
	go func() {
		defer close(tried)
		if own, err = l.connectDirectly(ctx); err == nil {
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
		return own, err
	}
	if own != nil {
		l.s.keepSpare(own)
	}
	return found, nil
}

// connectDirectly tries each address, and returns the error of the first if none has the member.
func (l *link) connectDirectly(ctx context.Context) (_ *conn, first error) {
	l.mu.Lock()
	addresses := slices.Clone(l.addresses)
	l.mu.Unlock()
	for _, address := range addresses {
		c, err := l.s.dial(ctx, address)
		if err == nil && c.key == l.key {
			l.reached(address)
			return c, nil
		}
		if err == nil {
			l.s.keepSpare(c)
			err = fmt.Errorf("%s %w", address, errOtherKey)
		}
		first = cmp.Or(first, err)
	}
	return nil, cmp.Or(first, errNoAddress)
}

// search connects to the balancers until it meets the member, or another search has met it. It may return nil.
func (l *link) search(ctx context.Context) *conn {
	if missed := l.missed.Load(); missed != nil && time.Since(*missed) < searchPause {
		return nil
	}
	l.s.mu.Lock()
	tries := triesPerMember * len(l.s.links)
	l.s.mu.Unlock()
	for range tries {
		addresses := l.s.fronts.candidates()
		if len(addresses) == 0 || ctx.Err() != nil {
			return nil
		}
		if c := l.take(); c != nil {
			return c
		}
		address := addresses[rand.IntN(len(addresses))]
		c, err := l.s.dial(ctx, address)
		if err != nil { // The balancer may have picked a member that is down.
			continue
		}
		l.s.fronts.saw(address, c.key)
		if c.key == l.key {
			return c
		}
		l.s.keepSpare(c)
	}
	l.missed.Store(new(time.Now()))
	return nil
}

// keepSpare gives an unused connection to the member whose key it has, or closes it.
func (s *session) keepSpare(c *conn) {
	s.mu.Lock()
	l := s.links[c.key]
	s.mu.Unlock()
	if l == nil {
		c.close()
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.keep(c, maxSpare)
}
