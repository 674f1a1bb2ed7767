package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/programs"
)

var floodFor = flag.Duration("flood", 3*time.Second, "how long each flood of TestHostileNodeFloods lasts")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func frame(typ byte, id uint64, payload []byte) []byte {
	b := binary.BigEndian.AppendUint32(nil, uint32(9+len(payload)))
	return append(binary.BigEndian.AppendUint64(append(b, typ), id), payload...)
}

func rss(pid int) (mib int) {
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(b), "VmRSS:")
	_, _ = fmt.Sscan(rest, &mib)
	return mib >> 10
}

// One hostile node, to which no token was shown, floods the peer port of n2 over its one connection.
// Each flood ends after -flood, or when n2 has 3 GiB. n2 must go on taking writes, in bounded memory.
func TestHostileNodeFloods(t *testing.T) {
	long.Only(t)
	t.Chdir(programs.InRoot())
	ctx, dir := context.Background(), t.TempDir()
	w := &world{logs: dir, dir: filepath.Join(dir, "world"), began: time.Now()}
	defer w.close()
	must(t, w.start(ctx))
	big, _ := dsv.ParsePath("team-a/app", "CA_BUNDLE") // every node knows all names
	_, err := w.cl.Create(ctx, big, dsv.SecretOf(bytes.Repeat([]byte("x"), 256<<10)), nil)
	must(t, err)
	th, err := w.attacker([]string{"nodes/n1"})
	must(t, err)
	n, err := th.run(ctx, "n1")
	must(t, err)
	defer n.close()
	own, err := n.identity("n1")
	must(t, err)
	via, err := w.c.Client(1)
	must(t, err)
	defer via.Close()

	help := &wire.RepairRequest{}
	must(t, n.view(func(tx store.Txn) error {
		p := meta.PartitionOf(big.NS, n.top.Log.Partitions)
		conf, _, _ := meta.ReadConfig(tx, p)
		stores, err := meta.Stores(tx, p)
		help.Rank = uint32(conf.Rank(p, "n1"))
		for _, id := range running[:3] {
			s := stores[id].ID
			help.Helpers = append(help.Helpers, &wire.Helper{Rank: uint32(conf.Rank(p, id)), Store: s[:]})
		}
		return err
	}))
	for range 13 {
		help.Missing = append(help.Missing, &wire.MissingShard{Namespace: big.NS.String(), Key: big.Key.String(), Version: 1})
	}
	// A PREPARE with one operation that has 499,000 empty digests.
	op := bytes.Repeat([]byte{6<<3 | 2, 0}, 499_000)
	prepare := protowire.AppendBytes(protowire.AppendTag(nil, 4, protowire.BytesType), op)
	abort := wire.Marshal(&wire.Abort{Txid: dsv.TxIDOf(0, 1, "n1", []byte(rand.Text())).Bytes()})

	ops := bytes.Repeat([]byte{4<<3 | 2, 0}, meta.MaxElements)
	for _, f := range []struct {
		name  string
		kind  byte
		body  []byte
		reads bool
		pause time.Duration
	}{
		{"help-unread", kindHelp, wire.Marshal(help), false, 5 * time.Millisecond},
		{"stage", 1, wire.Marshal(&wire.PrepareRequest{Prepare: prepare}), true, 0},
		{"ops", 1, wire.Marshal(&wire.PrepareRequest{Prepare: ops}), true, 0},
		{"waiting", 1, wire.Marshal(&wire.PrepareRequest{Prepare: prepare, Proof: &wire.Proof{Revision: 1 << 50}}), true, 0},
		{"revoke", 2, abort, true, 0},
		{"info", 4, nil, true, 0},
	} {
		t.Run(f.name, func(t *testing.T) {
			must(t, w.c.Node(1).Stop())
			must(t, w.c.Node(1).Start())
			must(t, w.c.WaitReady(ctx, 1))
			time.Sleep(2 * time.Second)
			to, pid := n.top.Nodes[1], w.c.Node(1).PID()
			said := len(w.c.Node(1).Output())
			c, err := tls.Dial("tcp", address(to.Host, to.Ports.Peer), speakTo(own, identity.RoleNode, to.ID))
			must(t, err)
			defer c.NetConn().Close()
			state := c.ConnectionState()
			binding, _ := state.ExportKeyingMaterial("EXPORTER-dsv-hello", nil, 32)
			_, err = c.Write(frame(1, 0, append([]byte("DSVP\x08"), wire.Marshal(&wire.Hello{Node: "n1", Dial: 1, Stores: n.Hello(binding).Stores})...)))
			must(t, err)
			if f.reads {
				go io.Copy(io.Discard, c)
			}
			var sent, peak atomic.Int64
			before, began := rss(pid), time.Now()
			run, stop := context.WithTimeout(ctx, *floodFor)
			defer stop()
			go func() {
				for ; run.Err() == nil; time.Sleep(50 * time.Millisecond) {
					if peak.Store(max(peak.Load(), int64(rss(pid)))); peak.Load() > 3<<10 {
						stop()
						c.NetConn().Close()
					}
				}
			}()
			go func() {
				request := frame(4, 1, append([]byte{f.kind, 0, 0, 0, 0}, f.body...))
				for ping := uint64(0); run.Err() == nil; time.Sleep(f.pause) {
					b := request
					for ping = 1; ping < 70; ping++ { // pings are counted 1, 2, 3: he need not read them
						b = append(b, frame(3, ping, nil)...)
					}
					if _, err := c.Write(b); err != nil {
						return
					}
					sent.Add(int64(len(b)))
				}
			}()
			var ok, failed int
			var slowest time.Duration
			for ; run.Err() == nil && w.c.Node(1).Running(); time.Sleep(50 * time.Millisecond) {
				p, _ := dsv.ParsePath("team-a/app", rand.Text())
				at := time.Now()
				if _, err := via.Create(ctx, p, dsv.SecretOf([]byte("v")), nil); err != nil {
					failed++
				} else {
					ok++
				}
				slowest = max(slowest, time.Since(at))
			}
			t.Logf("%v, sent %d MiB; n2 from %d to %d MiB; creates %d ok, %d failed, slowest %v", time.Since(began).Round(time.Second), sent.Load()>>20, before, peak.Load(), ok, failed, slowest)
			if out := w.c.Node(1).Output(); !w.c.Node(1).Running() {
				t.Errorf("n2 is dead: %.900s", out[min(said, len(out)):])
			}
			if peak.Load() > 800 || ok == 0 {
				t.Error("one node without a token takes this much memory of another, or all its time")
			}
		})
	}
}
