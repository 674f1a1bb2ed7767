package e2e

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
)

// dialWithProxy connects to an address, through the proxy that the environment names for it.
func dialWithProxy(ctx context.Context, network, address string) (net.Conn, error) {
	proxy, err := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: "https", Host: address}})
	switch {
	case err != nil:
		return nil, err
	case proxy == nil:
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	tunnel, err := openTunnel(ctx, proxy, address)
	if err != nil {
		return nil, fmt.Errorf("proxy %s: %w", proxy.Host, err)
	}
	return tunnel, nil
}

// openTunnel asks an HTTP proxy for a connection to an address.
func openTunnel(ctx context.Context, proxy *url.URL, address string) (tunnel net.Conn, err error) {
	at := net.JoinHostPort(proxy.Hostname(), cmp.Or(proxy.Port(), proxy.Scheme))
	switch proxy.Scheme {
	case "http":
		tunnel, err = new(net.Dialer).DialContext(ctx, "tcp", at)
	case "https":
		tunnel, err = new(tls.Dialer).DialContext(ctx, "tcp", at)
	default:
		err = errors.New("HTTPS_PROXY must begin with http:// or https://")
	}
	if err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	err = tunnel.SetDeadline(deadline)
	if err == nil {
		err = sendConnect(tunnel, proxy.User, address)
	}
	if err != nil {
		tunnel.Close()
		return nil, err
	}
	return tunnel, nil
}

func sendConnect(proxy net.Conn, user *url.Userinfo, address string) error {
	req := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: address}, Host: address, Header: http.Header{}}
	if user != nil {
		password, _ := user.Password()
		req.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	if err := req.Write(proxy); err != nil {
		return err
	}
	// The buffer cannot swallow any bytes of the member, since in TLS the client sends first.
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(proxy, maxHeaderSize)), req)
	if err == nil && resp.StatusCode != http.StatusOK {
		return fmt.Errorf("it refuses a tunnel to %s with status %d", address, resp.StatusCode)
	}
	return err
}
