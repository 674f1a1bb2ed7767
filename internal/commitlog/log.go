package commitlog

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// Log is one process's view of the log. Its methods are safe for concurrent
// use, except that only one goroutine may be in Poll.
type Log struct {
	Scope string // the SHA-256 of the log key, in hex. What is signed for it is invalid in a cluster with another key, such as a restored one

	cfg      Config
	cl       *kgo.Client
	adm      *kadm.Client // of cl
	seal     *sealer
	ids      map[string][16]byte // topic ids found by Connect, or those in the cursors of Start
	lifetime context.Context     // ends with Close
	cancel   context.CancelFunc
	work     sync.WaitGroup // goroutines of this Log

	configProblem atomic.Value // see ConfigProblem
	replicas      atomic.Value // see Replicas
	reliances     atomic.Value // see Reliances
	requests      atomic.Value // see knownRequests
	disks         atomic.Value // see Disks
	contacts      atomic.Value // see Contacts
	decompressor  decompressor
	breaker       *breaker
	health        health
	producer      producer
	consumer      consumer
}

// Open is New and Connect. After an error nothing is left open.
func Open(ctx context.Context, cfg Config) (*Log, error) {
	l, err := New(cfg)
	if err != nil {
		return nil, err
	}
	if err := l.Connect(ctx, nil); err != nil {
		_ = l.Close()
		return nil, err
	}
	return l, nil
}

// New returns a Log that is not connected to a broker yet. Until Connect has succeeded, every partition is
// Unresponsive. Two open Logs must not have the same Incarnation.
func New(cfg Config) (*Log, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	cfg.Key = dsv.SecretOf(bytes.Clone(cfg.Key.Reveal()))
	l := &Log{Scope: fmt.Sprintf("%x", sha256.Sum256(cfg.Key.Reveal())), cfg: cfg, seal: newSealer(cfg)}
	l.health.init()
	l.lifetime, l.cancel = context.WithCancel(context.Background())
	l.breaker = newBreaker(l.lifetime, dialer(cfg))
	var err error
	l.cl, err = newClient(cfg, kgo.Dialer(l.breaker.connect), kgo.WithHooks(&l.health), kgo.WithDecompressor(&l.decompressor))
	if err != nil {
		l.cancel()
		return nil, err
	}
	l.adm = kadm.NewClient(l.cl)
	l.producer = producer{cl: l.cl, firstOffset: l.FirstOffset(), requestCheck: l.health.requestCheck}
	l.consumer = consumer{
		suspects:    map[dsv.Partition]string{},
		diverged:    map[dsv.Partition]bool{},
		suspended:   map[dsv.Partition]*suspension{},
		skippedOnce: map[dsv.Partition]bool{},
		parts:       map[dsv.Partition]*partitionReader{},
	}
	return l, nil
}

// Connect queries the brokers about the topics, refuses topics with wrong settings, and remembers their ids. While no
// broker is reachable, it retries until ctx ends. After an error it can be called again. It reads and writes nothing
// yet: see Start and Append.
//
// It fails with a *SettingsError that lists every wrong setting, with ErrUnfit, or with ErrUnreachable.
//
// from has the cursors that Start will get. If settings are wrong, a topic that was recreated since those cursors were
// saved is reported as missing.
func (l *Log) Connect(ctx context.Context, from map[dsv.Partition]Cursor) error {
	st, err := inspectUntil(ctx, l.cl, l.cfg, func(*topicState) bool { return true })
	if err != nil {
		return err
	}
	if st.err() != nil {
		for _, p := range l.cfg.all() {
			if topic, _, _ := l.cfg.topic(p); from[p].TopicID != st.ids[topic] && from[p].TopicID != [16]byte{} {
				return &SettingsError{Settings: []Setting{{topic, "the topic", "missing", "the one that was read before"}}}
			}
		}
		return &SettingsError{Settings: st.wrong, Unused: st.missing == nil && l.unused(ctx)}
	}
	if err := st.requests.requireFor(from); err != nil {
		return err
	}
	l.requests.Store(st.requests)
	l.ids = st.ids
	l.reliances.Store(st.reliances)
	l.health.start(st)
	l.work.Go(l.probe)
	l.work.Go(l.watchTopics)
	if !st.embedded { // The embedded broker makes up its figures.
		l.work.Go(l.watchDisks)
	}
	if slices.ContainsFunc(st.replicas, func(set ReplicaSet) bool { return set.Size() > 1 }) {
		l.work.Go(l.watchReplicas)
		l.work.Go(func() { l.watchContacts(st.replicas) })
	}
	return nil
}

// unused reports whether Kafka says that the control topic has never had a record.
func (l *Log) unused(ctx context.Context) bool {
	ends, err := l.listOffsets(ctx, latest, []dsv.Partition{Control})
	return err == nil && ends[Control] == l.FirstOffset()
}

// TopicID returns the id of the Kafka topic that p is in, or was in when it was read. It is zero for a partition that
// does not exist. Store it with an offset, for Cursor.
func (l *Log) TopicID(p dsv.Partition) [16]byte {
	topic, _, _ := l.cfg.topic(p)
	return l.ids[topic]
}

// FirstOffset returns the offset of the first record of each partition in this generation.
func (l *Log) FirstOffset() int64 { return int64(l.cfg.Generation) * dsv.LogPlaces }

// Partitions are all partitions of the log, Control last.
func (l *Log) Partitions() []dsv.Partition { return l.cfg.all() }

// Close makes Poll return ErrClosed, calls every outstanding done with ErrClosed, and waits for all goroutines. Pending
// records may or may not have reached the log. Close is idempotent, and does nothing on a nil Log.
func (l *Log) Close() error {
	if l == nil {
		return nil
	}
	l.consumer.mu.Lock() // so that no Start is halfway done
	closed := l.lifetime.Err() != nil
	l.cancel()
	l.consumer.mu.Unlock()
	if closed {
		return nil
	}
	l.work.Wait()
	l.producer.close()
	l.breaker.wait()
	l.cfg.Key.Wipe()
	return nil
}

// Stats is what a Log knows of itself and of the brokers, at one moment.
type Stats struct {
	Brokers  []string      // host:port of each
	Appended uint64        // records that Append has accepted since Open
	Acked    uint64        // of them, acknowledged
	Oldest   time.Duration // age of the oldest pending record
	Healthy  bool          // see Log.Healthy
}

// Stats returns the current statistics of the Log.
func (l *Log) Stats() Stats {
	s := Stats{Healthy: l.Healthy()}
	l.health.mu.Lock()
	s.Brokers = slices.Sorted(maps.Values(l.health.addrs))
	l.health.mu.Unlock()
	p := &l.producer
	p.mu.Lock()
	defer p.mu.Unlock()
	s.Appended, s.Acked, s.Oldest = p.appended, p.acked, p.oldest()
	return s
}

// Errors of this package. They are compared with errors.Is.
var (
	// ErrUnresponsive means that the partition is Unresponsive. Nothing was passed to the client library.
	ErrUnresponsive = errors.New("commitlog: the log does not answer")
	// ErrBusy means that too many records are already waiting for the brokers. It wraps ErrUnresponsive, since callers
	// should react in the same way.
	ErrBusy = fmt.Errorf("%w: too many records are waiting", ErrUnresponsive)
	// ErrTooLarge means that the body is larger than MaxBody.
	ErrTooLarge = errors.New("commitlog: the record is too large")
	// ErrClosed means that the Log is closed.
	ErrClosed = errors.New("commitlog: closed")
	// ErrDiverged means that the partition has diverged, and stays stopped.
	ErrDiverged = errors.New("commitlog: the partition has diverged")
	// ErrPartition means that there is no such partition.
	ErrPartition = errors.New("commitlog: no such partition")
	// ErrUnreachable means that no broker could be reached before the context ended.
	ErrUnreachable = errors.New("commitlog: no broker can be reached")
	// ErrRefused means that Kafka refuses the login, or a right that DSV needs, which the text names. Kafka's
	// administrator can fix that at any time.
	ErrRefused = errors.New("commitlog: Kafka refuses")
)

// Setting is one wrong setting of a topic: what was found and what is wanted,
// both in Kafka's own words.
type Setting struct {
	Topic, Name, Found, Wanted string
}

func (s Setting) String() string {
	return fmt.Sprintf("topic %s: %s is %s, must be %s", s.Topic, s.Name, s.Found, s.Wanted)
}

// SettingsError lists every setting of the topics that is wrong.
type SettingsError struct {
	Settings []Setting
	Unused   bool // nobody has begun a log in the topics; only Connect sets this
}

// Missing returns the name of a topic that is not there, "" if both are.
func (e *SettingsError) Missing() string {
	for _, s := range e.Settings {
		if s.Found == "missing" {
			return s.Topic
		}
	}
	return ""
}

func (e *SettingsError) Error() string {
	return "commitlog: wrong topic settings: " + strings.Join(lists.Map(e.Settings, Setting.String), "; ")
}
