package commitlog_test

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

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
