package audit_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"os"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

// behindProxies has n4 believe this machine's X-Forwarded-For, and n5 its PROXY protocol.
func behindProxies(c *cluster.Cluster, i int) error {
	key := map[int]string{3: "forwarded_for_from", 4: "proxy_protocol_from"}[i]
	if key == "" {
		return nil
	}
	file := c.Layout().NodeConfig(c.NodeID(i))
	var all map[string]any
	if err := yaml.Unmarshal(crypt.Must(os.ReadFile(file)), &all); err != nil {
		return err
	}
	api, _ := all["api"].(map[string]any)
	if api == nil {
		api = map[string]any{}
	}
	api[key] = config.Networks{"127.0.0.1"}
	all["api"] = api
	return os.WriteFile(file, crypt.Must(yaml.Marshal(all)), 0o600)
}

func (w *world) addresses(t *testing.T) {
	w.store(t, "proxied", 4)
	token := w.issue(t, "proxied", "proxied", "read")
	forwarded := []string{"X-Forwarded-For", "198.51.100.1, 192.0.2.9"}
	w.expect(t, 200, 0, token, get("proxied", 0), forwarded...)
	w.expect(t, 200, 3, token, get("proxied", 1), forwarded...)
	w.expect(t, 200, 3, token, "GET /v1/proxied/data/K2", forwarded...)

	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err == nil {
			_, err = io.WriteString(conn, "PROXY TCP4 192.0.2.10 127.0.0.1 1 8400\r\n")
		}
		return conn, err
	}
	relayed := *w
	relayed.http = &http.Client{Transport: &http.Transport{TLSClientConfig: w.Roots(), DialContext: dial, DisableKeepAlives: true}}
	relayed.expect(t, 200, 4, token, get("proxied", 3), forwarded...)
	relayed.expect(t, 0, 0, token, get("proxied", 3))

	has(t, w.ctl(t, 0, "audit", "list", "-n", "proxied"), "!198.51.100.1",
		"K0 1 ok 1 127.0.0.1 n1", "K1 1 ok 1 192.0.2.9 n4", "K2 1 ok 1 192.0.2.9 n4", "K3 1 ok 1 192.0.2.10 n5")
}
