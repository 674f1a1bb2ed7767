package gateway_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
)

// Rows of tokens and metadata have no tag under Badger's encryption, so whoever may write to a disk can alter them. He
// widens his token at n1, and marks a version as destroyed there. n1 believes it, and he gains nothing: the others decide for themselves.
func TestAlteredRows(t *testing.T) {
	bubble(t, core.Options{Repair: true}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "K", "v")
		put(t, n, "GONE", "v")
		text, id := c.Grant("least", auth.AllVerbs, "other")
		time.Sleep(5 * time.Second)
		n.Stop()
		alter := func(key []byte, row proto.Message, change func()) (was, is []byte) {
			c.Must(store.Transact(ctx, n.Store, store.ReadWrite, store.Txn.Commit, func(tx store.Txn) (err error) {
				was, err = tx.Get(key)
				c.Must(errors.Join(err, proto.Unmarshal(was, row)))
				change()
				is, _ = proto.Marshal(row)
				return tx.Put(key, is)
			}))
			return was, is
		}
		token, version := new(metapb.Token), new(metapb.VersionRow)
		was, is := alter([]byte("d"+auth.TokenType+":"+id), token, func() { token.Prefixes = []string{"app"} })
		c.Must(store.Transact(ctx, n.Store, store.ReadWrite, store.Txn.Commit, func(tx store.Txn) error {
			return core.ForgeSettingsDigest(tx, 't', was, is)
		}))
		n.Start()
		n.Ready()
		alter(binary.BigEndian.AppendUint64(append(meta.Prefix(0), "vapp\x00GONE\x00"...), 1), version, func() { version.Destroyed = true })
		his := n.As(text)
		c.Must(his.Caller.Allow(auth.Read, path("K").NS, path("K").Key))
		if f, err := n.Gateway.Secrets.Get(ctx, his, path("K"), dsv.ReadOptions{}); err == nil {
			t.Errorf("he reads %q", f.Value.Reveal())
		}
		if _, err := n.Gateway.Secrets.Write(ctx, his, path("K").NS, dsv.Op{Kind: dsv.OpDestroy, Key: path("K").Key, All: true}, gateway.Meta{}); err == nil {
			t.Error("he destroys a secret")
		}
		time.Sleep(time.Minute)
		for _, key := range []string{"K", "GONE"} {
			f, err := get(c.Nodes[1], dsv.ReadOptions{}, path(key))
			value(t, key, f, err, "v", 1)
		}
	})
}

// A node gets no further with the records of the control topic: a revocation would wait behind them.
func TestStatusOfABacklog(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		c.DelayLog(0, 600*time.Millisecond)
		if s := stateOfFirst(c); s.State == dsv.Healthy {
			t.Error("it is healthy, though Kafka has not told where the log ends")
		}
	})
	bubble(t, core.Options{Partitions: 12}, func(t *testing.T, c *core.Cluster) {
		c.DelayLog(0, 30*time.Millisecond)
		time.Sleep(5 * time.Second)
		busy, err := c.Nodes[0].Store.Begin(ctx, store.ReadWrite)
		c.Must(err)
		c.AppendBarrier(commitlog.Control)
		if s := stateOfFirst(c); s.State == dsv.Healthy || len(s.Members[1].MustRun) == 0 || !strings.Contains(fmt.Sprint(s.Alarms), "behind") {
			t.Errorf("%s, %q", s.State, s.Alarms)
		}
		c.Must(busy.Abort())
		if s := stateOfFirst(c); len(s.Alarms) > 0 {
			t.Errorf("afterwards: %q", s.Alarms)
		}
	})
}

// Two nodes cannot read that the tokens have changed, so they give no shards. With a third one off, nothing can be read.
func TestStatusOfNodesThatAuthorizeNobody(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		time.Sleep(time.Second)
		c.NoPulls.Store(true)
		c.CutLog(3)
		c.CutLog(4)
		c.Grant("new", auth.Read, "app")
		c.ExchangeInfo(10)
		c.Nodes[2].Stop()
		c.ExchangeInfo(5)
		_, err := get(c.Nodes[0], dsv.ReadOptions{})
		if s := stateOfFirst(c); err == nil || s.State != dsv.Unavailable {
			t.Errorf("a read gets %v, and status says %s: %q", err, s.State, s.Why)
		}
	})
}
