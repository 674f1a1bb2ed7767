package commitlog

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/limit"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// embeddedClusterID is the Kafka cluster ID of every Broker.
const embeddedClusterID = "dsv-embedded"

// BrokerConfig is what an embedded broker needs. Exactly one of DataDir and
// Memory is set.
type BrokerConfig struct {
	Listen    string                                           // host:port; "" is 127.0.0.1 on a free port
	NetListen func(network, addr string) (net.Listener, error) // nil is net.Listen
	Advertise string                                           // host:port that clients are told to use; "" is where it listens
	DataDir   string                                           // made if missing, locked while open
	Memory    bool                                             // keep nothing
	TLS       *tls.Config                                      // nil is plain text
	Manages   func(*tls.ConnectionState) bool                  // who may create, change and delete topics; nil is everybody
	Room      func() bool                                      // while it returns false, records and new topics are refused; nil means always room
	Logger    *slog.Logger

	Now        func() time.Time                           // gives the append times; nil is time.Now
	NewCluster func(...kfake.Opt) (*kfake.Cluster, error) // nil is kfake.NewCluster
}

// Broker is an embedded Kafka broker, for one machine and for tests. After a kill or a power cut it still serves what
// it has acknowledged, with the same offsets, append times and topic ids, unless a sync has failed: kfake ignores that.
// A kill makes it forget its producers, so a record that was in flight may then appear twice.
//
// Anybody who can connect can read and write all topics. With TLS, that is anybody whom its tls.Config admits.
type Broker struct {
	cfg     BrokerConfig
	cluster *kfake.Cluster
	addrs   []string
	unlock  func() error
	once    sync.Once

	conns           sync.Map // the open *brokerConn, by number: addresses would give another order in each run of a simulation
	accepted        atomic.Uint64
	counters        brokerCounters
	unauthenticated limit.Conns
}

// StartBroker starts an embedded broker, and returns once it accepts connections. It fails if it cannot listen or use
// the directory, with disk.ErrInUse if the directory is locked.
func StartBroker(cfg BrokerConfig) (*Broker, error) {
	if (cfg.DataDir == "") != cfg.Memory {
		return nil, errors.New("commitlog: a broker needs either a data directory or to be told to keep nothing")
	}
	if cfg.NetListen == nil {
		cfg.NetListen = net.Listen
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.NewCluster == nil {
		cfg.NewCluster = kfake.NewCluster
	}
	b := &Broker{cfg: cfg, unlock: func() error { return nil }}
	listen := func(network, addr string) (net.Listener, error) { // kfake asks for 127.0.0.1 on a free port
		ln, err := cfg.NetListen(network, cmp.Or(cfg.Listen, addr))
		if err != nil {
			return nil, err
		}
		return &brokerListener{ln, b}, nil
	}
	opts := []kfake.Opt{kfake.NumBrokers(1), kfake.ClusterID(embeddedClusterID), kfake.WithLogger(brokerLog{cfg.Logger}), kfake.ListenFn(listen)}
	if cfg.DataDir != "" {
		err := os.MkdirAll(cfg.DataDir, 0o700)
		if err == nil {
			b.unlock, err = disk.Lock(filepath.Join(cfg.DataDir, "LOCK"))
		}
		if err != nil {
			return nil, fmt.Errorf("commitlog: data directory %s: %w", cfg.DataDir, err)
		}
		segments := kfake.BrokerConfigs(map[string]string{"log.segment.bytes": strconv.Itoa(embeddedSegmentBytes)})
		opts = append(opts, kfake.DataDir(cfg.DataDir), kfake.SyncWrites(), segments)
	}
	cluster, err := cfg.NewCluster(opts...)
	if err != nil {
		return nil, fmt.Errorf("commitlog: embedded broker: %w", errors.Join(err, b.unlock()))
	}
	b.cluster, b.addrs = cluster, cluster.ListenAddrs()
	b.stamp()
	if cfg.Room != nil {
		cluster.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce, kmsg.CreateTopics}, Err: kerr.KafkaStorageError, Count: -1,
			When: func(kmsg.Request) bool { return !cfg.Room() }})
	}
	return b, nil
}

// Addrs are the addresses to connect to, host:port.
func (b *Broker) Addrs() []string { return b.addrs }

// Close stops the broker. It is idempotent.
func (b *Broker) Close() (err error) {
	b.once.Do(func() {
		b.cluster.Close()
		b.conns.Range(func(_, c any) bool { _ = c.(*brokerConn).Close(); return true })
		err = b.unlock()
	})
	return err
}

// advertised is the address that the broker advertises to clients.
type advertised string

func (advertised) Network() string  { return "tcp" }
func (a advertised) String() string { return string(a) }

// brokerLog forwards kfake's log to slog.
type brokerLog struct{ log *slog.Logger }

func (l brokerLog) Logf(level kfake.LogLevel, format string, args ...any) {
	if l.log == nil || level > kfake.LogLevelWarn {
		return
	}
	to := slog.LevelWarn
	if level == kfake.LogLevelError {
		to = slog.LevelError
	}
	l.log.Log(context.Background(), to, "embedded broker: "+fmt.Sprintf(format, args...))
}
