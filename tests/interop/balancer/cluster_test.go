// Package balancer runs the files of deploy/haproxy and deploy/nginx with the real programs, in front of real nodes.
// It also tries the setups of those programs' own manuals. run.sh provides the programs.
package balancer

import (
	"crypto/tls"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/tests/kit/cluster"
)

const (
	// sharedName is the name of the balancers. The nodes' first certificates have only 127.0.0.1.
	sharedName  = "localhost"
	waitTimeout = 2 * time.Minute
)

// startCluster starts five nodes whose certificates have the balancer's name.
func startCluster(t *testing.T, o cluster.Options) *cluster.Cluster {
	o.Configure = func(c *cluster.Cluster, node int) error {
		if node == 0 {
			addSharedName(t, c)
		}
		return nil
	}
	return startWithoutName(t, o)
}

func startWithoutName(t *testing.T, o cluster.Options) *cluster.Cluster {
	t.Helper()
	if os.Getenv("DSV_TEST_BALANCERS") == "" {
		t.Skip("this test belongs to make test-balancers")
	}
	o.Dir = t.TempDir()
	c, err := cluster.Start(t.Context(), o)
	must(t, err)
	t.Cleanup(func() { must(t, c.Close()) })
	return c
}

// addSharedName follows the manual.
func addSharedName(t *testing.T, c *cluster.Cluster) {
	topology := c.Layout().Topology()
	writeFile(t, topology, readFile(t, topology)+"names: ["+sharedName+"]\n")
	ctl(t, c, "certs", "renew", "--dir", c.Layout().Dir)
}

func showsSharedName(c *cluster.Cluster, node int) error {
	conf := c.Roots()
	conf.ServerName = sharedName
	conn, err := tls.Dial("tcp", strings.TrimPrefix(c.Endpoint(node), "https://"), conf)
	if err != nil {
		return err
	}
	return conn.Close()
}

func ctl(t *testing.T, c *cluster.Cluster, args ...string) {
	t.Helper()
	if out, err := c.Ctl(t.Context(), args...).CombinedOutput(); err != nil {
		t.Fatalf("dsvctl %q: %v\n%s", args, err, out)
	}
}

func eventually(t *testing.T, try func() error) {
	t.Helper()
	deadline := time.Now().Add(waitTimeout)
	tick := time.Tick(100 * time.Millisecond)
	for err := try(); err != nil; err = try() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		<-tick
	}
}

// steadily waits until try succeeds so often in a row that each of the five nodes would have had two turns.
func steadily(t *testing.T, try func() error) {
	t.Helper()
	eventually(t, func() error {
		for i := range 10 {
			if err := try(); err != nil {
				return fmt.Errorf("after %d successes: %w", i, err)
			}
		}
		return nil
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	must(t, os.WriteFile(path, []byte(text), 0o600))
}
