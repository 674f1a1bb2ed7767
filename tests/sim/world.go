// Package sim runs a whole cluster inside a testing/synctest bubble: real
// nodes with real Badger directories, keepers, gossip and the embedded broker,
// over networks in memory, on simulated time. What happens is drawn from a seed.
package sim

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/tests/kit/faults"
	"github.com/dsvault/dsv/tests/kit/memnet"
)

// world is the cluster and everything around it.
type world struct {
	options
	t             *testing.T
	dir           string
	lay           setup.Layout
	topo          setup.Topology
	net           *memnet.Net
	broker        *faults.Broker
	moves         int                     // how often the log has gone to another broker
	full          atomic.Bool             // the broker answers and takes no records
	atStaleLeader atomic.Pointer[[]*slot] // these get to staleLeaderHost when they dial the broker
	log           *slog.Logger
	logged        func(slog.Value) // if set, it sees each part of each line, at all levels
	token         dsv.Secret
	nodes         []*slot
	keepers       sync.WaitGroup
	stop          context.CancelFunc
}

const brokerHost = "10.0.2.1"

func host(i int) string { return "10.0.0." + strconv.Itoa(i+1) }

// options of a world.
type options struct {
	quorum     dsv.Quorum
	partitions int
	brokers    int  // 0 is 1
	tls        bool // between nodes and to keepers; the operator's commands need it
	// between, if set, may put something between a node and a connection that it has opened.
	between func(from *slot, addr string, c net.Conn) (net.Conn, error)
}

func newWorld(t *testing.T, dir string, out io.Writer) *world {
	w := &world{options: options{quorum: dsv.Quorum{N: 5, K: 3, W: 4}, partitions: 3}}
	w.build(t, dir, out)
	return w
}

// build makes the cluster, and returns when all its nodes serve.
func (w *world) build(t *testing.T, dir string, out io.Writer) {
	w.t, w.dir, w.lay, w.net = t, dir, setup.Layout{Dir: filepath.Join(dir, "cluster")}, memnet.New()
	w.log = slog.New(slog.NewMultiHandler(slog.NewTextHandler(out, &slog.HandlerOptions{Level: slog.LevelWarn}),
		slog.NewTextHandler(io.Discard, &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: w.showLogged})))
	w.startBroker()
	w.topo = setup.Topology{Cluster: config.ClusterConfig{Name: "sim"}, Quorum: dsv.Quorum{N: w.quorum.N, K: w.quorum.K, W: w.quorum.W},
		Log: config.LogConfig{Brokers: w.broker.Addrs(), Partitions: w.partitions, Keep: 8 * time.Second}, Keepers: dsv.KeeperSet{Threshold: 2}}
	for i := range w.quorum.N {
		s := w.newSlot(i)
		w.topo.Nodes, w.nodes = append(w.topo.Nodes, s.described()), append(w.nodes, s)
	}
	for i := range 3 {
		w.topo.Keepers.Keepers = append(w.topo.Keepers.Keepers, dsv.KeeperAddress{Keeper: dsv.NodeID("k" + strconv.Itoa(i+1)), Addr: net.JoinHostPort("10.0.1."+strconv.Itoa(i+1), strconv.Itoa(8410))})
	}
	w.must(setup.Run(t.Context(), setup.Options{Dir: w.lay.Dir, Topology: w.topo, Dial: w.net.DialFrom("init"), Logger: w.log}, io.Discard))
	text, err := os.ReadFile(w.lay.Token())
	w.must(err)
	for len(text) > 0 && text[len(text)-1] == '\n' {
		text = text[:len(text)-1]
	}
	w.token = dsv.SecretOf(text)
	w.startKeepers()
	for i := range w.nodes {
		w.start(i)
	}
	for i := range w.nodes {
		w.ready(i)
	}
}

func (w *world) showLogged(_ []string, a slog.Attr) slog.Attr {
	if w.logged != nil {
		w.logged(a.Value)
	}
	return slog.Attr{}
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// startBroker starts the brokers on their directory. Go's own runtime allows only one: with more, the Kafka client
// waits for a mutex while it asks the network, and simulated time stands still for good.
func (w *world) startBroker() {
	port := 9091 + 10*w.moves
	listen := func(network, _ string) (net.Listener, error) {
		port++
		return w.net.Listen(network, fmt.Sprint(brokerHost, ":", port))
	}
	var err error
	w.broker, err = faults.StartBrokers(commitlog.BrokerConfig{DataDir: filepath.Join(w.dir, fmt.Sprint("broker", w.moves)), NetListen: listen, Logger: w.log,
		Room: func() bool { return !w.full.Load() }}, max(w.brokers, 1))
	w.must(err)
	if w.brokers > 1 {
		endOldEpochs(w.broker.Fake())
	}
}

// endOldEpochs works around a fault of kfake. It does not know where a leader epoch has ended until a later one has a
// record. Kafka notes each epoch when it begins (KIP-101). The brokers here share one log and lose nothing when
// a leader moves, so every earlier epoch may be answered like the current one.
func endOldEpochs(c *kfake.Cluster) {
	c.ControlKey(int16(kmsg.OffsetForLeaderEpoch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		for _, t := range req.(*kmsg.OffsetForLeaderEpochRequest).Topics {
			for i, p := range t.Partitions {
				if now := c.PartitionInfo(t.Topic, p.Partition); now != nil {
					t.Partitions[i].LeaderEpoch = max(p.LeaderEpoch, now.Epoch)
				}
			}
		}
		return nil, nil, false
	})
}

func (w *world) startKeepers() {
	ctx, cancel := context.WithCancel(context.Background())
	w.stop = cancel
	for _, k := range w.topo.Keepers.Keepers {
		l, err := w.net.Listen("tcp", k.Addr)
		w.must(err)
		cfg := keeper.ServerConfig{Listener: l, Insecure: !w.tls, Logger: w.log}
		if w.tls {
			id, err := identity.Load(setup.Identity(w.lay.Keeper(k.Keeper)))
			w.must(err)
			cfg.Identity, cfg.TLS = id, id.ForRootKeys().ServerTLS(anybody)
			cfg.Caller = func(cs *tls.ConnectionState) (string, error) {
				who, err := identity.PeerID(cs)
				return who.String(), err
			}
		}
		s, err := keeper.NewServer(cfg)
		w.must(err)
		w.keepers.Go(func() { _ = s.Run(ctx) })
	}
}

func anybody(identity.ID) error { return nil }

// trimLog has the nodes delete the first records of every partition.
func (w *world) trimLog() {
	rep := w.nodes[0].get().Replica()
	for p := range dsv.Partition(rep.Partitions.Count()) {
		for range 100 { // fewer are worth no checkpoint
			_, err := rep.Appender.Barrier(context.Background(), p)
			w.must(err)
		}
	}
	w.eventually(2*time.Minute, func() error {
		for _, p := range rep.Inspector.Stats().Partitions {
			if p.Begin == 0 {
				return fmt.Errorf("partition %d has all its records", p.Partition)
			}
		}
		return nil
	})
}

func (w *world) ready(i int) {
	n := w.nodes[i].get()
	select {
	case <-n.Ready():
	case <-n.Failed():
		w.t.Fatalf("node %d: %v", i, n.Err())
	case <-time.After(2 * time.Minute):
		w.t.Fatalf("node %d is not ready after two minutes: %v", i, n.Replica().Health.Check(health.DelaysStart))
	}
}

// administer signs a setting as the admin and sends it through the first node.
func (w *world) administer(s *metapb.Setting) {
	w.t.Helper()
	c, _, _ := w.session(0)
	_, err := c.Access.PutSetting(context.Background(), w.signed(s))
	w.must(err)
}

// signed returns a setting as the admin sends it.
func (w *world) signed(s *metapb.Setting) dsv.Setting {
	text, err := os.ReadFile(w.lay.AdminToken())
	w.must(err)
	admin, err := auth.ParseToken(bytes.TrimSpace(text))
	w.must(err)
	t, err := setup.LoadTopology(w.lay.Topology())
	w.must(err)
	admin.Sign(t.Cluster.ID, s)
	return auth.ToAPISetting(s)
}

// cutLog takes the log away from all nodes, healLog gives it back.
func (w *world) cutLog() {
	for i := range w.nodes {
		w.net.CutBoth(host(i), brokerHost)
	}
}

func (w *world) healLog() {
	for i := range w.nodes {
		w.net.HealBoth(host(i), brokerHost)
	}
}

func (w *world) close() {
	for _, s := range w.nodes {
		if n := s.get(); n != nil {
			if err := n.Close(); err != nil {
				w.t.Error(err)
			}
		}
	}
	w.stop()
	w.keepers.Wait()
	if err := w.broker.Close(); err != nil {
		w.t.Error(err)
	}
	time.Sleep(memnet.MemberlistLinger)
}

// eventually waits on simulated time until f has nothing to say.
func (w *world) eventually(limit time.Duration, f func() error) {
	w.t.Helper()
	end := time.Now().Add(limit)
	for {
		err := f()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			w.t.Fatal(fmt.Errorf("after %v: %w", limit, err))
		}
		time.Sleep(100 * time.Millisecond)
	}
}
