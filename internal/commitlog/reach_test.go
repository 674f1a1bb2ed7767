package commitlog_test

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
)

func TestContactsShowEachDeafBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, network := memBrokers(t, 3)
		addrs := b.Fake().ListenAddrs()
		var deaf atomic.Value
		w := &world{t: t, cfg: newConfig(addrs)}
		w.cfg.Dial = func(ctx context.Context, kind, addr string) (net.Conn, error) {
			if deaf.Load() == addr {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return network.DialFrom("n")(ctx, kind, addr)
		}
		if err := commitlog.Init(t.Context(), w.cfg); err != nil {
			t.Fatal(err)
		}
		n := w.start()
		for _, addr := range append(slices.Clone(addrs), "") {
			deaf.Store(addr)
			network.Reset("n", brokers)
			time.Sleep(20 * time.Second)
			silent := lists.FilterMap(n.Contacts(), func(c commitlog.BrokerContact) (string, bool) {
				return c.Addr, c.Silence != commitlog.NoOutage
			})
			want := slices.DeleteFunc([]string{addr}, func(addr string) bool { return addr == "" })
			if len(n.Contacts()) != 3 || !slices.Equal(silent, want) {
				t.Errorf("%q is deaf: %+v", addr, n.Contacts())
			}
		}
	})
}

func TestABrokerThatTakesConnectionsIsSlowAndNotSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, network := memBrokers(t, 3)
		kafka := b.Fake()
		w := &world{t: t, cfg: newConfig(kafka.ListenAddrs())}
		w.cfg.Dial = network.DialFrom("n")
		if err := commitlog.Init(t.Context(), w.cfg); err != nil {
			t.Fatal(err)
		}
		n := w.start()
		var hangs atomic.Bool
		kafka.Control(func(kmsg.Request) (kmsg.Response, error, bool) {
			kafka.KeepControl()
			return nil, nil, hangs.Load() && kafka.CurrentNode() == 1
		})
		for _, slow := range []bool{true, false} {
			hangs.Store(slow)
			time.Sleep(40 * time.Second)
			if c := n.Contacts()[1]; c.Slow != slow || c.Silence != commitlog.NoOutage {
				t.Errorf("it hangs: %v, and the contact is %+v", slow, c)
			}
		}
	})
}
