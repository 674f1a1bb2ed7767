package integration

import (
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/tests/kit/long"
)

// A node whose member key was replaced still has its address and its certificate. Commands that find that address by
// themselves send no token there, and still reach the other members.
func TestNoTokenGoesToAFormerMember(t *testing.T) {
	long.Slow(t)
	embeddedOnly(t)
	w := ownWorld(t, "former", 5)
	lay := w.Layout()
	ctl := func(line string) (string, int) {
		cmd := w.Ctl(t.Context(), strings.Fields(line)...)
		cmd.Env = append(cmd.Env, "DSV_ADDR="+w.Endpoint(1))
		return exitOf(t, cmd)
	}
	seed, err := identity.ReadKeyFile(lay.MemberKey("n1"))
	if err := errors.Join(err, w.Node(0).Kill()); err != nil {
		t.Fatal(err)
	}
	out, code := ctl("nodes new-key n1 --yes --dir " + lay.Dir + " --with " + lay.OperatorKey(1))
	if mark := filepath.Join(lay.Dir, "stolen", "127.0.0.1"); code != 0 || !strings.Contains(out, "create the file "+mark) {
		t.Fatalf("exit code %d\n%s", code, out)
	}
	gotToken := w.standIn(t, ed25519.NewKeyFromSeed(seed.Reveal()))

	keepers := lists.Map(w.Topology().Keepers.Keepers, func(k dsv.KeeperAddress) string { return string(k.Keeper) + "=" + k.Addr })
	const refusal = "could not prove that it has the current member key of n1"
	for _, c := range []struct {
		line, says string
		code       int
	}{
		{"keys rotate n1", refusal, 5},
		{"keepers reshare --threshold 2 --keepers " + strings.Join(keepers, ","), "n5  3 keepers hold", 5},
		{"store verify", refusal, 6},
		{"status", "DEGRADED", 6},
		{"store verify n3", "ok", 0},
		{"protect a --dry-run --token-file none --dir " + lay.Dir, "would protect a", 0},
	} {
		out, code := ctl(c.line)
		if leaked := gotToken.Swap(false); leaked || code != c.code || !strings.Contains(out, c.says) {
			t.Errorf("%s: a token was sent: %v, exit code %d, want %d\n%s", c.line, leaked, code, c.code, out)
		}
	}
}

// standIn answers at the address of n1, with its certificate and a member key. It passes the question for the CONFIGs
// on to n2, refuses all others, and notes whether one had a token.
func (w *world) standIn(t *testing.T, member ed25519.PrivateKey) *atomic.Bool {
	files := setup.Identity(w.Layout().Node("n1"))
	certificate, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		t.Fatal(err)
	}
	conf := &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if slices.Contains(hello.SupportedProtos, e2e.Protocol) {
			return e2e.ServerTLS(member), nil
		}
		return &tls.Config{Certificates: []tls.Certificate{certificate}}, nil
	}}
	listener, err := tls.Listen("tcp", strings.TrimPrefix(w.Endpoint(0), "https://"), conf)
	if err != nil {
		t.Fatal(err)
	}
	n2 := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: strings.TrimPrefix(w.Endpoint(1), "https://")})
	n2.Transport = &http.Transport{TLSClientConfig: e2e.ClientTLS(member), DisableKeepAlives: true}
	gotToken := new(atomic.Bool)
	server := &http.Server{ErrorLog: log.New(io.Discard, "", 0), Handler: http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			gotToken.Store(true)
		}
		if r.URL.Path == e2e.PathConfig {
			n2.ServeHTTP(out, r)
			return
		}
		out.WriteHeader(http.StatusForbidden)
	})}
	served := make(chan error)
	go func() { served <- server.Serve(listener) }()
	t.Cleanup(func() {
		_ = server.Close()
		<-served
	})
	return gotToken
}
