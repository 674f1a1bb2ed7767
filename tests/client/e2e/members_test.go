package e2e_test

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	protocol "github.com/dsvault/dsv/internal/protocol/e2e"
)

func TestOneEndpointIsEnoughAndConnectionsAreKept(t *testing.T) {
	var dials atomic.Int64
	c := pinned(t, client.Config{Endpoints: started.Endpoints()[:1]}, e2e.Transport{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		dials.Add(1)
		return new(net.Dialer).DialContext(ctx, network, address)
	}})
	p := in(fresh("safe"), "K")
	must(c.Put(t.Context(), p, text("v"), nil))
	const reads = 100
	for range reads {
		must(c.Get(t.Context(), p, nil))
	}
	if dials.Load() >= reads {
		t.Errorf("%d connections for %d reads", dials.Load(), reads)
	}
}

// At each step in turn, the first member that is asked hangs until the test ends.
func TestAMemberThatHangsStallsNoCall(t *testing.T) {
	for _, step := range []string{protocol.PathBegin, protocol.PathPrepare, protocol.PathCommit, protocol.PathOutcome, protocol.PathRead, "/secrets", "/watch"} {
		var hanging atomic.Value
		c := pinned(t, client.Config{}, before(func(member dsv.NodeID, r *http.Request) error {
			if strings.HasSuffix(r.URL.Path, step) {
				hanging.CompareAndSwap(nil, member)
			}
			if hanging.Load() == member {
				<-t.Context().Done()
			}
			return t.Context().Err()
		}))
		p := in(fresh("safe"), "K")
		must(c.Create(t.Context(), p, text(step), nil))
		got := must(c.Get(t.Context(), p, nil))
		must(c.List(t.Context(), p.NS, nil))
		must(c.Watch(t.Context(), p.NS, "", nil))
		if !got.Value.Equal(text(step)) || got.Version != 1 || hanging.Load() == nil {
			t.Errorf("%s: got %+v, while %v hangs", step, got, hanging.Load())
		}
	}
}

func TestUnreachableMembersAreNamed(t *testing.T) {
	p := in(fresh("safe"), "K")
	must(endToEnd(t).Create(t.Context(), p, text("v"), nil))
	without := func(members int) *client.Client {
		return pinned(t, client.Config{Once: true}, e2e.Transport{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			_, port, _ := net.SplitHostPort(address)
			if slices.ContainsFunc(started.Endpoints()[:members], func(e string) bool { return strings.HasSuffix(e, ":"+port) }) {
				return nil, errors.New("no route")
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		}})
	}
	_, err := without(2).Put(t.Context(), p, text("w"), nil)
	wantError(t, err, dsv.CodeWriteQuorum, "nothing took effect", "n1: no route", "n2: no route", "must reach each node")
	if got := must(without(2).Get(t.Context(), p, nil)); !got.Value.Equal(text("v")) {
		t.Errorf("a failed write has taken effect: %+v", got)
	}
	_, err = without(3).Get(t.Context(), p, nil)
	wantError(t, err, client.CodeUnreachable, "n1: no route", "n3: no route", "must reach each node")
}

func TestALostCommitLeavesTheOutcomeUnknown(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c := pinned(t, client.Config{}, before(func(_ dsv.NodeID, r *http.Request) error {
		if r.URL.Path == protocol.PathCommit {
			cancel()
		}
		return ctx.Err()
	}))
	_, err := c.Create(ctx, in(fresh("safe"), "K"), text("v"), nil)
	wantError(t, err, dsv.CodeOutcomeUnknown)
	if o := must(endToEnd(t).Operation(t.Context(), must(dsv.ParseTxID(dsv.AsError(err).Operation)))); o.State == dsv.Committed {
		t.Errorf("got %+v", o)
	}
}

func TestNothingFallsBackToAGateway(t *testing.T) {
	c := pinned(t, client.Config{}, before(func(_ dsv.NodeID, r *http.Request) error {
		if r.URL.Path != protocol.PathConfig && r.URL.Path != protocol.PathBegin {
			t.Errorf("%s was sent", r.URL.Path)
		}
		return nil
	}))
	_, err := c.Status(t.Context())
	wantError(t, err, client.CodeNeedsGateway)
	_, err = c.LoginAppRole(t.Context(), "role", text("secret"))
	wantError(t, err, client.CodeNeedsGateway)
	for _, method := range []string{http.MethodGet, http.MethodPut} {
		_, _, err = c.Raw(t.Context(), client.RawRequest{Method: method, Path: "/v1/ns/safe/secrets/K"})
		wantError(t, err, client.CodeNeedsGateway)
	}
	_, err = c.Put(t.Context(), in(fresh("open"), "K"), text("v"), nil)
	wantError(t, err, dsv.CodeUnprotected)
	_, err = ordinary(t).LookupChild(t.Context(), dsv.TokenRef{Token: started.EndToEndToken()})
	wantError(t, err, dsv.CodeInvalid, "never sent")
}

func TestWrongSettingsAreRefused(t *testing.T) {
	token, fingerprint, connect := started.EndToEndToken(), started.Fingerprint(), e2e.Transport{}.Connect
	for words, cfg := range map[string]client.Config{
		"DSV_FINGERPRINT":    {Token: token, Connect: connect},
		"package client/e2e": {Token: token, Fingerprint: fingerprint},
		"64 characters":      {Token: token, Fingerprint: fingerprint[1:], Connect: connect},
		"--end-to-end":       {Token: dsv.SecretOf(exported("DSV_TOKEN")), Fingerprint: fingerprint, Connect: connect},
	} {
		cfg.Endpoints = started.Endpoints()
		_, err := client.New(cfg)
		wantError(t, err, dsv.CodeInvalid, words)
	}
	whoami := func(cfg client.Config) error {
		_, err := pinned(t, cfg, e2e.Transport{}).WhoAmI(t.Context())
		return err
	}
	wantError(t, whoami(client.Config{Fingerprint: strings.Repeat("0", 64)}), client.CodeFingerprint, "dsvctl protect")
	wantError(t, whoami(client.Config{Token: text("e2e." + string(exported("DSV_TOKEN")))}), dsv.CodeAdministration, "not an end-to-end token")
	otherSecret := auth.Token{ID: must(auth.ParseToken(token.Reveal())).ID, Secret: auth.NewToken().Secret}
	wantError(t, whoami(client.Config{Token: otherSecret.EndToEndText()}), dsv.CodeUnauthenticated, "does not know the token")
}

func TestReadersAndWritersOfOneSecret(t *testing.T) {
	c, p := endToEnd(t), in(fresh("safe"), "K")
	lists.Parallel(make([]int, 4), func(int, int) {
		for range 10 {
			value := text(rand.Text())
			w := must(c.Put(t.Context(), p, value, nil))
			got := must(c.Get(t.Context(), p, nil))
			if got.Version < w.Version || (got.Version == w.Version) != got.Value.Equal(value) {
				t.Errorf("wrote version %d, and read %+v", w.Version, got)
			}
		}
	})
	if got := must(c.Head(t.Context(), p, nil)); got.Version != 40 {
		t.Errorf("40 writes have made %d versions", got.Version)
	}
}
