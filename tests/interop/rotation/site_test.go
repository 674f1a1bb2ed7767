package rotation

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/rotate/target"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

// waitTimeout is how long a step may take on a busy machine.
const waitTimeout = 90 * time.Second

// workerVerbs are those that the guide gives a worker.
var workerVerbs = []string{"read", "create", "update", "history", "audit"}

var (
	closeShared = func() {}
	// shared is the cluster of the tests that leave its nodes alone.
	shared = sync.OnceValues(func() (*cluster.Cluster, error) {
		dir, err := os.MkdirTemp("", "dsv-rotation-")
		if err != nil {
			return nil, err
		}
		c, err := cluster.Start(context.Background(), cluster.Options{Dir: dir})
		closeShared = func() {
			if c != nil {
				_ = c.Close()
			}
			_ = os.RemoveAll(dir)
		}
		return c, err
	})
)

func TestMain(m *testing.M) {
	if os.Getenv("APP_SERVER") != "" {
		runApplication()
	}
	defer func() { closeShared() }()
	m.Run()
}

// site is a namespace of a cluster, with a worker's token and a folder. Its methods end the test at an error.
type site struct {
	*cluster.Cluster
	t      testing.TB
	ctx    context.Context
	dir    string
	ns     string
	secret dsv.Path
	record dsv.Path
	owner  *client.Client // has all verbs
	token  dsv.Secret     // of the workers
}

func newSite(t testing.TB) *site {
	c, err := shared()
	if err != nil {
		t.Fatal(err)
	}
	return siteOn(t, c, workerVerbs)
}

func ownCluster(t testing.TB) *cluster.Cluster {
	c, err := cluster.Start(t.Context(), cluster.Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func siteOn(t testing.TB, c *cluster.Cluster, verbs []string) *site {
	s := &site{Cluster: c, t: t, ctx: t.Context(), dir: t.TempDir(), ns: "t" + strings.ToLower(rand.Text()[:8])}
	var err error
	s.secret = s.path(s.ns, "DB")
	s.record = s.path("rotation/"+s.ns, "DB")
	s.owner, err = c.Client()
	s.must(err)
	t.Cleanup(s.owner.Close)
	s.token = s.issue("worker", verbs, s.ns, "rotation/"+s.ns)
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// ok takes the results of a call that must succeed.
func (s *site) ok(_ any, err error) {
	s.t.Helper()
	s.must(err)
}

func (s *site) path(ns, key string) dsv.Path {
	p, err := dsv.ParsePath(ns, key)
	s.must(err)
	return p
}

func (s *site) issue(name string, verbs []string, prefixes ...string) dsv.Secret {
	token, err := s.Issue(s.ctx, s.owner, auth.TokenRequest{Name: name, Prefixes: prefixes, Verbs: verbs})
	s.must(err)
	return token.Text()
}

func (s *site) clientOf(token dsv.Secret) *client.Client {
	return s.connect(client.Config{Token: token, CAFile: s.Layout().CACert(), Endpoints: s.Endpoints()})
}

func (s *site) connect(config client.Config) *client.Client {
	c, err := client.New(config)
	s.must(err)
	s.t.Cleanup(c.Close)
	return c
}

// write makes a file in the site's folder, and returns its path.
func (s *site) write(name, text string) string {
	name = filepath.Join(s.dir, name)
	s.must(os.WriteFile(name, []byte(text), 0o600))
	return name
}

func (s *site) put(p dsv.Path, value string) {
	s.t.Helper()
	s.ok(s.owner.Put(s.ctx, p, dsv.SecretOf([]byte(value)), nil))
}

// head describes the secret. Unlike a read, that leaves no reader in the audit log.
func (s *site) head() dsv.Found {
	s.t.Helper()
	found, err := s.owner.Head(s.ctx, s.secret, nil)
	s.must(err)
	return found
}

// credential reads a version of the secret, where 0 is the current one.
func (s *site) credential(version uint64) (c target.Credential) {
	s.t.Helper()
	found, err := s.owner.Get(s.ctx, s.secret, &dsv.ReadOptions{Version: version})
	s.must(err)
	s.must(json.Unmarshal(found.Value.Reveal(), &c))
	return c
}

// command is a dsvctl with a token, and what it prints.
type command struct {
	*exec.Cmd
	stdout, stderr bytes.Buffer
}

func (s *site) dsvctl(token dsv.Secret, args ...string) *command {
	c := &command{Cmd: s.Ctl(s.ctx, args...)}
	c.Dir = s.dir
	c.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	c.Env = append(c.Env, "DSV_TOKEN_FILE=", "DSV_TOKEN="+string(token.Reveal()), "DSV_QUIET=1", "HOME="+s.dir)
	c.Stdout = &c.stdout
	c.Stderr = &c.stderr
	return c
}

func (c *command) said() string { return c.stdout.String() + c.stderr.String() }

// run is Run with what the command has printed in its error.
func (c *command) run() error {
	if err := c.Run(); err != nil {
		return fmt.Errorf("%q: %w\n%s", c.Args[1:], err, c.said())
	}
	return nil
}

// rotate runs dsvctl rotate as a worker, and checks its exit code and some of its words.
func (s *site) rotate(code int, words string, args ...string) *command {
	s.t.Helper()
	c := s.dsvctl(s.token, append([]string{"rotate"}, args...)...)
	err := c.Run()
	if c.ProcessState.ExitCode() != code || !strings.Contains(c.said(), words) {
		s.t.Fatalf("rotate %q: %v, want exit code %d and %q:\n%s", args, err, code, words, c.said())
	}
	return c
}

// proxy serves the API of a node through a handler of the test, and returns its URL and the file of its certificate.
func (s *site) proxy(node int, serve func(w http.ResponseWriter, r *http.Request, node http.Handler)) (_ *httptest.Server, ca string) {
	to, err := url.Parse(s.Endpoint(node))
	s.must(err)
	transport := &http.Transport{TLSClientConfig: s.Roots()}
	forward := &httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { r.SetURL(to) },
		Transport:    transport,
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
	}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serve(w, r, forward) }))
	s.t.Cleanup(transport.CloseIdleConnections)
	s.t.Cleanup(server.Close)
	return server, s.write("proxy.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
}
