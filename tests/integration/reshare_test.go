package integration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/tests/kit/long"
)

// TestReshare: keeper k3 moves to another address, under writes, while a node is killed
// again and again in the middle of it. Nodes that start with their old files find the new
// keepers, and every write that was acknowledged is there.
func TestReshare(t *testing.T) {
	long.Only(t)
	w := quiet(t)
	w.keepersFull(t)
	type write struct {
		value   string
		version uint64
	}
	written := make(chan map[dsv.Path]write)
	stop := make(chan struct{})
	go func() {
		done := map[dsv.Path]write{}
		defer func() { written <- done }()
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			default:
			}
			p, value := pathOf(t, "reshare", fmt.Sprint("K", i%50)), fmt.Sprint("v", i)
			if a, err := w.at[1].Put(t.Context(), p, secret(value), nil); err == nil {
				done[p] = write{value, a.Version}
			} else {
				delete(done, p) // it may have happened
			}
		}
	}()

	moved := freeAddr(t)
	k := exec.CommandContext(t.Context(), w.Program("dsvkeeper"), "--listen", moved)
	k.Dir = w.Layout().Keeper("k3") // its identity
	if err := k.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = k.Wait() })
	keeper := func(i int) string { return w.Topology().Keepers.Keepers[i].Addr }
	reshare := func(third string) error {
		list := fmt.Sprintf("k1=%s,k2=%s,k3=%s", keeper(0), keeper(1), third)
		out, err := w.Ctl(t.Context(), "keepers", "reshare", "--threshold", "2", "--keepers", list).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}
	const victim = 0 // the first to change
	for i := range 4 {
		ended := make(chan error)
		go func() { ended <- reshare(moved) }()
		time.Sleep(time.Duration(200+200*i) * time.Millisecond) // anywhere in the middle
		w.restartNode(t, victim)
		<-ended
	}
	until(t, "all nodes have changed over", func() error { return reshare(moved) })
	if err := w.Keeper(2).Kill(); err != nil {
		t.Fatal(err)
	}
	w.keepersFull(t)
	if err := w.Keeper(0).Kill(); err != nil {
		t.Fatal(err)
	}
	w.restartNode(t, victim) // with its old file, and no keeper to spare
	s, err := w.at[victim].Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if s.Keepers[2].Addr != moved {
		t.Errorf("the node asks the keeper at %s", s.Keepers[2].Addr)
	}
	for _, m := range s.Members {
		if !m.StaleKeepers {
			t.Errorf("status does not tell that the file of %s names other keepers", m.Node)
		}
	}
	w.ensure(t, w.Keeper(0))
	close(stop)
	done := <-written
	if len(done) < 10 {
		t.Errorf("only %d secrets were written", len(done))
	}
	for p, last := range done {
		w.allAnswer(t, p, last.version, last.value)
	}

	w.ensure(t, w.Keeper(2)) // the other tests know only this one
	if err := reshare(keeper(2)); err != nil {
		t.Fatal(err)
	}
	w.keepersFull(t)
}

// freeAddr is an address that nobody listens on.
func freeAddr(t *testing.T) string {
	t.Helper()
	ports, err := dev.FreePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint("127.0.0.1:", ports[0])
}

// TestKeepersThatLeadAstray: a compromised admin token sends all nodes to their own
// keepers by way of the attacker's machines, which then go away. A node that restarts is sealed,
// and unseals again without custodians once its list of keepers is deleted.
func TestKeepersThatLeadAstray(t *testing.T) {
	long.Only(t)
	w := quiet(t)
	w.keepersFull(t)
	attackerCtx, leave := context.WithCancel(t.Context())
	defer leave()
	var astray, home []string
	for i, k := range w.Topology().Keepers.Keepers {
		home = append(home, fmt.Sprintf("k%d=%s", i+1, k.Addr))
		astray = append(astray, fmt.Sprintf("k%d=%s", i+1, relay(attackerCtx, t, k.Addr)))
	}
	reshare := func(list []string) {
		out, err := w.Ctl(t.Context(), "keepers", "reshare", "--threshold", "2", "--keepers", strings.Join(list, ",")).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	reshare(astray)
	leave()
	const victim = 1
	if err := errors.Join(w.Node(victim).Kill(), w.Node(victim).Start()); err != nil {
		t.Fatal(err)
	}
	until(t, "the node is sealed", func() error {
		if _, err := w.at[victim].Status(t.Context()); dsv.CodeOf(err) != dsv.CodeSealed || !strings.Contains(err.Error(), "0 of 2 shares") {
			return fmt.Errorf("it says %v", err)
		}
		return nil
	})
	if err := os.Remove(filepath.Join(w.DataDir(victim), "keepers.yaml")); err != nil {
		t.Fatal(err)
	}
	w.restartNode(t, victim)
	reshare(home)
	w.keepersFull(t)
}

// relay passes connections on to addr until ctx ends, and is gone then.
func relay(ctx context.Context, t *testing.T, addr string) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(ctx, func() { _ = l.Close() })
	go func() {
		for {
			from, err := l.Accept()
			if err != nil {
				return
			}
			to, err := net.Dial("tcp", addr)
			if err != nil {
				_ = from.Close()
				continue
			}
			context.AfterFunc(ctx, func() { _, _ = from.Close(), to.Close() })
			go func() { _, _ = io.Copy(to, from); _ = to.Close() }()
			go func() { _, _ = io.Copy(from, to); _ = from.Close() }()
		}
	}()
	return l.Addr().String()
}
