package endtoend

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/e2etest"
	"github.com/dsvault/dsv/tests/kit/programs"
)

const (
	prefix = "vault" // is protected
	// waitTimeout is how long something may take on a busy machine.
	waitTimeout = time.Minute
)

var (
	four = dsv.Quorum{N: 4, K: 2, W: 3}
	five = dsv.Quorum{N: 5, K: 3, W: 4}
)

// site is a cluster of processes with a protected prefix.
type site struct {
	*cluster.Cluster
	e2etest.View
	pinned client.Config
	extra  int // members beyond n
}

// atExit has what TestMain runs after the tests.
var atExit []func()

func TestMain(m *testing.M) {
	m.Run()
	for _, f := range atExit {
		f()
	}
}

var sharedSite = sync.OnceValues(func() (*site, error) {
	dir, err := os.MkdirTemp("", "dsv-endtoend-")
	if err != nil {
		return nil, err
	}
	s := new(site)
	atExit = append(atExit, s.stop, func() { _ = os.RemoveAll(dir) })
	return s, s.start(dir, five)
})

// shared returns five nodes, which a test must leave running.
func shared(t testing.TB) *site {
	t.Helper()
	s, err := sharedSite()
	must(t, err)
	return s
}

func newSite(t testing.TB, q dsv.Quorum) *site { return newLargerSite(t, q, 0) }

// newLargerSite has so many more members than a secret has holders.
func newLargerSite(t testing.TB, q dsv.Quorum, extra int) *site {
	t.Helper()
	dir := t.TempDir()
	s := &site{extra: extra}
	t.Cleanup(s.stop)
	must(t, s.start(dir, q))
	return s
}

func (s *site) start(dir string, q dsv.Quorum) error {
	bin, err := programs.Dir()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*waitTimeout)
	defer cancel()
	if s.Cluster, err = cluster.Start(ctx, cluster.Options{Dir: dir, Bin: bin, Nodes: q.N + s.extra, Quorum: q, Partitions: 2, SharedAudience: true}); err != nil {
		return err
	}
	if _, err := s.Protect(ctx, prefix); err != nil {
		return err
	}
	if s.pinned, err = s.EndToEnd(ctx); err != nil {
		return err
	}
	s.pinned.Timeout = waitTimeout / 2
	topology, err := setup.LoadTopology(s.Layout().Topology())
	if err != nil {
		return err
	}
	return cluster.Retry(ctx, waitTimeout, func() (err error) {
		s.View, err = e2etest.FetchView(ctx, s.Endpoint(0), topology.Cluster.ID)
		if err == nil && !s.Config.Protected.Covers(prefix) {
			return fmt.Errorf("%s is not protected", prefix)
		}
		return err
	})
}

func (s *site) stop() {
	if s.Cluster != nil {
		_ = s.Close()
	}
}

func connect(t testing.TB, cfg client.Config, transport e2e.Transport) *client.Client {
	t.Helper()
	cfg.Connect = transport.Connect
	c, err := client.New(cfg)
	must(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// honest returns a client to which nobody lies.
func (s *site) honest(t testing.TB) *client.Client { return connect(t, s.pinned, e2e.Transport{}) }

// once returns the configuration of a client that is meant to fail, and does so at its first try.
func (s *site) once() client.Config {
	cfg := s.pinned
	cfg.Once = true
	return cfg
}

// newPath returns a name in a protected namespace of its own.
func newPath() dsv.Path { return crypt.Must(dsv.ParsePath(prefix+"/"+rand.Text(), "KEY")) }

func secret(text string) dsv.Secret { return dsv.SecretOf([]byte(text)) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func put(t testing.TB, c *client.Client, path dsv.Path, value string) dsv.Written {
	t.Helper()
	written, err := c.Put(t.Context(), path, secret(value), nil)
	must(t, err)
	return written
}

func wantValue(t testing.TB, c *client.Client, path dsv.Path, version uint64, value string) dsv.Found {
	t.Helper()
	found, err := c.Get(t.Context(), path, nil)
	must(t, err)
	if got := string(found.Value.Reveal()); got != value || found.Version != version {
		t.Fatalf("read %q as version %d, want %q as version %d", got, found.Version, value, version)
	}
	return found
}
