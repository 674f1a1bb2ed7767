package integration

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/long"
)

// serial is that of the certificate which node i shows to a new connection.
func (w *world) serial(i int) (string, error) {
	conn, err := tls.Dial("tcp", strings.TrimPrefix(w.Endpoint(i), "https://"), &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		return "", err
	}
	defer func() { _ = conn.Close() }()
	return conn.ConnectionState().PeerCertificates[0].SerialNumber.String(), nil
}

// renewed runs something that renews certificates, and waits until every node shows a new
// one.
func (w *world) renewed(t *testing.T, renew func()) {
	t.Helper()
	var before []string
	for i := range w.Nodes() {
		s, err := w.serial(i)
		if err != nil {
			t.Fatal(err)
		}
		before = append(before, s)
	}
	renew()
	for i := range w.Nodes() {
		until(t, fmt.Sprintf("%s shows a new certificate", w.NodeID(i)), func() error {
			s, err := w.serial(i)
			if err == nil && s == before[i] {
				err = fmt.Errorf("it shows the old one")
			}
			return err
		})
	}
}

// busy writes and reads, as an application does, until the returned function is called. Not
// one request may fail.
func (w *world) busy(t *testing.T) (stop func()) {
	t.Helper()
	cl, err := w.Client()
	if err != nil {
		t.Fatal(err)
	}
	return busyWith(t, cl, "BUSY")
}

// busyWith is busy for one client and key.
func busyWith(t *testing.T, cl *client.Client, key string) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	p, n := pathOf(t, "certs", key), 0
	var wg sync.WaitGroup
	wg.Go(func() {
		for ; ctx.Err() == nil; n++ {
			value := fmt.Sprint(n)
			if _, err := cl.Put(t.Context(), p, secret(value), nil); err != nil {
				t.Errorf("write %d: %v", n, err)
			}
			if f, err := cl.Get(t.Context(), p, nil); err != nil || text(f) != value {
				t.Errorf("read %d: %q, %v", n, text(f), err)
			}
		}
	})
	return func() {
		t.Helper()
		cancel()
		wg.Wait()
		t.Logf("%d writes and reads meanwhile", n)
	}
}

// said waits until a process has said words more than n times, and returns how often.
func (w *world) said(t *testing.T, name, words string, n int) int {
	t.Helper()
	count := 0
	until(t, fmt.Sprintf("%s says %q", name, words), func() error {
		b, err := os.ReadFile(filepath.Join(filepath.Dir(w.Layout().Dir), name+".log"))
		if count = strings.Count(string(b), words); err == nil && count <= n {
			err = fmt.Errorf("it said so %d times", count)
		}
		return err
	})
	return count
}

// changed runs dsvctl certs, and waits until every process has read its files again.
func (w *world) changed(t *testing.T, args ...string) {
	t.Helper()
	ctl(t, 0, append([]string{"certs", "--dir", w.Layout().Dir}, args...)...)
	all := map[string]*cluster.Process{"broker": w.Broker()}
	for i := range w.Nodes() {
		all[string(w.NodeID(i))] = w.Node(i)
	}
	for i := range w.Keepers() {
		all[fmt.Sprintf("k%d", i+1)] = w.Keeper(i)
	}
	const read = "the files were read again"
	for name, p := range all {
		before := w.said(t, name, read, -1)
		if err := p.Hangup(); err != nil {
			t.Fatal(err)
		}
		w.said(t, name, read, before)
	}
}

// A renewal fails no request of clients that do not retry, because nodes replace their connections without a gap.
func TestRenewalRefusesNoRequest(t *testing.T) {
	long.Slow(t)
	if onKafka() > 0 {
		t.Skip("Apache Kafka takes new certificates at a restart")
	}
	w := ownWorld(t, "renewal", 5)
	w.healthy(t)
	const connected, disconnected = "peer: connected", "peer: no connection"
	before := w.said(t, "n1", disconnected, -1)
	for i := range 3 {
		defer busyWith(t, w.at[i], fmt.Sprint("BUSY", i))()
	}
	for range 2 {
		connections := w.said(t, "n1", connected, -1)
		w.changed(t, "renew")
		w.said(t, "n1", connected, connections+w.Nodes()-2)
	}
	if after := w.said(t, "n1", disconnected, -1); after > before {
		t.Errorf("n1 has lost %d connections", after-before)
	}
}

// TestCertificates: they are renewed and their CA is changed while requests go on.
// When all have expired, nodes and keepers still give each other shares of root keys, and
// nothing else works; renewed by the book, everything does.
func TestCertificates(t *testing.T) {
	long.Only(t)
	if onKafka() > 0 {
		t.Skip("Apache Kafka takes new certificates at a restart")
	}
	w, err := start("certs", 5)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = w.Close() })
	w.tell(t)
	w.seed(t)
	w.healthy(t)
	w.refuses(t, filepath.Join(w.Layout().Keeper("k1"), "tls.crt"), "keeper k1: cannot take its certificate files")
	w.refuses(t, filepath.Join(w.Layout().Node("n2"), "tls.crt"), "n2 cannot load its certificate files")
	w.refuses(t, w.Layout().NodeConfig("n2"), "n2 has a fault in its configuration")
	w.refuses(t, filepath.Join(w.Layout().Node("n2"), "people.pub"), "n2 cannot load its file of key custodians")

	w.losesItsStore(t)

	stop := w.busy(t)
	w.renewed(t, func() { ctl(t, 0, "certs", "renew", "--dir", w.Layout().Dir) })
	w.changed(t, "authority", "add")
	stop()
	w.reloadCA(t)
	stop = w.busy(t)
	w.changed(t, "renew")
	ca := filepath.Join(w.Layout().Keeper("k1"), "ca.crt")
	both, err := os.ReadFile(ca)
	w.changed(t, "authority", "drop", "--yes")
	one, err2 := os.ReadFile(ca)
	for step, content := range [][]byte{both, one} { // nobody has carried it to k1 yet
		if err := errors.Join(err, err2, os.WriteFile(ca, content, 0o600), w.Keeper(0).Hangup()); err != nil {
			t.Fatal(err)
		}
		until(t, "status tells who trusts the old authority", func() error {
			s, err := w.at[0].Status(t.Context())
			if err == nil && strings.Contains(fmt.Sprint(s.Why), `k1: "2 authorities`) != (step == 0) {
				err = fmt.Errorf("it says %q", s.Why)
			}
			return err
		})
	}
	w.awaitConnected(t)
	stop()

	w.changed(t, "renew", "--certificate-life", "10s")
	for i := range w.Nodes() {
		until(t, fmt.Sprintf("%s reaches nobody", w.NodeID(i)), func() error {
			s, err := w.insecureStatus(i)
			if err == nil && !slices.ContainsFunc(s.Warnings, func(w string) bool { return strings.Contains(w, "keeper k1 ended") }) {
				err = fmt.Errorf("it warns of no keeper: %q", s.Warnings)
			}
			if err == nil && s.Reachable > 1 {
				err = fmt.Errorf("it reaches %d nodes", s.Reachable)
			}
			return err
		})
		until(t, fmt.Sprintf("%s is not ready", w.NodeID(i)), func() error {
			resp, err := unchecked.Get(w.Endpoint(i) + "/readyz")
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			if text, _ := io.ReadAll(resp.Body); resp.StatusCode != 503 || !strings.Contains(string(text), "[-]certificate") {
				return fmt.Errorf("%d %s", resp.StatusCode, text)
			}
			return nil
		})
	}
	ctl(t, 2, "status", "--addr", w.Endpoint(1), "--ca", w.Layout().CACert(), "--token-file", w.Layout().Token())
	collected := w.said(t, "n1", "root key collected", 0)
	if err := w.Node(0).Kill(); err != nil {
		t.Fatal(err)
	}
	w.ensure(t, w.Node(0))
	w.said(t, "n1", "root key collected", collected)
	until(t, "n1 is open and alone, without a log", func() error {
		s, err := w.insecureStatus(0)
		if err == nil && (s.Node != "n1" || s.Reachable > 1 || s.Log.Available) {
			err = fmt.Errorf("%s reaches %d nodes, log %v", s.Node, s.Reachable, s.Log.Available)
		}
		return err
	})
	kept := w.said(t, "k1", "keeping a share", 0)
	w.restartKeeper(t, 0)
	w.said(t, "k1", "keeping a share", kept+w.Nodes()-1)

	ctl(t, 0, "certs", "renew", "--dir", w.Layout().Dir)
	w.healthy(t)
	w.allSeeds(t)
}

// refuses spoils a file and restores it. For that time n1 and n2 tell of it.
func (w *world) refuses(t *testing.T, path, warning string) {
	t.Helper()
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for step, content := range [][]byte{[]byte("spoilt"), good} {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		for i := range 2 {
			until(t, fmt.Sprintf("%s knows of %s, step %d", w.NodeID(i), path, step), func() error {
				s, err := w.at[i].Status(t.Context())
				if err == nil && strings.Contains(strings.ReplaceAll(fmt.Sprint(s.Warnings, s.Why), "reports: `", ""), warning) != (step == 0) {
					err = fmt.Errorf("it warns of %q", s.Warnings)
				}
				return err
			})
		}
	}
}

// reloadCA gives the clients the current ca.crt.
func (w *world) reloadCA(t *testing.T) {
	t.Helper()
	for i := range w.at {
		cl, err := w.clientOf(i, dsv.Secret{})
		if err != nil {
			t.Fatal(err)
		}
		w.at[i] = cl
	}
}

var unchecked = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}}

// insecureStatus asks node i without a look at its certificate.
func (w *world) insecureStatus(i int) (s dsv.Status, err error) {
	token, err := w.Token()
	if err != nil {
		return s, err
	}
	req, err := http.NewRequest(http.MethodGet, w.Endpoint(i)+"/v1/cluster", nil)
	if err != nil {
		return s, err
	}
	req.Header.Set("Authorization", "Bearer "+string(token.Reveal()))
	resp, err := unchecked.Do(req)
	if err != nil {
		return s, err
	}
	defer func() { _ = resp.Body.Close() }()
	return s, json.NewDecoder(resp.Body).Decode(&s)
}

// losesItsStore moves the store of n2 away while it runs, and back. For that time no other node may stop.
func (w *world) losesItsStore(t *testing.T) {
	t.Helper()
	dir := filepath.Join(w.DataDir(1), "store")
	if err := os.Rename(dir, dir+".away"); err != nil {
		t.Fatal(err)
	}
	for i := range 2 {
		until(t, fmt.Sprintf("%s knows that n2 has no disk", w.NodeID(i)), func() error {
			s, err := w.at[i].Status(t.Context())
			if err == nil && (s.Margin != 1 || !strings.Contains(fmt.Sprint(s.Members[4].MustRun), "n2 is diskless")) {
				err = fmt.Errorf("margin %d: %q", s.Margin, s.Why)
			}
			return err
		})
	}
	if got := w.asker(t).do(t, 1, "GET", "/metrics", ""); !strings.Contains(got.body, "\ndsv_disk_free_bytes 0\n") {
		t.Error("no graph shows it")
	}
	if got := w.asker(t).do(t, 1, "GET", "/readyz?verbose", ""); got.status != http.StatusServiceUnavailable || !strings.Contains(got.body, "docs/runbooks/disk-damaged.md") {
		t.Errorf("a load balancer goes on sending writes there: %d %s", got.status, got.body)
	}
	if err := os.Rename(dir+".away", dir); err != nil {
		t.Fatal(err)
	}
	w.healthy(t)
}
