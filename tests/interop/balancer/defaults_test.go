package balancer

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/cluster"
)

// plainNginx is a reverse proxy as in nginx's manual. It buffers answers, and speaks HTTP/1.0 to the node.
const plainNginx = `server {
    listen 127.0.0.1:%d ssl;
    ssl_certificate dsv.crt;
    ssl_certificate_key dsv.key;
    ssl_protocols TLSv1.2 TLSv1.3;
    location / {
        proxy_pass %s;
    }
}
`

// plainHAProxy is the simple HTTP proxy of HAProxy's manual, with TLS on both sides.
const plainHAProxy = `global
    maxconn 256
defaults
    mode http
    timeout connect 5000ms
    timeout client 50000ms
    timeout server 50000ms
listen dsv
    bind 127.0.0.1:%d ssl crt %s
    server node %s ssl ca-file %s
`

// nginxWithPath sets up plainNginx with a path at the end of proxy_pass, which may be empty.
func nginxWithPath(path string) configuration {
	return func(b *balancer, t *testing.T) []string {
		writeFile(t, b.file("dsv.conf"), fmt.Sprintf(plainNginx, b.port, b.nodes[0]+path))
		return b.prepareNginx(t)
	}
}

func (b *balancer) configurePlainHAProxy(t *testing.T) []string {
	b.issueCertificate(t)
	writeFile(t, b.file("dsv.pem"), readFile(t, b.file("dsv.crt"))+readFile(t, b.file("dsv.key")))
	node := strings.TrimPrefix(b.nodes[0], "https://")
	writeFile(t, b.file("haproxy.cfg"), fmt.Sprintf(plainHAProxy, b.port, b.file("dsv.pem"), node, b.cluster.Layout().CACert()))
	return []string{"-db", "-f", b.file("haproxy.cfg")}
}

// TestDefaultSetups uses proxies whose owners have not read DSV's manual.
func TestDefaultSetups(t *testing.T) {
	c := startWithoutName(t, cluster.Options{})
	for program, configure := range map[string]configuration{"haproxy": (*balancer).configurePlainHAProxy, "nginx": nginxWithPath("")} {
		t.Run(program, func(t *testing.T) {
			b := startConfigured(t, c, program, c.Endpoints(), configure)
			t.Run("watch", b.passesWatch)
			t.Run("long poll", b.passesLongPoll)
			eventually(t, func() error {
				_, err := b.ctl(t, nil, "secret", "get", "shop/prod:POLLED")
				return err
			})
		})
	}
	t.Run("nginx that decodes paths", func(t *testing.T) {
		startConfigured(t, c, "nginx", c.Endpoints(), nginxWithPath("/")).explainsDecodedPaths(t)
	})
}

func (b *balancer) passesLongPoll(t *testing.T) {
	c := b.caller(t, keepAlive)
	c.header.Set("Accept", "application/json, text/plain, */*")
	eventually(t, func() error {
		start, err := c.open(http.MethodGet, namespace+"/watch", nil)
		if err != nil {
			return err
		}
		defer start.Body.Close()
		if err := c.put("POLLED"); err != nil {
			return err
		}
		changes, err := c.call(http.MethodGet, namespace+"/watch?from="+start.Header.Get("DSV-Position"), "")
		if err == nil && !strings.Contains(changes, `"key":"POLLED"`) {
			return fmt.Errorf("the poll lacks the change: %s", changes)
		}
		return err
	})
}

func (b *balancer) explainsDecodedPaths(t *testing.T) {
	advised := b.caller(t, keepAlive)
	advised.header.Set("X-DSV-Namespace", "shop/prod")
	eventually(t, func() error {
		_, err := advised.call(http.MethodPut, "/v1/ns/-/secrets/DECODED?upsert=true", "value")
		return err
	})
	eventually(t, func() error { return b.cluster.Ctl(t.Context(), "secret", "get", "shop/prod:DECODED").Run() })

	eventually(t, func() error {
		return failsWith(b.caller(t, keepAlive).get("DECODED"), "400 Bad Request", `"path_decoded"`, "X-DSV-Namespace")
	})
	for _, command := range []string{
		"secret get shop/prod:DECODED", "secret list shop/secrets:", "secret history shop/prod:", "run -n shop/prod -- true",
	} {
		eventually(t, func() error {
			_, err := b.ctl(t, nil, strings.Fields(command)...)
			if failsWith(err, "exit status 3") == nil {
				t.Fatalf("the exit code is that of an absent secret: %v", err)
			}
			return failsWith(err, "proxy_pass")
		})
	}
}

// failsWith returns nil if err has all of the texts.
func failsWith(err error, texts ...string) error {
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			return fmt.Errorf("want an error with %q, and got %v", text, err)
		}
	}
	return nil
}
