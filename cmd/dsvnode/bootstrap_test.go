package main_test

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/programs"
)

// firstStart is a cluster that was set up and never ran. Its keepers have numbers from 1.
type firstStart struct {
	bin  string
	lay  setup.Layout
	addr []string // of keeper i+1
}

func newFirstStart(t *testing.T, keepers, threshold int) *firstStart {
	t.Helper()
	bin, err := programs.Dir()
	if err != nil {
		t.Fatal(err)
	}
	ports, err := dev.FreePorts(1 + 3*3 + keepers)
	if err != nil {
		t.Fatal(err)
	}
	port := func() int {
		p := ports[0]
		ports = ports[1:]
		return p
	}
	f := &firstStart{bin: bin, lay: setup.Layout{Dir: filepath.Join(t.TempDir(), "cluster")}}
	topo := setup.Topology{Cluster: config.ClusterConfig{Name: "test"}, Quorum: dsv.Quorum{N: 3, K: 2, W: 3},
		Log: config.LogConfig{Brokers: []string{fmt.Sprintf("127.0.0.1:%d", port())}, Partitions: 1, TLS: true}, Keepers: dsv.KeeperSet{Threshold: threshold}}
	for i := range 3 {
		topo.Nodes = append(topo.Nodes, setup.Node{ID: dsv.NodeID(fmt.Sprintf("n%d", i+1)), Host: "127.0.0.1", Ports: setup.Ports{API: port(), Peer: port(), Gossip: port()}})
	}
	for i := range keepers {
		k := dsv.KeeperAddress{Keeper: keeperID(i + 1), Addr: net.JoinHostPort("127.0.0.1", strconv.Itoa(port()))}
		topo.Keepers.Keepers = append(topo.Keepers.Keepers, k)
		f.addr = append(f.addr, k.Addr)
	}
	if err := setup.Run(t.Context(), setup.Options{Dir: f.lay.Dir, Topology: topo, Offline: true}, io.Discard); err != nil {
		t.Fatal(err)
	}
	return f
}

func keeperID(i int) dsv.NodeID { return dsv.NodeID(fmt.Sprintf("k%d", i)) }

// output is what a process has printed so far.
type output struct {
	mu sync.Mutex
	b  bytes.Buffer
	c  sync.Cond
}

func (o *output) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.c.Broadcast()
	return o.b.Write(b)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.String()
}

// running is a process of dsvnode.
type running struct {
	*exec.Cmd
	printed output
	exited  bool
}

func (f *firstStart) start(t *testing.T, env []string, args ...string) *running {
	t.Helper()
	p := &running{Cmd: exec.CommandContext(t.Context(), filepath.Join(f.bin, "dsvnode"), args...)}
	p.printed.c.L = &p.printed.mu
	p.Env, p.Stdout, p.Stderr = append(os.Environ(), env...), &p.printed, &p.printed
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.kill)
	return p
}

func (p *running) kill() {
	if !p.exited {
		_ = p.Process.Kill()
		p.wait()
	}
}

// wait waits for the process to exit, and returns the exit code.
func (p *running) wait() int {
	_ = p.Wait()
	p.exited = true
	return p.ProcessState.ExitCode()
}

// until waits for a text in the output.
func (p *running) until(t *testing.T, text string) {
	t.Helper()
	late := time.AfterFunc(time.Minute, func() { _ = p.Process.Kill(); p.printed.c.Broadcast() })
	defer late.Stop()
	p.printed.mu.Lock()
	defer p.printed.mu.Unlock()
	for end := time.Now().Add(time.Minute); !strings.Contains(p.printed.b.String(), text); p.printed.c.Wait() {
		if time.Now().After(end) {
			t.Fatalf("it did not say %q but\n%s", text, p.printed.b.String())
		}
	}
}

func (f *firstStart) keeper(t *testing.T, i int) *running {
	t.Helper()
	id := setup.Identity(f.lay.Keeper(keeperID(i)))
	k := f.start(t, nil, "keeper", "--listen", f.addr[i-1], "--ca", id.CA, "--cert", id.Cert, "--key", id.Key)
	k.until(t, "keeper listening")
	return k
}

func (f *firstStart) bootstrap(t *testing.T, env ...string) *running {
	t.Helper()
	return f.start(t, env, "bootstrap", "--config", f.lay.NodeConfig("n1"))
}

// bad listens in the place of keeper i and leaves each connection to serve. It returns how many
// there were.
func (f *firstStart) bad(t *testing.T, i int, serve func(net.Conn)) *atomic.Int32 {
	t.Helper()
	l, err := net.Listen("tcp", f.addr[i-1])
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	var n atomic.Int32
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			n.Add(1)
			go serve(c)
		}
	}()
	return &n
}

// TestBootstrapGivesUp: a new node that cannot reach some of its keepers tries each of them five
// times within the time given, says so in the words that people and scripts look for, and ends
// with exit code 2. No keeper has a share then.
func TestBootstrapGivesUp(t *testing.T) {
	for _, command := range []string{"bootstrap", "serve"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			f := newFirstStart(t, 5, 3)
			good := f.keeper(t, 1)
			as := func(i int) *tls.Config { // the identity of keeper i
				id, err := identity.Load(setup.Identity(f.lay.Keeper(keeperID(i))))
				if err != nil {
					t.Fatal(err)
				}
				return id.ServerTLS(func(identity.ID) error { return nil })
			}
			own, other := as(4), as(1)
			hang := f.bad(t, 3, func(c net.Conn) { _, _ = io.Copy(io.Discard, c) })
			drip := f.bad(t, 4, func(c net.Conn) {
				s := tls.Server(c, own)
				defer s.Close()
				_, err := s.Read(make([]byte, 1)) // net/http has other words for an answer that comes before its request
				if err == nil {
					_, err = io.WriteString(s, "HTTP/1.1 204 No Content\r\nX-Slow: ")
				}
				for tick := time.NewTicker(20 * time.Millisecond); err == nil; <-tick.C {
					_, err = s.Write([]byte("x"))
				}
			})
			wrong := f.bad(t, 5, func(c net.Conn) {
				_ = tls.Server(c, other).Handshake()
				_ = c.Close()
			})
			began := time.Now()
			p := f.start(t, []string{"DSV_BOOTSTRAP_KEEPER_TIMEOUT=2500ms"}, command, "--config", f.lay.NodeConfig("n1"))
			if code := p.wait(); code != 2 {
				t.Errorf("exit code %d", code)
			}
			if took := time.Since(began); took < 2*time.Second {
				t.Errorf("took %v: the attempts are not spread over the time given", took)
			}
			said := p.printed.String()
			count := func(want int, text string) {
				t.Helper()
				if n := strings.Count(said, text); n != want {
					t.Errorf("%d times, not %d: %s", n, want, text)
				}
			}
			for i, cause := range map[int]string{2: "connection refused", 3: "", 4: "no answer within 500ms", 5: "keeper/k1, not"} {
				url := "https://" + f.addr[i-1]
				for attempt := range 5 {
					count(1, fmt.Sprintf("Sending shard to keeper k%d at %s... (attempt %d/5)", i, url, attempt+1))
				}
				count(5, fmt.Sprintf(`"keeper_id":"k%d","keeper_url":"%s","cause":"`, i, url))
				fatal := fmt.Sprintf("FATAL: Failed to reach keeper k%d at %s after 5 attempts (2.5s timeout).", i, url)
				count(1, fatal)
				if _, rest, _ := strings.Cut(said, fatal); !strings.Contains(strings.SplitN(rest, "\n", 2)[0], cause) {
					t.Errorf("keeper k%d: the cause is not %q", i, cause)
				}
			}
			count(0, "reach keeper k1")
			count(1, "Ensure all keepers are running and rerun bootstrap.")
			for what, n := range map[string]*atomic.Int32{"hangs": hang, "drips": drip, "shows a wrong certificate": wrong} {
				if n.Load() != 5 {
					t.Errorf("the keeper that %s: %d attempts", what, n.Load())
				}
			}
			if strings.Contains(good.printed.String(), "keeping a share") {
				t.Error("a keeper has a share of a key that does not exist")
			}
			if t.Failed() {
				t.Log(said)
			}
		})
	}
}

// TestBootstrap: a keeper may come late; a second run changes nothing; `serve` finds the key; and
// a node that has data under a key never gets another one.
func TestBootstrap(t *testing.T) {
	t.Parallel()
	f := newFirstStart(t, 3, 2)
	keepers := []*running{f.keeper(t, 1), f.keeper(t, 2)}
	demand := func(p *running, code int, texts ...string) {
		t.Helper()
		if got := p.wait(); got != code {
			t.Errorf("exit code %d, not %d", got, code)
		}
		for _, text := range texts {
			if !strings.Contains(p.printed.String(), text) {
				t.Errorf("it does not say %q", text)
			}
		}
		if t.Failed() {
			t.Fatalf("%s", &p.printed)
		}
	}
	first := f.bootstrap(t, "SPIKE_BOOTSTRAP_KEEPER_TIMEOUT=60s", "DSV_BOOTSTRAP_KEEPER_MAX_RETRIES=60")
	first.until(t, "to keeper k3 at https://"+f.addr[2]+"... (attempt 2/60)")
	keepers = append(keepers, f.keeper(t, 3))
	demand(first, 0, "every keeper has confirmed its share")
	host, _ := os.Hostname()
	demand(f.bootstrap(t), 0, "nothing is overwritten", fmt.Sprintf(`"made_by":"%.29s:%d"`, host, first.Process.Pid))

	serve := f.start(t, nil, "serve", "--config", f.lay.NodeConfig("n1"))
	serve.until(t, `"root key collected"`)
	if said := serve.printed.String(); !strings.Contains(said, `"generation":1,"fresh":false`) || strings.Contains(said, "new root key") {
		t.Errorf("it made another key:\n%s", said)
	}
	serve.kill()
	demand(f.bootstrap(t), 0, "nothing to do")
	for i, k := range keepers { // all have lost their shares
		k.kill()
		keepers[i] = f.keeper(t, i+1)
	}
	demand(f.bootstrap(t), 0, "nothing was changed", "dsvctl unseal")
	for _, k := range keepers {
		if strings.Contains(k.printed.String(), "keeping a share") {
			t.Error("a node with data was given a new root key")
		}
	}
	demand(f.bootstrap(t, "DSV_BOOTSTRAP_KEEPER_TIMEOUT=30"), 2, "DSV_BOOTSTRAP_KEEPER_TIMEOUT")
}

// TestTwoBootstraps: of two at once one makes the key, and the other names it.
func TestTwoBootstraps(t *testing.T) {
	t.Parallel()
	f := newFirstStart(t, 3, 2)
	for i := range 3 {
		f.keeper(t, i+1)
	}
	both := []*running{f.bootstrap(t), f.bootstrap(t)}
	winners := 0
	for i, p := range both {
		other := both[1-i]
		if code := p.wait(); code != 0 {
			t.Errorf("exit code %d", code)
		}
		if strings.Contains(p.printed.String(), "every keeper has confirmed its share") {
			winners++
		} else if !strings.Contains(p.printed.String(), fmt.Sprintf(`:%d"`, other.Process.Pid)) {
			t.Error("it does not say who won")
		}
	}
	if winners != 1 {
		t.Errorf("%d made a key", winners)
	}
	if t.Failed() {
		t.Logf("%s\n\n%s", &both[0].printed, &both[1].printed)
	}
}
