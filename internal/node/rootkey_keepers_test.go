package node

import (
	"context"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/address"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/tests/kit/configtest"
	"github.com/dsvault/dsv/tests/kit/memnet"
)

// startKeeper starts a keeper that holds nothing. stop ends it.
func startKeeper(t *testing.T, network *memnet.Net, addr string) (stop func()) {
	t.Helper()
	l, err := network.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	s, err := keeper.NewServer(keeper.ServerConfig{Listener: l, Insecure: true})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	return func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

// holdsShare asks a keeper whether it holds a share of node n1.
func holdsShare(t *testing.T, dial func(context.Context, string, string) (net.Conn, error), addr string) bool {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodHead, "http://"+addr+"/v1/share", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Dsv-Node", "n1")
	resp, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	return resp.Header.Get("Dsv-Generation") != "0"
}

// A node that has its root key but waits for the log keeps its keepers filled:
// when each of them restarts meanwhile, the key is not lost.
func TestKeepersGetTheirSharesBeforeTheNodeIsUnsealed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		cfg, err := config.Parse([]byte(configtest.Good()), t.TempDir(), nil)
		if err != nil {
			t.Fatal(err)
		}
		stops := make([]func(), len(cfg.Keepers.Keepers))
		for i, k := range cfg.Keepers.Keepers {
			stops[i] = startKeeper(t, network, k.Addr)
		}
		key := dsv.SecretOf(make([]byte, 32))
		n, err := New(cfg, Environment{Insecure: true, Listen: network.Listen, Dial: network.DialFrom("n1"), Memory: true, LogKey: key, GossipKey: key, MemberKey: key})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		n.cancel = cancel
		n.wg.Go(func() { _ = n.unseal(ctx, keeper.ObtainOptions{NewDirectory: true}) })
		time.Sleep(time.Minute) // no broker answers
		for i, k := range cfg.Keepers.Keepers {
			stops[i]()
			stops[i] = startKeeper(t, network, k.Addr)
			time.Sleep(10 * time.Second)
			if !holdsShare(t, network.DialFrom("test"), k.Addr) {
				t.Errorf("keeper %s restarted and was not given its share", k.Keeper)
			}
		}
		if err := n.Close(); err != nil {
			t.Error(err)
		}
		for _, stop := range stops {
			stop()
		}
	})
}

// Nodes tell each other the addresses of their keepers, in messages of bounded size.
func TestAHostIsShort(t *testing.T) {
	if !address.IsHost("fe80::1%eth0") || address.IsHost("fe80::1%"+strings.Repeat("x", 300)) {
		t.Error("the zone of an address counts as a part of it")
	}
}
