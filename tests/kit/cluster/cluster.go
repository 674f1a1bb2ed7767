// Package cluster runs a DSV cluster as real processes on real disks with real
// TLS, for the demo, the benchmark and the integration suite: a log (the
// embedded broker as a process, or a real Apache Kafka), keepers and nodes,
// each of which can be killed, paused and started again.
package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/placement"
	"github.com/dsvault/dsv/tests/kit/kafka"
	"github.com/dsvault/dsv/tests/kit/programs"
)

// Options of a cluster. Dir is required.
type Options struct {
	Dir        string   // everything of the cluster lies here
	Bin        string   // folder of dsvnode and dsvctl; "" takes those of the working tree
	Logs       string   // what the processes print goes there; "" is Dir
	Init       []string // more arguments of dsvctl init
	Restore    []string // backups that the nodes begin with: then Start does not wait for them
	Data       string   // node n1 keeps its data in Data/n1/data; "" is its own folder
	Nodes      int      // 0 is 5
	Keepers    int      // 0 is 3
	Quorum     dsv.Quorum
	Zones      placement.Zones // with them, a zero Quorum is left to dsvctl init
	Partitions int             // 0 is $DSV_TEST_PARTITIONS, or else the choice of dsvctl init
	KeepLog    time.Duration   // log.keep; 0 is its default
	Kafka      int             // real Kafka brokers; 0 is the embedded broker
	Heap       string
	Java       []string      // more flags for the JVMs of the brokers
	Env        []string      // of the nodes
	Drain      time.Duration // api.drain of the nodes
	// KafkaProperties are more settings of real brokers.
	KafkaProperties map[string]string
	// SharedAudience gives the cluster the audience dsv, as dsvnode dev has it. The programs of a release refuse it.
	SharedAudience bool
	// Configure, where set, may change the configuration file of node i before its first start.
	Configure func(c *Cluster, i int) error
	// Front, if set, is called for each port that the processes use among themselves: "n1 peer", "n1 gossip" (which
	// uses UDP as well), "k1 keeper", and "broker" for each broker. It gets the address that the others dial and the
	// one at which the process listens, and must forward between the two from then on.
	Front func(what, dialled, listens string) error
	// CuttableLog puts a proxy before the brokers, embedded or real, for CutLog. It goes with neither Front nor Machine.
	CuttableLog bool
	// Machine, where set, gives "n1", "k1", "b1" and so on machines of their own.
	Machine kafka.Machine
	// Bundled runs real brokers with the settings that dsvctl init has put into their bundles. It needs Machine.
	Bundled bool
	// Run, where set, runs each dsvctl of Start, and returns what it has printed. Start then waits for no node.
	Run func(*exec.Cmd) ([]byte, error)
}

// Cluster is a running cluster of real processes.
type Cluster struct {
	initOutput string // what dsvctl init or restore has printed
	opt        Options
	lay        setup.Layout
	topo       setup.Topology
	kafka      *kafka.Cluster
	broker     *Process
	brokerAt   string    // where it listens
	proxy      *logProxy // nil without Options.CuttableLog
	nodes      []*Process
	keepers    []*Process
	roots      *tls.Config
}

// Start makes a new cluster and returns when every node serves.
func Start(ctx context.Context, o Options) (*Cluster, error) {
	c := &Cluster{opt: o.withDefaults(), lay: setup.Layout{Dir: filepath.Join(o.Dir, "cluster")}}
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (o Options) withDefaults() Options {
	if o.Nodes == 0 {
		o.Nodes = 5
	}
	if o.Keepers == 0 {
		o.Keepers = 3
	}
	if o.Quorum == (dsv.Quorum{}) && o.Zones == nil {
		o.Quorum = dsv.Quorum{N: 5, K: 3, W: 4}
	}
	if o.Logs == "" {
		o.Logs = o.Dir
	}
	return o
}

func (c *Cluster) start(ctx context.Context) error {
	if err := os.MkdirAll(c.opt.Dir, 0o700); err != nil {
		return err
	}
	if text := os.Getenv("DSV_TEST_PARTITIONS"); text != "" && c.opt.Partitions == 0 {
		partitions, err := strconv.Atoi(text)
		if err != nil {
			return fmt.Errorf("DSV_TEST_PARTITIONS: %w", err)
		}
		c.opt.Partitions = partitions
	}
	if c.opt.Bin == "" {
		bin, err := programs.Dir()
		if err != nil {
			return err
		}
		c.opt.Bin = bin
	}
	if c.opt.CuttableLog {
		c.proxy = newLogProxy(c.lay)
	}
	if err := c.plan(); err != nil {
		return err
	}
	file := filepath.Join(c.opt.Dir, "topology.yaml")
	text, err := yaml.Marshal(c.topo)
	if err != nil {
		return err
	}
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return err
	}
	verb, args := "init", []string{"--offline"}
	if len(c.opt.Restore) > 0 {
		verb, args = "restore", c.opt.Restore
	}
	if err := c.init(ctx, verb, slices.Concat(args, []string{"--file", file}, c.opt.Init)...); err != nil {
		return err
	}
	if c.opt.Partitions == 0 {
		made, err := setup.LoadTopology(c.lay.Topology())
		if err != nil {
			return err
		}
		c.topo.Log.Partitions = made.Log.Partitions
	}
	for i, n := range c.topo.Nodes {
		err := c.setDrain(n.ID)
		if err == nil && c.opt.Configure != nil {
			err = c.opt.Configure(c, i)
		}
		if err != nil {
			return err
		}
	}
	if c.roots, err = identity.HTTPClientTLS(c.lay.CACert()); err != nil {
		return err
	}
	if err := c.startLog(ctx); err != nil {
		return err
	}
	if len(c.opt.Restore) > 0 {
		return errors.Join(c.carryBackups(ctx), c.startAll())
	}
	if err := c.init(ctx, "init"); err != nil {
		return err
	}
	if err := c.startAll(); err != nil || c.opt.Run != nil {
		return err
	}
	return c.WaitAll(ctx)
}

// carryBackups puts the backups where the nodes look for them.
func (c *Cluster) carryBackups(ctx context.Context) error {
	for i, n := range c.topo.Nodes {
		if _, line, ok := strings.Cut(c.initOutput, fmt.Sprintf("   %s  dsvctl ", n.ID)); ok { // as dsvctl restore has printed it
			line, _, _ = strings.Cut(line, " DATA_DIR")
			if out, err := c.run(ctx, append(strings.Fields(line), c.DataDir(i))); err != nil {
				return fmt.Errorf("dsvctl backup get: %w\n%s", err, out)
			}
		}
	}
	return nil
}

// InitOutput returns what dsvctl init or dsvctl restore has printed.
func (c *Cluster) InitOutput() string { return c.initOutput }

// PrintedArgs returns the arguments of the line "dsvctl COMMAND …" that dsvctl restore has printed, with placeholder
// replaced by value.
func (c *Cluster) PrintedArgs(command, placeholder, value string) []string {
	_, rest, _ := strings.Cut(c.initOutput, "\n   dsvctl "+command)
	rest, _, _ = strings.Cut(rest, "\n")
	return strings.Fields(command + strings.Replace(rest, placeholder, value, 1))
}

func (c *Cluster) startAll() error {
	for _, p := range slices.Concat(c.keepers, c.nodes) {
		if err := p.Start(); err != nil {
			return err
		}
	}
	return nil
}

// PowerOff kills all processes at the same moment, as a power cut does.
func (c *Cluster) PowerOff() error {
	errs := make([]error, len(c.keepers)+len(c.nodes)+1)
	var wg sync.WaitGroup
	wg.Go(func() { errs[0] = c.StopLog() })
	for i, p := range slices.Concat(c.keepers, c.nodes) {
		wg.Go(func() { errs[i+1] = p.Kill() })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// PowerOn undoes PowerOff: it starts the log, the keepers and the nodes. It does not wait for the nodes, which may need
// custodians to unseal them.
func (c *Cluster) PowerOn(ctx context.Context) error {
	if err := c.StartLog(ctx); err != nil {
		return err
	}
	return c.startAll()
}

// setDrain adds api.drain to a node's file: tests do not wait for it unless they ask to.
func (c *Cluster) setDrain(id dsv.NodeID) error {
	f, err := os.OpenFile(c.lay.NodeConfig(id), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(f, "api: {drain: %s}\n", c.opt.Drain)
	return errors.Join(err, f.Sync(), f.Close()) // a power cut would leave zeros there
}

// plan takes free ports and describes the processes.
func (c *Cluster) plan() error {
	brokers := max(c.opt.Kafka, 1)
	count := 3*c.opt.Nodes + c.opt.Keepers + 1 // no more: this process never frees one
	if c.opt.Front != nil {
		count *= 2
	} else if c.opt.CuttableLog {
		count++
	}
	ports, err := dev.FreePorts(count)
	if err != nil {
		return err
	}
	take := func() int { p := ports[0]; ports = ports[1:]; return p }
	at := c.opt.Machine.At
	// behind is where a process listens whose port others know.
	behind := func(machine, what string, port int) (string, error) {
		front := c.frontOf(what)
		if front == nil {
			return at(machine, port), nil
		}
		listens := loopback(take())
		return listens, front(what, loopback(port), listens)
	}
	q := c.opt.Quorum
	c.topo = setup.Topology{Cluster: config.ClusterConfig{Name: "test"}, Quorum: dsv.Quorum{N: q.N, K: q.K, W: q.W}, Log: config.LogConfig{Partitions: c.opt.Partitions, Keep: c.opt.KeepLog, TLS: true}, Keepers: dsv.KeeperSet{Threshold: 2}}
	c.topo.Zones = c.opt.Zones
	if c.opt.SharedAudience {
		c.topo.Audience = dsv.SharedAudience
	}
	data := cmp.Or(c.opt.Data, c.lay.Node(""))
	for i := range c.opt.Nodes {
		id := dsv.NodeID("n" + strconv.Itoa(i+1))
		host, _ := c.opt.Machine.Of(string(id))
		n := setup.Node{ID: id, Host: host, Ports: setup.Ports{API: take(), Peer: take(), Gossip: take()}, DataDir: filepath.Join(data, string(id), "data")}
		peer, err1 := behind(string(id), string(id)+" peer", n.Ports.Peer)
		gossip, err2 := behind(string(id), string(id)+" gossip", n.Ports.Gossip)
		if err := errors.Join(err1, err2); err != nil {
			return err
		}
		env := append([]string{"DSV_API_LISTEN=" + at(string(id), n.Ports.API), "DSV_PEER_LISTEN=" + peer, "DSV_GOSSIP_LISTEN=" + gossip}, c.opt.Env...)
		c.topo.Nodes = append(c.topo.Nodes, n)
		c.nodes = append(c.nodes, c.process(string(id), env, "serve", "--config", c.lay.NodeConfig(id)))
	}
	for i := range c.opt.Keepers {
		id, port := dsv.NodeID("k"+strconv.Itoa(i+1)), take()
		c.topo.Keepers.Keepers = append(c.topo.Keepers.Keepers, dsv.KeeperAddress{Keeper: id, Addr: at(string(id), port)})
		listens, err := behind(string(id), string(id)+" keeper", port)
		if err != nil {
			return err
		}
		f := setup.Identity(c.lay.Keeper(id))
		c.keepers = append(c.keepers, c.process(string(id), nil, "keeper", "--listen", listens, "--ca", f.CA, "--cert", f.Cert, "--key", f.Key))
	}
	if c.opt.Kafka > 0 {
		base, err := FreeBlock(10*brokers + 10)
		if err != nil {
			return err
		}
		for i := range brokers {
			port := base + 10*(i+1) + 1
			c.topo.Log.Brokers = append(c.topo.Log.Brokers, at(fmt.Sprint("b", i+1), port))
			if front := c.frontOf("broker"); front != nil {
				if err := front("broker", loopback(port), loopback(kafka.PortBehindProxy(port))); err != nil {
					return err
				}
			}
		}
		return nil
	}
	port := take()
	c.topo.Log.Brokers = []string{at("b1", port)}
	if c.brokerAt, err = behind("b1", "broker", port); err != nil {
		return err
	}
	f := setup.Identity(c.lay.Broker())
	c.broker = c.process("broker", nil, "broker", "--listen", c.brokerAt, "--advertise", c.topo.Log.Brokers[0], "--data-dir", filepath.Join(c.opt.Dir, "broker"), "--ca", f.CA, "--cert", f.Cert, "--key", f.Key)
	return nil
}

// frontOf returns what stands before a port, or nil. See Options.Front.
func (c *Cluster) frontOf(what string) func(what, dialled, listens string) error {
	if what == "broker" && c.proxy != nil {
		return c.proxy.front
	}
	return c.opt.Front
}

func (c *Cluster) process(name string, env []string, args ...string) *Process {
	_, start := c.opt.Machine.Of(strings.Replace(name, "broker", "b1", 1))
	return &Process{start: start, name: name, path: filepath.Join(c.opt.Bin, "dsvnode"), args: args, env: env, dir: c.opt.Dir, out: filepath.Join(c.opt.Logs, name+".log")}
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

func (c *Cluster) waitPort(ctx context.Context, addr string, p *Process) error {
	return until(ctx, p, func() error {
		conn, err := net.DialTimeout("tcp", addr, time.Second)
		if err == nil {
			_ = conn.Close()
		}
		return err
	})
}

// until retries f until it succeeds or the process has exited.
func until(ctx context.Context, p *Process, f func() error) error {
	for began := time.Now(); ; {
		err := f()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s: %w (last: %w)\n%s", p.name, ctx.Err(), err, p.Output())
		case <-p.Exited():
			return fmt.Errorf("%s has ended\n%s", p.name, p.Output())
		case <-nextAttempt(began):
		}
	}
}

// WaitAll waits until every node that runs serves.
func (c *Cluster) WaitAll(ctx context.Context) error {
	for i, p := range c.nodes {
		if p.Running() {
			if err := c.WaitReady(ctx, i); err != nil {
				return err
			}
		}
	}
	return nil
}

// WaitReady waits until node i (from 0) answers /readyz with 200.
func (c *Cluster) WaitReady(ctx context.Context, i int) error {
	h := &http.Client{Transport: &http.Transport{TLSClientConfig: c.roots.Clone(), DisableKeepAlives: true}, Timeout: 2 * time.Second}
	return until(ctx, c.nodes[i], func() error {
		resp, err := h.Get(c.Endpoint(i) + "/readyz?verbose")
		if err != nil {
			return err
		}
		defer func() { _ = resp.Body.Close() }()
		body, err := io.ReadAll(resp.Body)
		if err != nil {
			return err
		}
		if resp.StatusCode != http.StatusOK {
			return errors.New(string(body))
		}
		return nil
	})
}

// Node and Keeper return a process by its number, counted from 0. Broker returns nil if the cluster uses Apache Kafka,
// and Kafka returns nil if it does not.
func (c *Cluster) Node(i int) *Process      { return c.nodes[i] }
func (c *Cluster) Keeper(i int) *Process    { return c.keepers[i] }
func (c *Cluster) Broker() *Process         { return c.broker }
func (c *Cluster) Kafka() *kafka.Cluster    { return c.kafka }
func (c *Cluster) Layout() setup.Layout     { return c.lay }
func (c *Cluster) Topology() setup.Topology { return c.topo }
func (c *Cluster) Roots() *tls.Config       { return c.roots.Clone() }
func (c *Cluster) Nodes() int               { return len(c.nodes) }
func (c *Cluster) Keepers() int             { return len(c.keepers) }
func (c *Cluster) DataDir(i int) string     { return c.topo.Nodes[i].DataDir }
func (c *Cluster) NodeID(i int) dsv.NodeID  { return c.topo.Nodes[i].ID }
func (c *Cluster) IndexOf(id dsv.NodeID) int {
	for i, n := range c.topo.Nodes {
		if n.ID == id {
			return i
		}
	}
	return -1
}

// Close ends every process of the cluster, paused ones too.
func (c *Cluster) Close() error {
	var errs []error
	for _, p := range append(append([]*Process{}, c.nodes...), c.keepers...) {
		_ = p.Resume()
		errs = append(errs, p.Kill())
	}
	if c.broker != nil {
		errs = append(errs, c.broker.Kill())
	}
	if c.kafka != nil {
		errs = append(errs, c.kafka.Stop())
	}
	if c.proxy != nil {
		c.proxy.close()
	}
	return errors.Join(errs...)
}
