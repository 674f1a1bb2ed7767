package node

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/dsvault/dsv/internal/base/address"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// probeTimeout bounds a probe.
const probeTimeout = 3 * time.Second

// Probe checks whether the node of this configuration, on this machine, is ready. It returns nil if /readyz succeeds,
// and otherwise an error with the response. `dsvnode probe` and a container's health check run it.
func Probe(ctx context.Context, c config.Config) error {
	tls, err := identity.HTTPClientTLS(c.APIIdentity.CA)
	if err != nil {
		return err
	}
	tls.ServerName, _, _ = net.SplitHostPort(c.Self().API) // Check has refused any other form
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address.Loopback(c.API.Listen)+"/readyz?verbose", nil)
	if err != nil {
		return err
	}
	tr := &http.Transport{TLSClientConfig: tls, DisableKeepAlives: true}
	resp, err := tr.RoundTrip(req)
	if err != nil {
		return fmt.Errorf("probe: %w", err)
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		body, _ := io.ReadAll(io.LimitReader(resp.Body, 16<<10))
		return fmt.Errorf("probe: not ready (%s): %s", resp.Status, body)
	}
	return nil
}

// ProbeKeeper checks whether the keeper that listens at an address of this machine accepts connections. A keeper
// serves only nodes, so nothing more can be checked.
func ProbeKeeper(ctx context.Context, listen string) error {
	conn, err := (&net.Dialer{Timeout: probeTimeout}).DialContext(ctx, "tcp", address.Loopback(listen))
	if err != nil {
		return fmt.Errorf("probe: %w", err)
	}
	return conn.Close()
}
