package commitlog

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	dialTimeout    = time.Second            // of TCP
	tlsTimeout     = 3 * time.Second        // of the TLS handshake, in addition
	fetchWait      = 250 * time.Millisecond // a fetch of an idle partition is answered after this
	requestTimeout = 3 * time.Second        // a connection on which a request waits longer is dropped
	produceTimeout = 2 * time.Second        // the time that the leader has for its followers, in addition
	maxLinger      = time.Millisecond       // how long a record may wait to share a batch
	maxWaiting     = 50_000                 // records that were appended, and have neither been acknowledged nor failed
	maxWaitingSize = 64 << 20               // their bytes
)

// newClient returns the one client that produces, consumes and queries. It gives up on a record only after an error of
// TLS or of a login: there is no delivery timeout, no limit of retries and no cancellation. A caller that waits for a
// record needs its own timer. Only one produce request to each broker is in flight at a time, which keeps the order.
func newClient(cfg Config, more ...kgo.Opt) (*kgo.Client, error) {
	opts := []kgo.Opt{
		kgo.ClientID("dsv"),
		kgo.SeedBrokers(cfg.Brokers...),
		kgo.Dialer(dialer(cfg)),
		kgo.WithLogger(clientLog{cfg.logger()}),
		kgo.RequestTimeoutOverhead(requestTimeout),
		kgo.RetryBackoffFn(backoff),
		kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.MetadataMaxAge(30 * time.Second),
		kgo.DisableClientMetrics(),

		kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.DisableIdempotentWrite(), // anybody who may write could fence all producer ids, even future ones; readers tolerate duplicates
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(maxBatchBytes),
		kgo.BrokerMaxWriteBytes(1 << 20),                                                              // a request must cross a slow link within its timeout
		kgo.ProduceRequestTimeout(produceTimeout + time.Duration(cfg.Partitions)*10*time.Millisecond), // a broker syncs the partitions of a request one by one
		kgo.ProducerLinger(maxLinger),
		kgo.MaxBufferedRecords(2 * maxWaiting), // never reached: Append enforces maxWaiting
		kgo.UnknownTopicRetries(-1),

		kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.FetchMaxWait(fetchWait),
		kgo.FetchMinBytes(1),
		kgo.FetchMaxBytes(2 << 20), // the smallest records take fifty times their bytes in memory
		kgo.FetchIsolationLevel(kgo.ReadUncommitted()),
		kgo.KeepControlRecords(),
		kgo.DisableFetchSessions(), // the embedded broker corrupts them at a restart, and a node would silently stop reading partitions
	}
	if cfg.Login.Mechanism != "" {
		opts = append(opts, kgo.SASL(cfg.Login.mechanism()))
	}
	cl, err := kgo.NewClient(append(opts, more...)...)
	if err != nil {
		return nil, fmt.Errorf("commitlog: %w", err)
	}
	return cl, nil
}

// backoff keeps the retries frequent, because the log's return must be noticed within a second.
func backoff(fails int) time.Duration {
	d := 250 * time.Millisecond
	if fails < 3 {
		d = 50 * time.Millisecond << max(fails-1, 0)
	}
	return d*4/5 + rand.N(d/5)
}

// clientLog forwards the client library's log to slog, one level lower. An outage is logged by the code that notices
// it, not by every retry.
type clientLog struct{ log *slog.Logger }

func (l clientLog) Level() kgo.LogLevel {
	switch {
	case l.log.Enabled(context.Background(), slog.LevelDebug):
		return kgo.LogLevelWarn
	case l.log.Enabled(context.Background(), slog.LevelWarn):
		return kgo.LogLevelError
	}
	return kgo.LogLevelNone
}

func (l clientLog) Log(level kgo.LogLevel, msg string, keyvals ...any) {
	to := slog.LevelDebug
	if level == kgo.LogLevelError {
		to = slog.LevelWarn
	}
	l.log.Log(context.Background(), to, "kafka client: "+msg, keyvals...)
}

// dialer dials in bounded time, and speaks TLS if cfg says so.
func dialer(cfg Config) dialFunc {
	return func(ctx context.Context, _, addr string) (net.Conn, error) {
		tcp, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		conn, err := cfg.Dial.TCP(tcp, addr)
		if err != nil {
			return nil, err
		} else if conn = (&idleTimeoutConn{Conn: conn}); cfg.TLS == nil {
			return conn, nil
		}
		host, _, _ := net.SplitHostPort(addr) // the client library has joined it
		hs, cancel := context.WithTimeout(ctx, tlsTimeout)
		defer cancel()
		tc := cfg.TLS(host)
		secure := tls.Client(conn, tc)
		if err := secure.HandshakeContext(hs); err != nil {
			_ = conn.Close()
			return nil, handshakeError{err}
		}
		return withRecheck(secure, tc), nil
	}
}

// idleTimeoutConn extends its read deadline while bytes arrive. The client library sets one deadline for a whole
// response, so on a slow link it would never finish reading a large one.
type idleTimeoutConn struct {
	net.Conn
	mu    sync.Mutex
	until time.Time
}

func (c *idleTimeoutConn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.until = t
	return c.Conn.SetReadDeadline(t)
}

func (c *idleTimeoutConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.mu.Lock()
	defer c.mu.Unlock()
	if left := time.Until(c.until); n > 0 && left > 0 && left < requestTimeout { // a deadline that has passed cancels a request, and must stay
		c.until = time.Now().Add(requestTimeout)
		_ = c.Conn.SetReadDeadline(c.until)
	}
	return n, err
}

// checkEvery is how often a connection in use is verified again, because certificates expire and CAs are dropped while
// it is open.
const checkEvery = 10 * time.Second

// checkedConn is a connection that fails when the other side is not trusted any more.
type checkedConn struct {
	*tls.Conn
	verify func(tls.ConnectionState) error
	last   time.Time
}

// withRecheck wraps conn so that it repeats the handshake's verification, if c has VerifyConnection.
func withRecheck(conn *tls.Conn, c *tls.Config) net.Conn {
	if c.VerifyConnection == nil {
		return conn
	}
	return &checkedConn{Conn: conn, verify: c.VerifyConnection, last: time.Now()}
}

func (c *checkedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil || time.Since(c.last) < checkEvery {
		return n, err
	}
	c.last = time.Now()
	if err := c.verify(c.ConnectionState()); err != nil {
		clear(b[:n])
		_ = c.Close()
		return 0, fmt.Errorf("commitlog: the connection ends: %w", err)
	}
	return n, nil
}

// notAllowed is the error for rights that no ACL gives, each with its topic.
func notAllowed(rights ...string) error {
	return fmt.Errorf("%w: no ACL allows %s; docs/install/kafka.md lists what DSV needs, "+
		"also on the topics of later logs, whose names end in a number", ErrRefused, strings.Join(rights, ", nor "))
}
