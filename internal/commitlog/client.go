package commitlog

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	dialTimeout    = time.Second            // of TCP
	tlsTimeout     = 3 * time.Second        // of the handshake on top
	fetchWait      = 250 * time.Millisecond // a fetch of an idle partition is answered after this
	requestTimeout = 3 * time.Second        // a connection on which a request waits longer is dropped
	produceTimeout = 2 * time.Second        // the leader's time for its followers, on top
	maxLinger      = time.Millisecond       // of a record in company
	maxWaiting     = 50_000                 // records handed over and not settled
	maxWaitingSize = 64 << 20               // their bytes
)

// newClient makes the one client that produces, consumes and asks. Nothing here
// gives up on a record: a record that is given up makes the client begin a new
// producer epoch, in which later records may overtake earlier ones. So there is
// no delivery timeout, no limit of retries and no cancelling; whoever waits for a
// record answers from a timer of its own. After an error that does break the
// sequence (a broker that lost its memory of this producer) the client goes on
// by itself.
func newClient(cfg Config, hooks ...kgo.Hook) (*kgo.Client, error) {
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
		kgo.WithHooks(hooks...),

		kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(maxBatchBytes),
		kgo.ProduceRequestTimeout(produceTimeout),
		kgo.ProducerLinger(maxLinger),
		kgo.MaxBufferedRecords(2 * maxWaiting), // never reached: Append counts
		kgo.UnknownTopicRetries(-1),

		kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.FetchMaxWait(fetchWait),
		kgo.FetchMinBytes(1),
		kgo.FetchMaxBytes(8 << 20),
		kgo.WithDecompressor(unpackNothing{}),
		kgo.FetchIsolationLevel(kgo.ReadUncommitted()),
		kgo.KeepControlRecords(),
	}
	if cfg.Login.User != "" {
		opts = append(opts, kgo.SASL(cfg.Login.mechanism()))
	}
	cl, err := kgo.NewClient(opts...)
	if err != nil {
		return nil, fmt.Errorf("commitlog: %w", err)
	}
	return cl, nil
}

// unpackNothing refuses compressed batches: no node writes any, and a few bytes of them may
// become gigabytes. The client library does not read on after this error.
type unpackNothing struct{}

func (unpackNothing) Decompress([]byte, kgo.CompressionCodecType) ([]byte, error) {
	return nil, kgo.ErrMaxDecompress
}

// backoff keeps the client probing: the log has to be noticed within a second
// of its return.
func backoff(fails int) time.Duration {
	d := 250 * time.Millisecond
	if fails < 3 {
		d = 50 * time.Millisecond << max(fails-1, 0)
	}
	return d*4/5 + rand.N(d/5)
}

// clientLog hands what the client library says to slog, one level down: an
// outage is logged by the code that notices it, not by every retry.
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
