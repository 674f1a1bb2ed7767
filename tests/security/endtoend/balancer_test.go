package endtoend

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv/client/e2e"
)

// balance starts a TCP load balancer that gives each connection to the node that pick names, and returns its address.
func (s *site) balance(t *testing.T, pick func() int) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			in, err := listener.Accept()
			if err != nil {
				return
			}
			go passTo(s.Reported.Addresses[s.NodeID(pick())], in)
		}
	}()
	return listener.Addr().String()
}

func passTo(address string, in net.Conn) {
	defer in.Close()
	out, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	go func() {
		defer out.Close()
		_, _ = io.Copy(out, in)
	}()
	_, _ = io.Copy(in, out)
}

func TestABalancerAloneIsEnough(t *testing.T) {
	s := shared(t)
	p := s.newProvider(t, time.Hour)
	var turn atomic.Int64
	inTurn := func(nodes int) func() int { return func() int { return int(turn.Add(1)) % nodes } }
	for name, c := range map[string]struct {
		pick  func() int
		drops bool // A firewall drops the packets to the members' own addresses, and does not refuse them.
	}{
		"in turn":            {pick: inTurn(five.N)},
		"at random":          {pick: func() int { return rand.IntN(five.N) }},
		"without one member": {pick: inTurn(five.W)},
		"behind a firewall":  {pick: inTurn(five.N), drops: true},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := s.pinned
			balancer := s.balance(t, c.pick)
			cfg.Endpoints = []string{balancer}
			outside := e2e.Transport{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
				if address == balancer {
					return new(net.Dialer).DialContext(ctx, network, address)
				}
				if c.drops {
					<-ctx.Done()
				}
				return nil, errors.New("no route")
			}}
			path := newPath()
			put(t, connect(t, cfg, outside), path, "balanced")
			wantValue(t, connect(t, cfg, outside), path, 1, "balanced")

			cfg = p.config()
			cfg.Endpoints = []string{balancer}
			job := connect(t, cfg, outside)
			must(t, job.RevokeSelf(t.Context())) // Its second pass must find the members too.
			wantValue(t, job, path, 1, "balanced")
		})
	}
}
