package main

import (
	"bufio"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/node"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/patched"
	"github.com/dsvault/dsv/tests/kit/workload"
)

// TestWorkloadAPI: a node and its keepers have no certificate files at all. They meet with what the
// SPIFFE Workload API gives them, and the node gets its root key.
func TestWorkloadAPI(t *testing.T) {
	patched.Require(t, node.Badger().Patched)
	port := freePorts(t, 3*5+3)
	take := func() int { p := port[0]; port = port[1:]; return p }
	top := setup.Topology{Cluster: config.ClusterConfig{Name: "prod"}, Log: config.LogConfig{Brokers: []string{"127.0.0.1:1"}}}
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
	ca, err := identity.NewCA("prod", time.Hour) // another CA than that of the files
	if err != nil {
		t.Fatal(err)
	}
	run := func(role identity.Role, name string, args ...string) *bufio.Scanner {
		cert, key, err := ca.Issue(role, name, nil, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		agent, address := workload.Start(t)
		agent.SetSVIDs(workload.SVID{ID: "spiffe://prod/dsv/prod/" + string(role) + "/" + name, Cert: cert, Key: key, Bundle: ca.PEM()})
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command("dsvnode", args...)
		cmd.Env = append(os.Environ(), identity.SocketVar+"="+address)
		cmd.Stdout, cmd.Stderr = w, w
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		_ = w.Close()
		t.Cleanup(func() {
			_ = cmd.Process.Signal(syscall.SIGKILL)
			_ = cmd.Wait()
			_ = r.Close()
		})
		return bufio.NewScanner(r)
	}
	for _, k := range top.Keepers.Keepers {
		until(t, run(identity.RoleKeeper, string(k.Keeper), "keeper", "--listen", k.Addr), "keeper listening")
	}
	until(t, run(identity.RoleNode, "n1", "serve", "--config", l.NodeConfig("n1")), "root key collected")
}
