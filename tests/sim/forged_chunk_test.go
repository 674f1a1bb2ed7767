package sim

import (
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// n5 goes on from the true state by one void record, and sends its chunks with a protobuf field that no sum covers.
func TestUnknownFieldInAChunk(t *testing.T) {
	long.Only(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) { unknownField(t, dir) })
}

func unknownField(t *testing.T, dir string) {
	ctx := t.Context()
	w := &world{options: options{quorum: dsv.Quorum{N: 5, K: 3, W: 4}, partitions: 1, tls: true}}
	w.build(t, dir, io.Discard)
	defer w.close()
	put := func() error {
		c, s, ok := w.session(0)
		if !ok {
			return fmt.Errorf("n1 does not serve")
		}
		p, _ := dsv.ParsePath("app", "K")
		_, err := c.Secrets.Write(ctx, s, p.NS, dsv.Op{Kind: dsv.OpPut, Key: p.Key, Value: dsv.SecretOf([]byte("v"))}, gateway.Meta{})
		return err
	}
	w.must(put())
	time.Sleep(3 * time.Second)
	w.must(w.broker.Fake().DeleteTopic("sim.log"))
	w.must(w.broker.Fake().DeleteTopic("sim.control"))
	time.Sleep(30 * time.Second)

	// The liar has n5's rows and n5's folder, nothing else.
	st, id := badger.OpenMemory(), w.nodes[4].replica().Member.ClusterID
	defer st.Close()
	w.must(w.nodes[4].replica().Database.View(func(tx store.Txn) error {
		return state.EachBackupChunk(tx, func(p *metapb.Chunk) error { return state.AddBackupChunk(ctx, st, p) })
	}))
	w.stopNode(4)
	w.must(store.Transact(ctx, st, store.ReadWrite, store.Txn.Commit, func(tx store.Txn) error {
		head, _ := meta.ReadHead(tx, 0)
		run := meta.NewApplier(tx)
		_, err := run.Apply(meta.Input{Offset: head.Offset + 1, AppendTime: head.AppendTime}) // a void record
		w.must(err)
		w.must(tx.Put([]byte("ry\x00\x00x"), binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(head.Offset+1)), uint64(head.AppendTime))))
		return run.Flush()
	}))
	src := &recovery.Source{Store: st, ClusterID: id, Partitions: 1, Host: core.Follows(false)}
	files := setup.Identity(w.lay.Node("n5"))
	cert, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	w.must(err)
	member, err := identity.ReadKeyFile(w.lay.MemberKey("n5"))
	w.must(err)
	l, err := w.net.Listen("tcp", host(4)+":8400")
	w.must(err)
	go func() {
		for {
			raw, err := l.Accept()
			if err != nil {
				return
			}
			go func(c *tls.Conn) {
				defer c.Close()
				q, err := cluster.ImpersonateNode(c, id, member)
				if err != nil {
					return
				}
				if q.Want != recovery.Snapshot && q.Want != recovery.Tail {
					r, _ := src.Report()
					_ = q.Send(json.Marshal(r))
					return
				}
				_ = src.Rows(ctx, q.Want, q.Partition, func(p *metapb.Chunk) error {
					b, err := proto.Marshal(p)
					if q.Want == recovery.Snapshot && q.Partition == 0 {
						b = append(b, 0x78, 1) // field 15 = 1
					}
					return q.Send(b, err)
				})
			}(tls.Server(raw, &tls.Config{Certificates: []tls.Certificate{cert}, NextProtos: []string{recovery.Protocol}}))
		}
	}()

	var said strings.Builder
	_ = w.rebuildLog(&said, rebuild.Options{})
	l.Close() // the operator stops n5 for good
	time.Sleep(time.Minute)
	if err := put(); err != nil {
		t.Errorf("no write, with n5 stopped: %v\n%s", err, &said)
	}
}
