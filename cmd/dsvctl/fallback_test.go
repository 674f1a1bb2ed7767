package main

import (
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/dev"
)

// cuttableRelay points DSV_ADDR at a relay to the first node, which drops all traffic while the file "cut" exists.
// The nodes' own addresses stay in DIRECT.
func cuttableRelay(ts *testscript.TestScript, _ bool, _ []string) {
	node, _, _ := strings.Cut(strings.TrimPrefix(ts.Getenv("DSV_ADDR"), "https://"), ",")
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	ts.Check(err)
	ts.Setenv("DIRECT", ts.Getenv("DSV_ADDR"))
	ts.Setenv("DSV_ADDR", "https://"+listener.Addr().String())
	cut := ts.MkAbs("cut")
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(unlessCut{to, cut}, from)
		_ = to.Close()
		_ = from.Close()
	}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", node)
			if err != nil {
				_ = near.Close()
				continue
			}
			running.Go(func() { pass(near, far) })
			running.Go(func() { pass(far, near) })
		}
	})
	ts.Defer(func() {
		_ = os.WriteFile(cut, nil, 0o600) // After a failure, a watcher may still be connected.
		_ = listener.Close()
		running.Wait()
	})
}

type unlessCut struct {
	to   io.Writer
	mark string
}

func (w unlessCut) Write(p []byte) (int, error) {
	if _, err := os.Stat(w.mark); err == nil {
		return 0, net.ErrClosed
	}
	return w.to.Write(p)
}

// TestAnswersCarryTheFirstExpiry goes from a node to the answer that a fallback file holds.
func TestAnswersCarryTheFirstExpiry(t *testing.T) {
	cluster := startDev(t).Context()
	c, err := client.New(client.Config{Endpoints: cluster.Addr, CAFile: cluster.CA, TokenFile: cluster.TokenFile})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	now := time.Now().Truncate(time.Second)
	for key, life := range map[string]time.Duration{"SOON": time.Hour, "LATE": 2 * time.Hour} {
		p, _ := dsv.ParsePath("a", key)
		op := dsv.Op{Kind: dsv.OpCreate, Key: p.Key, Value: dsv.SecretOf([]byte("x")), Expires: dsv.Time{Time: now.Add(life)}}
		if _, err := c.Batch(t.Context(), p.NS, []dsv.Op{op}, nil); err != nil {
			t.Fatal(err)
		}
	}
	for text, life := range map[string]time.Duration{
		"A=secret(a:LATE)\nB=secret(a:SOON)":   time.Hour,
		"A=secret(a:LATE)\nB=secret(a:SOON@1)": 2 * time.Hour,
	} {
		e, err := resolve.Parse("test", []byte(text), resolve.Options{})
		if err != nil {
			t.Fatal(err)
		}
		got, err := e.FetchAnswer(t.Context(), c, t.Logf, e.Parsed.References())
		if err != nil || !got.Expires.Equal(now.Add(life)) {
			t.Errorf("%q expires at %s, %v", text, got.Expires, err)
		}
	}
}

func startDev(tb testing.TB) *dev.Cluster {
	c, err := dev.Start(tb.Context(), dev.Options{Dir: tb.TempDir()})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = c.Close() })
	return c
}
