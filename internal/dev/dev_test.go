package dev_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/long"
)

// cluster starts five nodes in one process and gives an operator's session on
// the first.
func cluster(t *testing.T, opt dev.Options) *dev.Cluster {
	t.Helper()
	if opt.Dir == "" && !opt.Memory {
		opt.Dir = t.TempDir()
	}
	c, err := dev.Start(t.Context(), opt)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c
}

// token is that of the exports: in them, or in a file that they name.
func token(t testing.TB, c *dev.Cluster) dsv.Secret {
	t.Helper()
	for _, line := range c.Exports() {
		name, value, _ := strings.Cut(strings.TrimPrefix(line, "export "), "=")
		switch {
		case value == "":
		case name == "DSV_TOKEN":
			return dsv.SecretOf([]byte(value))
		case name == "DSV_TOKEN_FILE":
			text, err := os.ReadFile(value)
			if err != nil {
				t.Fatal(err)
			}
			return dsv.SecretOf(bytes.TrimSpace(text))
		}
	}
	t.Fatal("the exports have no token")
	return dsv.Secret{}
}

func session(t *testing.T, c *dev.Cluster, id dsv.NodeID) (*gateway.Gateway, *gateway.Session) {
	t.Helper()
	gw := c.Node(id).Gateway()
	s, err := gw.Auth.Authenticate(t.Context(), token(t, c))
	if err != nil {
		t.Fatal(err)
	}
	return gw, s
}

func path(t *testing.T, ns, key string) dsv.Path {
	t.Helper()
	p, err := dsv.ParsePath(ns, key)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// TestMemory: a cluster in memory keeps secrets and writes no file.
func TestMemory(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("TMPDIR", dir)
	c := cluster(t, dev.Options{Memory: true})
	wantNames(t, c)
	gw, s := session(t, c, "n1")
	p := path(t, "team-a/app", "DB_PASSWORD")
	if _, err := gw.Secrets.Write(t.Context(), s, p.NS, dsv.Op{Kind: dsv.OpCreate, Key: p.Key, Value: dsv.SecretOf([]byte("hunter2"))}, gateway.Meta{}); err != nil {
		t.Fatal(err)
	}
	for _, id := range []dsv.NodeID{"n1", "n2", "n3"} {
		gw, s := session(t, c, id)
		f, err := gw.Secrets.Get(t.Context(), s, p, dsv.ReadOptions{})
		if err != nil || string(f.Value.Reveal()) != "hunter2" {
			t.Fatalf("%s: %v, %v", id, f.Version, err)
		}
	}
	if found, err := os.ReadDir(dir); err != nil || len(found) > 0 {
		t.Errorf("%v, %v", found, err)
	}
}

// TestSecondStart: a directory whose cluster runs gives its exports, and the
// cluster goes on.
func TestSecondStart(t *testing.T) {
	dir := t.TempDir()
	c := cluster(t, dev.Options{Dir: dir})
	_, err := dev.Start(t.Context(), dev.Options{Dir: dir})
	running, ok := errors.AsType[*dev.RunningError](err)
	if !ok || !slices.Equal(running.Exports, c.Exports()) {
		t.Fatalf("%v, want the exports %q", err, c.Exports())
	}
	wantNames(t, c)
	session(t, c, "n1")
}

// wantNames checks that the exports set every variable that those of any other
// cluster set, so that none of an earlier one is left in the shell.
func wantNames(t *testing.T, c *dev.Cluster) {
	t.Helper()
	var names []string
	for _, line := range c.Exports() {
		name, _, _ := strings.Cut(strings.TrimPrefix(line, "export "), "=")
		names = append(names, name)
	}
	want := []string{
		"DSV_ADDR", "DSV_CA", "DSV_CA_PEM", "DSV_TOKEN_FILE", "DSV_TOKEN", "DSV_ADMIN_TOKEN_FILE", "DSV_ADMIN_TOKEN", "DSV_NAMESPACE",
		"VAULT_ADDR", "VAULT_CACERT", "VAULT_CACERT_BYTES", "VAULT_TOKEN",
		"BAO_ADDR", "BAO_CACERT", "BAO_CACERT_BYTES", "BAO_TOKEN",
	}
	if !slices.Equal(names, want) {
		t.Errorf("exports of %q, want %q", names, want)
	}
}

// The broker has lost all. The cluster must start, since dsvctl log rebuild needs the nodes. These end then, and nothing
// starts them. The next start of the cluster must follow the new log.
func TestAStartAfterARebuild(t *testing.T) {
	long.Only(t)
	opt := dev.Options{Dir: t.TempDir()}
	if err := errors.Join(cluster(t, opt).Close(), os.RemoveAll(opt.Dir+"/broker-data")); err != nil {
		t.Fatal(err)
	}
	c := cluster(t, opt)
	tool, err1 := setup.Open(opt.Dir, io.Discard)
	key, err2 := setup.OperatorKey(setup.Layout{Dir: opt.Dir}.OperatorKey(1))
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	go func() { <-c.Node("n1").Failed(); cancel() }()
	err1 = rebuild.Run(ctx, tool, key, rebuild.Options{})
	if err := errors.Join(tool.Close(), c.Close()); err != nil || !errors.Is(ctx.Err(), context.Canceled) {
		t.Fatal(err, err1)
	}
	gw, s := session(t, cluster(t, opt), "n1")
	p := path(t, "a", "K")
	if _, err := gw.Secrets.Write(t.Context(), s, p.NS, dsv.Op{Kind: dsv.OpCreate, Key: p.Key, Value: dsv.SecretOf([]byte("v"))}, gateway.Meta{}); err != nil {
		t.Error(err)
	}
}
