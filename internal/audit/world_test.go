// The tests of package audit_test prove the promises of the audit log on real processes, and measure what it costs a read.

package audit_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

var ctx = context.Background()

// value begins the value of every secret.
const value = "s3cr3t-v4lue"

type world struct {
	*cluster.Cluster
	client *client.Client
	http   *http.Client
	token  string // the everyday one
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func eventually(t testing.TB, f func() error) {
	t.Helper()
	must(t, cluster.Retry(ctx, 90*time.Second, f))
}

func start(t testing.TB, o cluster.Options) *world {
	o.Dir = t.TempDir()
	c, err := cluster.Start(ctx, o)
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	transport := &http.Transport{TLSClientConfig: c.Roots(), MaxIdleConnsPerHost: 64}
	t.Cleanup(transport.CloseIdleConnections)
	w := &world{Cluster: c, client: crypt.Must(c.Client()), http: &http.Client{Transport: transport, Timeout: 20 * time.Second}}
	w.token = string(crypt.Must(c.Token()).Reveal())
	w.healthy(t)
	return w
}

func (w *world) healthy(t testing.TB) {
	t.Helper()
	for i := range w.Nodes() {
		c := crypt.Must(w.Client(i))
		eventually(t, func() error {
			if s, err := c.Status(ctx); err != nil || s.State != dsv.Healthy {
				return fmt.Errorf("%v: %v", s.Why, err)
			}
			return nil
		})
	}
}

// store makes the secrets K0 to K(n-1).
func (w *world) store(t testing.TB, namespace string, n int) {
	t.Helper()
	var ops []dsv.Op
	for i := range n {
		key := crypt.Must(dsv.ParseKey(fmt.Sprint("K", i)))
		ops = append(ops, dsv.Op{Kind: dsv.OpPut, Key: key, Value: dsv.SecretOf(fmt.Appendf(nil, "%-256s", value))})
		if len(ops) == 100 || i == n-1 {
			_, err := w.client.Batch(ctx, crypt.Must(dsv.ParseNamespace(namespace)), ops, nil)
			must(t, err)
			ops = nil
		}
	}
	w.healthy(t)
}

func (w *world) issue(t testing.TB, name, prefix string, verbs ...string) string {
	t.Helper()
	token, err := w.Issue(ctx, w.client, auth.TokenRequest{Name: name, Prefixes: []string{prefix}, Verbs: verbs})
	must(t, err)
	return string(token.Text().Reveal())
}

// call sends "METHOD PATH [BODY]" to one node, once. The status is 0 if there is no answer.
func (w *world) call(node int, token, request string, header ...string) (status int, body string) {
	parts := append(strings.SplitN(request, " ", 3), "")
	r := crypt.Must(http.NewRequest(parts[0], w.Endpoint(node)+parts[1], strings.NewReader(parts[2])))
	r.Header.Set("Content-Type", "application/json")
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	if header != nil {
		r.Header.Set(header[0], header[1])
	}
	response, err := w.http.Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	b, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(b)
}

func (w *world) expect(t testing.TB, want, node int, token, request string, header ...string) string {
	t.Helper()
	status, body := w.call(node, token, request, header...)
	if status != want {
		t.Fatalf("%s at node %d: %d, want %d: %s", request, node+1, status, want, body)
	}
	return body
}

func get(namespace string, i int) string {
	return fmt.Sprintf("GET /v1/ns/%s/secrets/K%d", namespace, i)
}

// ctl runs dsvctl, and returns all that it prints, with single blanks between the columns.
func (w *world) ctl(t testing.TB, exit int, args ...string) string {
	t.Helper()
	cmd := w.Ctl(ctx, args...)
	out, _ := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != exit {
		t.Fatalf("dsvctl %v: %v, want %d\n%s", args, cmd.ProcessState, exit, out)
	}
	return string(regexp.MustCompile(` +`).ReplaceAll(bytes.TrimSpace(out), []byte(" ")))
}

// has checks that each pattern matches a text, or with a leading ! that it does not.
func has(t testing.TB, text string, patterns ...string) {
	t.Helper()
	var wrong []string
	for _, p := range patterns {
		pattern, never := strings.CutPrefix(p, "!")
		if regexp.MustCompile("(?m)"+pattern).MatchString(text) == never {
			wrong = append(wrong, p)
		}
	}
	if wrong != nil {
		t.Errorf("%q do not hold for:\n%.8000s", wrong, text)
	}
}

func (w *world) events(t testing.TB, f dsv.AuditFilter) (all []dsv.AuditEvent) {
	t.Helper()
	for after := ""; ; {
		page, err := w.client.AuditEvents(ctx, f, after, dsv.MaxList)
		must(t, err)
		all, after = append(all, page.Events...), page.Next
		if after == "" {
			return all
		}
	}
}

func (w *world) auditDir(node int) string { return filepath.Join(w.DataDir(node), "audit") }
