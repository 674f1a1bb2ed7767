package balancer

import (
	"bufio"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

// TestTraffic puts the balancers before a cluster that runs already.
func TestTraffic(t *testing.T) {
	c := startWithoutName(t, cluster.Options{})
	if showsSharedName(c, 0) == nil {
		t.Fatal("a node has the balancer's name before it was added")
	}
	addSharedName(t, c)
	for i := range c.Nodes() {
		must(t, c.Node(i).Hangup())
		eventually(t, func() error { return showsSharedName(c, i) })
	}

	forBoth(t, c, c.Endpoints(), func(t *testing.T, b *balancer) {
		t.Run("largest value", b.passesLargestValue)
		t.Run("watch", b.passesWatch)
		t.Run("dsvctl", b.servesDsvctl)
		t.Run("audit", b.hidesCallersAddress)
	})

	t.Run("a certificate without the name", func(t *testing.T) {
		nodes := c.Endpoints()
		nodes[0] = serveTLS(t, c.Layout().Keeper("k1"), func(_ http.ResponseWriter, r *http.Request) {
			t.Errorf("a server without the balancer's name got %s %s", r.Method, r.URL)
		})
		forBoth(t, c, nodes, func(t *testing.T, b *balancer) { steadily(t, b.caller(t, newConnections).create) })
	})
}

func (b *balancer) passesLargestValue(t *testing.T) {
	c := b.caller(t, keepAlive)
	c.header.Set("Accept", "application/octet-stream")
	value := strings.Repeat(b.program[:1], dsv.MaxValue)
	for _, chunked := range []bool{false, true} {
		eventually(t, func() error {
			var body io.Reader = strings.NewReader(value)
			if chunked {
				body = io.NopCloser(body)
			}
			_, err := c.send(http.MethodPut, secrets+"LARGE?upsert=true", body)
			return err
		})
	}
	eventually(t, func() error {
		got, err := c.call(http.MethodGet, secrets+"LARGE", "")
		if err == nil && got != value {
			t.Errorf("another value came back, of %d bytes", len(got))
		}
		return err
	})
	if strings.Contains(readFile(t, b.file("output")), "temporary file") {
		t.Error("the balancer wrote a value to its disk")
	}
}

func (b *balancer) passesWatch(t *testing.T) {
	c := b.caller(t, keepAlive)
	eventually(t, func() error {
		stream, err := c.open(http.MethodGet, namespace+"/watch", nil)
		if err != nil {
			return err
		}
		defer stream.Body.Close()
		if err := c.put("WATCHED"); err != nil {
			return err
		}
		for lines := bufio.NewScanner(stream.Body); lines.Scan(); {
			if strings.Contains(lines.Text(), "WATCHED") {
				return nil
			}
		}
		return fmt.Errorf("the watch ended without the change: %s", stream.Status)
	})
}

// ctl runs a dsvctl that knows only the balancer.
func (b *balancer) ctl(t *testing.T, env []string, args ...string) (string, error) {
	cmd := b.cluster.Ctl(t.Context(), args...)
	cmd.Env = append(cmd.Env, "DSV_ADDR="+b.url(), "DSV_CA="+b.ca)
	cmd.Env = append(cmd.Env, env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("dsvctl %q: %w\n%s", args, err, out)
	}
	return string(out), nil
}

// newToken returns the variable that gives dsvctl a new token with all verbs.
func (b *balancer) newToken(t *testing.T, flags ...string) (variable string) {
	eventually(t, func() error {
		name := strings.ToLower(rand.Text())
		variable = "DSV_TOKEN_FILE=" + b.file(name)
		args := []string{"token", "create", "--name", name, "--out", b.file(name), "--prefix", "shop",
			"--verb", strings.Join(auth.AllVerbs.Names(), ",")}
		_, err := b.ctl(t, nil, append(args, flags...)...)
		return err
	})
	return variable
}

func (b *balancer) servesDsvctl(t *testing.T) {
	c := b.caller(t, keepAlive)
	eventually(t, func() error { return c.put("READ") })
	get := func(env ...string) error {
		_, err := b.ctl(t, env, "secret", "get", "shop/prod:READ")
		return err
	}
	eventually(t, func() error { return get() })

	fingerprint, err := b.cluster.Fingerprint()
	must(t, err)
	endToEnd := []string{b.newToken(t, "--end-to-end"), "DSV_FINGERPRINT=" + fingerprint}
	if b.program == "haproxy" {
		eventually(t, func() error { return get(endToEnd...) })
		return
	}
	eventually(t, func() error {
		_, err := b.ctl(t, endToEnd, "secret", "get", "shop/prod:READ", "--timeout", "2s")
		if err == nil {
			t.Fatal("an end-to-end client has accepted a balancer that ends TLS")
		}
		if !strings.Contains(err.Error(), "a proxy ends TLS") {
			return err
		}
		return nil
	})
}

func (b *balancer) hidesCallersAddress(t *testing.T) {
	id := rand.Text()
	c := b.caller(t, keepAlive)
	c.header.Set("X-Request-Id", id)
	c.header.Set("X-Forwarded-For", callerAddress)
	eventually(t, func() error { return c.put("AUDITED") })
	auditor := []string{b.newToken(t)}
	eventually(t, func() error {
		events, err := b.ctl(t, auditor, "audit", "list", "shop/prod:AUDITED", "-o", "json")
		if err != nil {
			return err
		}
		if !strings.Contains(events, id) || !strings.Contains(events, "127.0.0.1") || strings.Contains(events, callerAddress) {
			return fmt.Errorf("want the request %s from the balancer's address, and got:\n%s", id, events)
		}
		return nil
	})
	if b.program != "nginx" {
		return
	}
	for line := range strings.Lines(readFile(t, b.file("dsv.log"))) {
		if strings.Contains(line, id) && strings.Contains(line, callerAddress) {
			return
		}
	}
	t.Error("nginx has not logged the request's ID with the caller's address")
}
