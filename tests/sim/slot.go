package sim

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/node"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/memnet"
	"github.com/dsvault/dsv/tests/kit/overlay/exact"
)

// slot is the place of one node: the process in it changes.
type slot struct {
	id      dsv.NodeID
	host    string
	logHost string // it reaches the brokers from there
	data    string // its directory
	leaving bool   // it is being removed, or another process has its place
	machine

	mu   sync.Mutex
	node *node.Node
	dead *atomic.Bool // the process has crashed, and opens no connection any more
}

func (w *world) newSlot(i int) *slot {
	id := dsv.NodeID("n" + strconv.Itoa(i+1))
	return &slot{id: id, host: host(i), logHost: host(i), data: filepath.Join(w.lay.Node(id), "data")}
}

func (s *slot) described() setup.Node {
	return setup.Node{ID: s.id, Host: s.host, Ports: setup.Ports{API: 8400, Peer: 8401, Gossip: 8402}}
}

func (s *slot) get() *node.Node {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.node
}

// take empties the slot, and returns the node that was in it.
func (s *slot) take() *node.Node {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.node
	s.node = nil
	return n
}

// replica is nil while the node is off, or has not opened its store.
func (s *slot) replica() *replica.Replica {
	if n := s.get(); n != nil {
		return n.Replica()
	}
	return nil
}

func (s *slot) inSync() bool {
	r := s.replica()
	return r != nil && r.Freshness.InSync()
}

func (w *world) start(i int) { w.boot(w.nodes[i], false) }

func (w *world) boot(s *slot, newLog bool) { w.must(w.tryBoot(s, newLog)) }

// tryBoot builds the node of a slot from its configuration file and starts it. It returns why the node refuses.
func (w *world) tryBoot(s *slot, newLog bool) error {
	defer s.enter()()
	s.powerOn(s.id, s.data)
	defer func(f files) { s.until, s.freezeIn = f.until, f.freezeIn }(s.files)
	s.until, s.freezeIn = time.Time{}, 0 // these hit the store, which opens later
	host, data := s.host, s.data
	file := func() (config.Config, error) {
		cfg, err := config.Load(w.lay.NodeConfig(s.id), nil)
		cfg.API.Listen, cfg.Peer.Listen, cfg.Gossip.Listen = host+":8400", host+":8401", host+":8402"
		cfg.Limits.FreeFloorBytes, cfg.Limits.BallastBytes, cfg.Node.DataDir = 0, 0, data
		cfg.Audit.ReserveBytes = 0
		if exact.Enabled {
			cfg.Limits.FreeFloorBytes = 16 << 20
		}
		return cfg, err
	}
	cfg, err := file()
	w.must(err)
	transport, err := w.net.Transport(cfg.Gossip.Listen)
	w.must(err)
	dead := new(atomic.Bool)
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		from := s.host
		if to, _, _ := net.SplitHostPort(addr); to == brokerHost {
			from = s.logHost
		}
		if some := w.atStaleLeader.Load(); some != nil && slices.Contains(*some, s) && addr == brokerHost+":9092" {
			addr = staleLeaderHost + ":9092"
		}
		c, err := w.net.DialFrom(from)(ctx, network, addr)
		switch {
		case err != nil:
			return nil, err
		case dead.Load():
			_ = c.Close()
			return nil, memnet.ErrRefused
		case w.between != nil:
			return w.between(s, addr, c)
		}
		return c, nil
	}
	n, err := node.New(cfg, node.Environment{
		Logger: w.log, Listen: w.net.Listen, Dial: dial, Gossip: transport, Insecure: !w.tls, KeeperPollInterval: 5 * time.Second, NewLog: newLog, Config: file,
	})
	w.must(err)
	if err := n.Start(context.Background()); err != nil {
		return errors.Join(err, transport.Shutdown())
	}
	s.mu.Lock()
	s.node, s.dead = n, dead
	s.mu.Unlock()
	return nil
}

// session is a caller at node i; ok is false while that does not serve.
func (w *world) session(i int) (*gateway.Gateway, *gateway.Session, bool) {
	return w.sessionAt(w.nodes[i])
}

func (w *world) sessionAt(at *slot) (*gateway.Gateway, *gateway.Session, bool) {
	defer at.enter()()
	n := at.get()
	if n == nil {
		return nil, nil, false
	}
	select {
	case <-n.Failed():
		return nil, nil, false
	default:
	}
	select {
	case <-n.Ready():
	default:
		return nil, nil, false
	}
	c := n.Gateway()
	s, err := c.Auth.Authenticate(context.Background(), w.token)
	return c, s, err == nil
}

// crash kills node i. wipe takes its directory too.
func (w *world) crash(i int, wipe bool) {
	w.kill(false, w.nodes[i])
	if wipe {
		w.must(os.RemoveAll(w.nodes[i].data))
	}
}

// kill ends nodes in the same moment. The next start finds the files as they were then, with no mark of
// a clean close. Unless inPlace, it takes them for a copy, as on another machine.
func (w *world) kill(inPlace bool, slots ...*slot) {
	var nodes []*node.Node
	for _, s := range slots {
		nodes = append(nodes, s.take())
		s.dead.Store(true)
		s.off = true
		w.net.Crash(s.host)
		w.net.Crash(s.logHost)
	}
	for _, s := range slots {
		w.copyData(s, s.data+".crashed")
	}
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(func() { _ = n.Close() })
	}
	wg.Wait()
	for _, s := range slots {
		if lock := filepath.Join("store", "STORE.LOCK"); inPlace { // a store knows its place by this file
			_ = os.Rename(filepath.Join(s.data, lock), filepath.Join(s.data+".crashed", lock))
		}
		if w.putBack(s, s.data+".crashed"); !inPlace {
			s.settle()
		}
	}
}

// copyData copies the directory of a node while nothing writes there.
func (w *world) copyData(s *slot, to string) {
	synctest.Wait()
	w.must(os.MkdirAll(s.data, 0o700))
	w.must(filepath.WalkDir(s.data, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		} else if d.IsDir() {
			return os.MkdirAll(to+path[len(s.data):], 0o700)
		}
		return copySparse(path, to+path[len(s.data):])
	}))
}

// copySparse copies a file without its holes. Badger's logs are over 100 MB of these.
func copySparse(from, to string) error {
	src, err1 := os.Open(from)
	defer func() { _ = src.Close() }()
	dst, err2 := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	defer func() { _ = dst.Close() }()
	size, err := src.Seek(0, io.SeekEnd)
	err = cmp.Or(err1, err2, err, dst.Truncate(size))
	for end := int64(0); err == nil; {
		var at int64
		if at, err = src.Seek(end, unix.SEEK_DATA); errors.Is(err, unix.ENXIO) {
			return nil
		}
		end, err1 = src.Seek(at, unix.SEEK_HOLE)
		_, err2 = io.Copy(io.NewOffsetWriter(dst, at), io.NewSectionReader(src, at, end-at))
		err = cmp.Or(err, err1, err2)
	}
	return err
}

func (w *world) putBack(s *slot, from string) {
	w.must(os.RemoveAll(s.data))
	w.must(os.Rename(from, s.data))
}

// staleLeaderHost has a stale leader of Kafka.
const staleLeaderHost = "10.0.2.9"

// stopNode ends a node as SIGTERM does.
func (w *world) stopNode(i int) { w.must(w.nodes[i].take().Close()) }
