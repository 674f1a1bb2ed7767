package rebuild

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
)

// n1 has applied a write that Kafka has lost. It must not tell a client that repeats the request that it took effect.
func TestNoRepeatedAnswerFromADamagedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, k := newApartWith(t, core.Options{Disk: true}), core.Path("app", "K")
		n := a.Nodes[0]
		put := func(v string) (dsv.Written, error) {
			return n.Gateway.Secrets.Write(t.Context(), n.Session(), k.NS, dsv.Op{Kind: dsv.OpPut, Key: k.Key, Value: dsv.SecretOf([]byte(v))}, gateway.Meta{IdempotencyKey: "abcdefghijklmnop"})
		}
		_, err := n.Put(k, "old")
		a.Must(err)
		time.Sleep(time.Second)
		for i := 2; i < 5; i++ {
			a.CutLog(i)
		}
		a.RollBackLog(func() {
			a.Eventually(time.Minute, func() error { _, err := put("new"); return err })
			time.Sleep(time.Second)
		})
		a.goOn(2, 3, 4)
		if w, err := put("new"); err == nil {
			t.Errorf("version %d; n1 reads %q, n4 reads %q", w.Version, a.read(0, k), a.read(3, k))
		}
	})
}
