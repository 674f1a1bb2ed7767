package commitlog

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// breaker is a circuit breaker for connections to brokers. The client library dials each broker serially, and asks
// the brokers for metadata in turn. So a broker that hangs would keep it from finding the next leader.
//
// A broker hangs if a dial times out and it has sent nothing for requestTimeout. Its connections are then closed, and
// its dials fail at once, until a dial in the background ends without a timeout.
type breaker struct {
	lifetime context.Context
	dial     dialFunc
	dials    sync.WaitGroup

	mu       sync.Mutex
	circuits map[string]*circuit // by address
}

// circuit is the state of one address. The mutex of the breaker guards it.
type circuit struct {
	lastResponse time.Time
	dialing      int
	tripped      context.Context // It is done while the broker hangs, with the timeout as its cause.
	trip         context.CancelCauseFunc
}

type dialResult struct {
	conn net.Conn
	err  error
}

// newBreaker returns a breaker around dial, which must have a timeout. To stop it, cancel lifetime and then call wait.
func newBreaker(lifetime context.Context, dial dialFunc) *breaker {
	return &breaker{lifetime: lifetime, dial: dial, circuits: map[string]*circuit{}}
}

// connect dials addr. The dial outlasts ctx, since only its own timeout distinguishes a broker that hangs from a slow
// one.
func (b *breaker) connect(ctx context.Context, network, addr string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	result := make(chan dialResult)
	tripped, err := b.start(addr, true, func(c *circuit) {
		conn, err := b.dial(b.lifetime, network, addr)
		conn = b.noteResult(c, conn, err)
		select {
		case result <- dialResult{conn, err}:
		case <-ctx.Done():
			if err == nil {
				_ = conn.Close()
			}
		}
	})
	if err != nil {
		return nil, err
	}
	select {
	case r := <-result:
		return r.conn, r.err
	case <-tripped.Done():
		return nil, context.Cause(tripped)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// check dials a broker that has failed to respond in time. The client library would do so only after its own timeout.
func (b *breaker) check(addr string) {
	_, _ = b.start(addr, false, func(c *circuit) {
		conn, err := b.dial(b.lifetime, "tcp", addr)
		if conn = b.noteResult(c, conn, err); err == nil {
			_ = conn.Close()
		}
	})
}

// start runs dial in the background, and returns the timeout if the broker hangs. A dial that nobody waits for is
// skipped while another one runs.
func (b *breaker) start(addr string, awaited bool, dial func(*circuit)) (tripped context.Context, _ error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if err := b.lifetime.Err(); err != nil {
		return nil, err
	}
	c := b.circuits[addr]
	if c == nil {
		c = &circuit{}
		c.reset()
		b.circuits[addr] = c
	}
	hung := context.Cause(c.tripped)
	if awaited && hung == nil || c.dialing == 0 {
		c.dialing++
		b.dials.Go(func() { dial(c) })
	}
	return c.tripped, hung
}

func (c *circuit) reset() { c.tripped, c.trip = context.WithCancelCause(context.Background()) }

// noteResult updates a circuit with the result of a dial, and returns the connection to use.
func (b *breaker) noteResult(c *circuit, conn net.Conn, err error) net.Conn {
	b.mu.Lock()
	defer b.mu.Unlock()
	c.dialing--
	if failed, ok := errors.AsType[net.Error](err); ok && failed.Timeout() {
		if time.Since(c.lastResponse) >= requestTimeout {
			c.trip(err)
		}
		return nil
	}
	if c.tripped.Err() != nil {
		c.reset()
	}
	if err != nil {
		return nil
	}
	c.lastResponse = time.Now()
	unwatch := context.AfterFunc(c.tripped, func() { _ = conn.Close() })
	return &watchedConn{Conn: conn, breaker: b, circuit: c, unwatch: unwatch}
}

// wait returns when all dials have ended.
func (b *breaker) wait() {
	b.mu.Lock() // A start that has not seen lifetime end adds its dial first.
	clear(b.circuits)
	b.mu.Unlock()
	b.dials.Wait()
}

// watchedConn records in its circuit when bytes arrive.
type watchedConn struct {
	net.Conn
	breaker *breaker
	circuit *circuit
	unwatch func() bool
}

func (c *watchedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.breaker.mu.Lock()
		c.circuit.lastResponse = time.Now()
		c.breaker.mu.Unlock()
	}
	return n, err
}

func (c *watchedConn) Close() error {
	c.unwatch()
	return c.Conn.Close()
}
