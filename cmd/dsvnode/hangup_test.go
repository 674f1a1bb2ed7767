package main

import (
	"bufio"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/internal/node"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/patched"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"dsvnode": main})
}

// TestHangup: a closed terminal sends SIGHUP and takes away what read the
// output. Every process reports the signal in one line and goes on, until it is
// asked to end.
func TestHangup(t *testing.T) {
	patched.Require(t, node.Badger().Patched)
	port := freePorts(t, 3*5+3+1)
	take := func() int { p := port[0]; port = port[1:]; return p }
	top := setup.Topology{Cluster: config.ClusterConfig{Name: "prod"}, Log: config.LogConfig{Brokers: []string{loopback(take())}}}
	for _, id := range []dsv.NodeID{"n1", "n2", "n3", "n4", "n5"} {
		top.Nodes = append(top.Nodes, setup.Node{ID: id, Host: "127.0.0.1", Ports: setup.Ports{API: take(), Peer: take(), Gossip: take()}})
	}
	for _, id := range []dsv.NodeID{"k1", "k2", "k3"} {
		top.Keepers.Keepers = append(top.Keepers.Keepers, dsv.KeeperAddress{Keeper: id, Addr: net.JoinHostPort("127.0.0.1", strconv.Itoa(take()))})
	}
	l := setup.Layout{Dir: filepath.Join(t.TempDir(), "prod")}
	if err := setup.Run(t.Context(), setup.Options{Dir: l.Dir, Topology: top, Offline: true}, io.Discard); err != nil {
		t.Fatal(err)
	}
	t.Setenv("DSV_API_LISTEN", loopback(top.Nodes[0].Ports.API))
	t.Setenv("DSV_PEER_LISTEN", loopback(top.Nodes[0].Ports.Peer))
	t.Setenv("DSV_GOSSIP_LISTEN", loopback(top.Nodes[0].Ports.Gossip))
	keeper := setup.Identity(l.Keeper("k1"))
	for _, c := range []struct {
		up   string // it says so when it runs
		args []string
	}{
		{`"listening"`, []string{"serve", "--config", l.NodeConfig("n1")}},
		{"keeper listening", []string{"keeper", "--listen", top.Keepers.Keepers[0].Addr, "--ca", keeper.CA, "--cert", keeper.Cert, "--key", keeper.Key}},
		{"broker listening", []string{"broker", "--listen", top.Log.Brokers[0], "--plaintext", "--data-dir", t.TempDir()}},
		{"Ctrl-C ends", []string{"dev", "--memory", "--port", "0", "--log-level", "info"}},
	} {
		t.Run(c.args[0], func(t *testing.T) { hangUp(t, c.up, c.args) })
	}
}

func hangUp(t *testing.T, up string, args []string) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "dsvnode", args...)
	cmd.Stdout, cmd.Stderr = w, w
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_ = w.Close()
	lines := bufio.NewScanner(r)
	until(t, lines, up)
	if err := cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	until(t, lines, "SIGHUP received")
	_ = r.Close()
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("asked to end after that: %v", err)
	}
}

// until reads up to a line that has the words.
func until(t *testing.T, lines *bufio.Scanner, words string) {
	t.Helper()
	var said strings.Builder
	for lines.Scan() {
		if strings.Contains(lines.Text(), words) {
			return
		}
		said.WriteString(lines.Text() + "\n")
	}
	t.Fatalf("the process ended before it said %q:\n%s", words, &said)
}

// freePorts are ports of loopback that nobody listens on now.
func freePorts(t *testing.T, n int) []int {
	t.Helper()
	ports, err := dev.FreePorts(n)
	if err != nil {
		t.Fatal(err)
	}
	return ports
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
