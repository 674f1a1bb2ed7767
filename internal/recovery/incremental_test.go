package recovery_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/tests/kit/core"
)

func check(from io.Reader) error {
	r, err := recovery.NewReader(from)
	if err != nil {
		return err
	}
	return r.Copy(io.Discard, nil)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var backupKey = dsv.SecretOf(bytes.Repeat([]byte{7}, 32))

// alone is the CONFIG of these backups. backupKey is the seed of all its keys.
func alone(t *testing.T) (c meta.Config, signed []byte) {
	key := ed25519.NewKeyFromSeed(backupKey.Reveal())
	public := []byte(key.Public().(ed25519.PublicKey))
	c = meta.Config{Cluster: "test", Members: []dsv.NodeID{"n1", "n2", "n3"}, MemberKeys: [][]byte{public, public, public},
		Operators: [][]byte{public}, Q: dsv.Quorum{K: 2, N: 3, W: 3}, Partitions: 1}
	pb, err := c.Sign(key, meta.Config{})
	must(t, err)
	signed, err = proto.Marshal(pb)
	must(t, err)
	return c, signed
}

// sourceOf is a node of alone that has this store.
func sourceOf(st store.Store, conf meta.Config) recovery.Source {
	return recovery.Source{Host: core.Follows(true), Store: st, ClusterID: conf.ClusterID, Backup: recovery.Backup{Node: "n1", Member: backupKey, Key: backupKey, Shares: func() ([]byte, error) { return nil, nil }}}
}

// twoBackups returns a store and two backups of it. Between them rows came, changed and went.
func twoBackups(t *testing.T) (st store.Store, older, newer []byte) {
	st = badger.OpenMemory()
	t.Cleanup(func() { st.Close() })
	conf, signed := alone(t)
	s := sourceOf(st, conf)
	after := func(change func(store.Txn)) []byte {
		tx, err := st.Begin(ctx, store.ReadWrite)
		must(t, err)
		change(tx)
		must(t, tx.Commit())
		var b bytes.Buffer
		must(t, s.SendBackup(&b))
		return b.Bytes()
	}
	return st, after(func(tx store.Txn) {
			must(t, tx.Put([]byte("rc1"), signed))
			for i := range 3000 {
				must(t, tx.Put(fmt.Appendf(nil, "rs%04d", i), bytes.Repeat([]byte("in the clear"), 10)))
			}
			must(t, tx.Put([]byte("rs1500-large"), make([]byte, 100<<10)))
		}), after(func(tx store.Txn) {
			must(t, tx.Put([]byte("rs0000-new"), make([]byte, 500)))
			must(t, tx.Put([]byte("rs1000"), []byte("changed")))
			must(t, core.DeletePrefix(tx, "rs20"))
		})
}

func shardRows(t *testing.T, st store.Store) []store.Row {
	tx, err := st.Begin(ctx, store.ReadOnly)
	must(t, err)
	rows, _, err := tx.Scan([]byte("rs"), store.Page{})
	must(t, err)
	must(t, tx.Abort())
	return rows
}

func restored(t *testing.T, backup []byte) ([]store.Row, error) {
	st, path := badger.OpenMemory(), filepath.Join(t.TempDir(), "b")
	defer st.Close()
	must(t, os.WriteFile(path, backup, 0o600))
	err := recovery.Restore(ctx, path, st, backupKey)
	return shardRows(t, st), err
}

// An incremental backup is small, and gives exactly the rows of its time: none that went comes back.
func TestIncrementalBackup(t *testing.T) {
	st, older, newer := twoBackups(t)
	open := func(b []byte) *recovery.Reader {
		r, err := recovery.NewReader(bytes.NewReader(b))
		must(t, err)
		return r
	}
	if bytes.Contains(newer, []byte("in the clear")) || bytes.Contains(newer, []byte("rs1000")) {
		t.Error("rows can be read")
	}
	index, err := open(older).Index()
	must(t, err)
	var small, whole bytes.Buffer
	must(t, open(newer).Copy(&small, index))
	if small.Len() > len(newer)/20 {
		t.Errorf("it has %d bytes, and a whole one %d", small.Len(), len(newer))
	}
	if _, err := restored(t, small.Bytes()); err == nil {
		t.Error("it is restored without its base")
	}
	r := open(small.Bytes())
	r.Base = open(older)
	must(t, r.Copy(&whole, nil))
	if rows, err := restored(t, whole.Bytes()); err != nil || len(rows) != 2902 || !reflect.DeepEqual(rows, shardRows(t, st)) {
		t.Errorf("other rows are restored: %d, %v", len(rows), err)
	}
}

// Who can write to backups can make a right sum, but no signature. Even if he has the member's key, a node takes no
// row of what he has put together.
func TestForgedBackup(t *testing.T) {
	_, older, newer := twoBackups(t)
	parts := func(b []byte) (out [][]byte) {
		for len(b) > 4+sha256.Size+ed25519.SignatureSize {
			n := 4 + binary.BigEndian.Uint32(b)
			out, b = append(out, b[:n]), b[n:]
		}
		return out
	}
	conf, _ := alone(t)
	was, is := parts(older), parts(newer)
	for name, forged := range map[string][][]byte{
		"a piece is dropped": slices.Concat(is[:100], is[101:]),
		"an older piece":     slices.Concat(is[:1], was[1:2], is[2:]),
		"a newer header":     slices.Concat(is[:1], was[1:]),
		"no seal":            is[:len(is)-1],
	} {
		for _, seed := range [][]byte{make([]byte, 32), backupKey.Reveal()} {
			b := bytes.NewBuffer(slices.Concat(forged...))
			sum := sha256.Sum256(b.Bytes())
			must(t, recovery.WriteFrame(b, append(sum[:], proof.Sign(ed25519.NewKeyFromSeed(seed), proof.Backup, conf.ClusterID, sum[:])...)))
			if err := check(bytes.NewReader(b.Bytes())); (err == nil) != bytes.Equal(seed, backupKey.Reveal()) {
				t.Errorf("%s, signed by %x: %v", name, seed[0], err)
			}
			if rows, err := restored(t, b.Bytes()); err == nil || len(rows) > 0 {
				t.Errorf("%s: %d rows, %v", name, len(rows), err)
			}
		}
	}
	// He has made all of it under a root key of his own.
	own := slices.Concat(is...)
	sum := sha256.Sum256(own)
	b := bytes.NewBuffer(own)
	must(t, recovery.WriteFrame(b, append(sum[:], proof.Sign(ed25519.NewKeyFromSeed(make([]byte, 32)), proof.Backup, conf.ClusterID, sum[:])...)))
	if rows, err := restored(t, b.Bytes()); err == nil || len(rows) > 0 {
		t.Errorf("without the member's signature: %d rows, %v", len(rows), err)
	}
}
