package e2e

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/tests/kit/memnet"
)

func TestARoundIsHedgedOnlyIfAMemberIsSlowerThanTheOthers(t *testing.T) {
	const fast, busy, hung = time.Millisecond, 1500 * time.Millisecond, time.Minute
	for name, tt := range map[string]struct {
		latencies []time.Duration
		requests  int32
		took      time.Duration
	}{
		"all are busy":   {[]time.Duration{busy, busy, 2 * busy, busy, busy}, 3, 2 * busy},
		"one hangs":      {[]time.Duration{fast, hung, fast, fast, fast}, 5, minHedge + fast},
		"the first hang": {[]time.Duration{hung, hung, hung, fast, fast, fast}, 6, maxHedge + fast},
	} {
		synctest.Test(t, func(t *testing.T) {
			var requests atomic.Int32
			began := time.Now()
			new(session).gather(t.Context(), round{
				members: make([]member, len(tt.latencies)),
				initial: 3,
				send: func(i int, to member) *reply {
					requests.Add(1)
					time.Sleep(tt.latencies[i])
					return &reply{from: to}
				},
				done: func(got replies) bool { return len(got) == 3 },
			})
			took := time.Since(began)
			time.Sleep(2 * hung)
			if requests.Load() != tt.requests || took != tt.took {
				t.Errorf("%s: %d requests in %v", name, requests.Load(), took)
			}
		})
	}
}

// The client asks its endpoints again after each failure, which must not cost a busy member further handshakes.
func TestAnEndpointKeepsItsSlowConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const address = "n1:8400"
		public, key, _ := ed25519.GenerateKey(nil)
		network := memnet.New()
		network.DelayBoth("client", "n1", 700*time.Millisecond)
		listener, err := network.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		config := e2e.ServerTLS(key)
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") })}
		go func() { _ = server.Serve(tls.NewListener(listener, config)) }()
		defer time.Sleep(time.Minute)
		defer server.Close()

		dials := 0
		transport := Transport{Dial: func(ctx context.Context, protocol, address string) (net.Conn, error) {
			dials++
			return network.DialFrom("client")(ctx, protocol, address)
		}}
		s := transport.newSession(client.Config{AttemptTimeout: client.DefaultAttemptTimeout})
		defer s.Close()
		s.tls = e2e.ClientTLS(key)
		s.balancers.claim(address, string(public))
		for range 3 {
			r := s.sendVia(t.Context(), &endpoint{s: s, address: address}, member{}, message{target: "/livez"})
			if !r.succeeded() {
				t.Fatal(r.failure)
			}
		}
		if dials != 1 || len(s.balancers.candidates()) > 0 {
			t.Errorf("%d connections, and %v may be balancers", dials, s.balancers.candidates())
		}
	})
}

func TestOverloadIsRetriedLaterAndApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(session)
		s.active.Store(new(cluster))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var waits []time.Duration
		last := time.Now()
		_ = s.retry(ctx, func(*cluster) error {
			waits = append(waits, time.Since(last))
			last = time.Now()
			return &dsv.Error{Kind: dsv.KindTooMany, Code: dsv.CodeTooMany, RetryAfter: time.Second}
		})
		shortest, longest := slices.Min(waits[1:]), slices.Max(waits[1:])
		if shortest < time.Second || longest >= 2*time.Second || shortest == longest {
			t.Errorf("it waits from %v to %v", shortest, longest)
		}
	})
}
