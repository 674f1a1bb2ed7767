package commitlog_test

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/tests/kit/memnet"
)

// line lets a connection read so many bytes a second, and counts them.
type line struct {
	net.Conn
	rate int
	read *atomic.Int64
}

func (l line) Read(b []byte) (int, error) {
	n, err := l.Conn.Read(b[:min(len(b), 16<<10)])
	l.read.Add(int64(n))
	time.Sleep(time.Duration(n) * time.Second / time.Duration(l.rate))
	return n, err
}

// onALine gives f a new log, and a change of the configuration that puts a reader 200 ms from it, behind such a line.
func onALine(t *testing.T, partitions, rate int, f func(w *world, behind func(*commitlog.Config), read *atomic.Int64)) {
	synctest.Test(t, func(t *testing.T) {
		b, network := memBrokers(t, 1)
		read := new(atomic.Int64)
		w := &world{t: t, cfg: newConfig(b.Addrs()), broker: b}
		w.cfg.Dial, w.cfg.Partitions = network.DialFrom("near"), partitions
		if err := commitlog.Init(t.Context(), w.cfg); err != nil {
			t.Fatal(err)
		}
		network.DelayBoth("far", brokers, 100*time.Millisecond)
		f(w, func(c *commitlog.Config) {
			c.Dial = func(ctx context.Context, kind, addr string) (net.Conn, error) {
				conn, err := network.DialFrom("far")(ctx, kind, addr)
				return line{conn, rate, read}, err
			}
		}, read)
	})
}

// One answer takes longer than a request may wait. It must not be dropped and asked for again and again.
func TestABacklogCrossesASlowLine(t *testing.T) {
	onALine(t, 2, 200_000, func(w *world, behind func(*commitlog.Config), _ *atomic.Int64) {
		near := w.start()
		for i := range 60 {
			near.append(dsv.Partition(i%2), strings.Repeat("x", 50_000))
		}
		far := w.start(behind)
		eventually(w.t, "all records", time.Minute, func() bool { return len(far.get(0))+len(far.get(1)) == 60 })
	})
}

// To ask about all partitions must take neither a round trip for each, nor the metadata of all for each.
func TestManyPartitionsAreAskedTogether(t *testing.T) {
	onALine(t, 1024, 10_000_000, func(w *world, behind func(*commitlog.Config), read *atomic.Int64) {
		w.start().append(1023, "last")
		far, began := w.open(behind), time.Now()
		if _, err := far.Spans(w.t.Context(), far.Partitions()...); err != nil {
			w.t.Fatal(err)
		}
		far.read(nil)
		far.waitCount(1023, 1)
		if took := time.Since(began); took > 10*time.Second || read.Load() > 2<<20 {
			w.t.Errorf("it took %v and %d bytes", took, read.Load())
		}
	})
}

// A broker that refuses the login answers its first steps. The log is unresponsive all the same.
func TestARefusedLoginIsNoAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		kafka := kfake.MustCluster(kfake.NumBrokers(1), kfake.ListenFn(network.Listen), kfake.EnableSASL(), kfake.Superuser("PLAIN", "dsv", "right"))
		t.Cleanup(kafka.Close)
		var refuse atomic.Bool
		kafka.ControlKey(kmsg.SASLAuthenticate.Int16(), func(q kmsg.Request) (kmsg.Response, error, bool) {
			kafka.KeepControl()
			answer := q.ResponseKind().(*kmsg.SASLAuthenticateResponse)
			answer.ErrorCode = kerr.SaslAuthenticationFailed.Code
			return answer, nil, refuse.Load()
		})
		w := &world{t: t, cfg: newConfig(kafka.ListenAddrs())}
		w.cfg.Dial = network.DialFrom("n")
		w.cfg.Login = commitlog.Login{Mechanism: commitlog.Plain, User: "dsv", Password: func() (dsv.Secret, error) { return dsv.SecretOf([]byte("right")), nil }}
		if err := commitlog.Init(t.Context(), w.cfg); err != nil {
			t.Fatal(err)
		}
		n := w.start()
		for _, refused := range []bool{true, false} {
			refuse.Store(refused)
			network.Reset("n", brokers)
			time.Sleep(5 * time.Second)
			for range 50 {
				if time.Sleep(100 * time.Millisecond); n.Down() != refused {
					t.Fatalf("logins are refused: %v, and the log is down: %v", refused, n.Down())
				}
			}
			if outage := n.Outage(); (outage.Cause == commitlog.LoginRefused) != refused {
				t.Errorf("logins are refused: %v, and the outage is %+v", refused, outage)
			}
		}
	})
}
