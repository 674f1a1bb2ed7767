package node

import (
	"crypto/tls"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/configtest"
)

// handshake returns the client's view of a connection. Its version is 0 if the server refuses.
func handshake(server, client *tls.Config) tls.ConnectionState {
	near, far := net.Pipe()
	done := make(chan error)
	go func() { done <- tls.Server(far, server).Handshake() }()
	client.InsecureSkipVerify = true
	conn := tls.Client(near, client)
	err := conn.Handshake()
	_ = near.Close()
	<-done
	if err != nil {
		return tls.ConnectionState{}
	}
	return conn.ConnectionState()
}

func TestVersionsOfTLSOnTheAPIPort(t *testing.T) {
	ca, err := identity.NewCA("prod", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	id, err := identity.Load(configtest.Issue(t, ca, t.TempDir(), identity.RoleNode, "n1"))
	if err != nil {
		t.Fatal(err)
	}
	creds := &credentials{id: id, apiID: id, memberKey: identity.NewKey()}
	cfg := config.Default()
	usual := creds.apiTLS(cfg)
	cfg.API.RequireTLS13 = true
	strict := creds.apiTLS(cfg)

	for _, c := range []struct {
		server        *tls.Config
		protocol      string
		offered, want uint16
	}{
		{usual, "http/1.1", tls.VersionTLS13, tls.VersionTLS13},
		{usual, "http/1.1", tls.VersionTLS12, tls.VersionTLS12},
		{usual, "http/1.1", tls.VersionTLS11, 0},
		{usual, custodian.Protocol, tls.VersionTLS13, tls.VersionTLS13},
		{usual, custodian.Protocol, tls.VersionTLS12, 0},
		{usual, recovery.Protocol, tls.VersionTLS12, 0},
		{strict, "http/1.1", tls.VersionTLS13, tls.VersionTLS13},
		{strict, "http/1.1", tls.VersionTLS12, 0},
	} {
		client := &tls.Config{MinVersion: tls.VersionTLS10, MaxVersion: c.offered, NextProtos: []string{c.protocol}}
		if got := handshake(c.server, client).Version; got != c.want {
			t.Errorf("%s up to %x, strict %t: got version %x, want %x", c.protocol, c.offered, c.server == strict, got, c.want)
		}
	}

	for _, suite := range slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites()) {
		client := &tls.Config{
			MaxVersion:         tls.VersionTLS12,
			CipherSuites:       []uint16{suite.ID},
			ClientSessionCache: tls.NewLRUClientSessionCache(1),
		}
		isAEAD := strings.Contains(suite.Name, "GCM") || strings.Contains(suite.Name, "POLY1305")
		want := isAEAD && strings.Contains(suite.Name, "ECDHE_ECDSA")
		if got := handshake(usual, client).HandshakeComplete; got != want {
			t.Errorf("%s: accepted is %t", suite.Name, got)
		}
		if handshake(usual, client).DidResume {
			t.Errorf("%s: a session was resumed", suite.Name)
		}
	}
}
