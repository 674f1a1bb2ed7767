package main

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/tests/kit/long"
)

// A keeper that is started without any argument but its address stays within 64 MB under
// a flood, and answers its nodes. Unauthenticated clients open connections and send nothing, or show
// certificates of 200 kB; 20 nodes send endless bodies on as many connections as they get.
func TestKeeperUnderAFlood(t *testing.T) {
	long.Only(t)
	ca, err := identity.NewCA("prod", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	writeIdentity(t, ca, identity.RoleKeeper, "k1", dir)
	addr := loopback(freePorts(t, 1)[0])
	cmd := exec.CommandContext(t.Context(), "dsvnode", "keeper", "--listen", addr)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "DSV_CA=of-dsvctl.crt")
	out, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	until(t, lines, "keeper listening")
	go func() {
		for lines.Scan() {
		}
	}()

	good := nodeTransport(t, ca, "n1", "127.0.0.1")
	share := strings.Repeat("s", 300)
	if err := sendRequest(t.Context(), good, http.MethodPut, addr, strings.NewReader(share)); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var flood sync.WaitGroup
	certificate := hugeCertificate(t)
	for i := range 20 {
		bad := nodeTransport(t, ca, fmt.Sprint("bad", i), "127.0.0.2")
		for range 20 {
			flood.Go(func() { openIdleConnections(ctx, addr) })
			flood.Go(func() {
				for yieldBriefly(ctx) {
					_ = sendRequest(ctx, bad, http.MethodPut, addr, endless{ctx})
				}
			})
		}
		flood.Go(func() { sendHugeCertificate(ctx, addr, certificate) })
	}
	slowest := time.Duration(0)
	for start := time.Now(); time.Since(start) < 3*time.Second; {
		good.CloseIdleConnections() // it must get in again
		began := time.Now()
		for err := sendRequest(ctx, good, http.MethodGet, addr, nil); err != nil; err = sendRequest(ctx, good, http.MethodGet, addr, nil) { // as a node does
			if time.Since(began) > 20*time.Second {
				t.Fatal(err)
			}
		}
		slowest = max(slowest, time.Since(began))
	}
	most, now := memory(t, cmd.Process.Pid, "VmHWM"), memory(t, cmd.Process.Pid, "VmRSS")
	stop()
	flood.Wait()
	t.Logf("most %d kB, at the end %d kB, slowest answer %v", most, now, slowest)
	if most > 64<<10 {
		t.Errorf("the keeper took %d kB of memory", most)
	}
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
}

func writeIdentity(t *testing.T, ca *identity.CA, role identity.Role, name, dir string) identity.Files {
	t.Helper()
	f := identity.Files{CA: filepath.Join(dir, "ca.crt"), Cert: filepath.Join(dir, "tls.crt"), Key: filepath.Join(dir, "tls.key")}
	cert, key, err := ca.Issue(role, name, []string{"127.0.0.1"}, time.Hour)
	if err == nil {
		err = identity.WriteFiles(f, ca.PEM(), cert, key)
	}
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// nodeTransport returns a client with a node's certificate, whose connections come from an address.
func nodeTransport(t *testing.T, ca *identity.CA, name, from string) *http.Transport {
	t.Helper()
	id, err := identity.Load(writeIdentity(t, ca, identity.RoleNode, name, t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	return &http.Transport{DialContext: dialer(from).DialContext, TLSClientConfig: id.ClientTLS(id.ID().Peer(identity.RoleKeeper, "k1"))}
}

func dialer(from string) *net.Dialer {
	return &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}, Timeout: 5 * time.Second}
}

func sendRequest(ctx context.Context, client *http.Transport, method, addr string, body io.Reader) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "https://"+addr+"/v1/share", body)
	if err != nil {
		return err
	}
	req.Header.Set("Dsv-Generation", "1")
	resp, err := client.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode >= 300 {
		return fmt.Errorf("%s: %s", method, resp.Status)
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return err
}

// yieldBriefly leaves the processor to the keeper for a moment; false once ctx has ended.
func yieldBriefly(ctx context.Context) bool {
	select {
	case <-time.After(time.Second):
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}

// openIdleConnections opens connections and waits until they are closed.
func openIdleConnections(ctx context.Context, addr string) {
	for yieldBriefly(ctx) {
		if conn, err := dialer("127.0.0.2").DialContext(ctx, "tcp", addr); err == nil {
			wait(ctx, conn)
		}
	}
}

func wait(ctx context.Context, conn net.Conn) {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	_, _ = io.Copy(io.Discard, conn)
	_ = conn.Close()
}

// sendHugeCertificate connects with the oversized certificate c.
func sendHugeCertificate(ctx context.Context, addr string, c tls.Certificate) {
	for yieldBriefly(ctx) {
		conn, err := dialer("127.0.0.2").DialContext(ctx, "tcp", addr)
		if err != nil {
			continue
		}
		wait(ctx, tls.Client(conn, &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{c}}))
	}
}

func hugeCertificate(t *testing.T) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour),
		ExtraExtensions: []pkix.Extension{{Id: []int{1, 2, 3}, Value: make([]byte, 200<<10)}}}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

// endless is a body that drips.
type endless struct{ context.Context }

func (e endless) Read(b []byte) (int, error) {
	select {
	case <-e.Done():
		return 0, e.Err()
	case <-time.After(10 * time.Millisecond):
		return len(b), nil
	}
}

// memory is a figure of /proc/PID/status in kB.
func memory(t *testing.T, pid int, name string) (kB int) {
	t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(b), name+":")
	if _, err := fmt.Sscan(rest, &kB); err != nil {
		t.Fatal(name, err)
	}
	return kB
}
