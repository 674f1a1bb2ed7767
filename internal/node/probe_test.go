package node

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/tests/kit/configtest"
)

func TestProbe(t *testing.T) {
	ca, err := identity.NewCA("prod", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	files := configtest.Issue(t, ca, t.TempDir(), identity.RoleNode, "n1")
	who, err := identity.Load(files)
	if err != nil {
		t.Fatal(err)
	}
	ready := http.StatusServiceUnavailable
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/readyz" {
			t.Errorf("asked for %s", r.URL)
		}
		w.WriteHeader(ready)
		_, _ = w.Write([]byte("[-]sealed"))
	}))
	s.Listener = tls.NewListener(s.Listener, who.HTTPServerTLS())
	s.Start()
	defer s.Close()
	c := config.Default()
	c.APIIdentity = files
	_, port, _ := net.SplitHostPort(s.Listener.Addr().String())
	c.API.Listen, c.Node.ID, c.Members = ":"+port, "n1", []config.Member{{ID: "n1", API: "127.0.0.1:8400"}}

	if err := Probe(t.Context(), c); err == nil || !strings.Contains(err.Error(), "sealed") {
		t.Errorf("a sealed node: %v", err)
	}
	ready = http.StatusOK
	if err := Probe(t.Context(), c); err != nil {
		t.Errorf("a ready node: %v", err)
	}
	c.Members[0].API = "vault9.example.com:8400"
	if err := Probe(t.Context(), c); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("a certificate of another host: %v", err)
	}
	s.Close()
	if err := Probe(t.Context(), c); err == nil {
		t.Error("nobody listens, and the probe says ready")
	}
}

func TestKeeperProbe(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	k := ln.Addr().String()
	if err := ProbeKeeper(t.Context(), k); err != nil {
		t.Error(err)
	}
	_ = ln.Close()
	if err := ProbeKeeper(t.Context(), k); err == nil {
		t.Error("nobody listens, and the probe says ready")
	}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	if err := ProbeKeeper(gone, k); err == nil {
		t.Error("the context had ended")
	}
}
