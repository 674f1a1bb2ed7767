package rescue_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/rescue"
	"github.com/dsvault/dsv/internal/store"
)

func check(from io.Reader) error {
	r, err := rescue.NewReader(from)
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

// twoBackups returns a store and two backups of it. Between them rows came, changed and went.
func twoBackups(t *testing.T) (st store.Store, older, newer []byte) {
	st = store.OpenMemory()
	t.Cleanup(func() { st.Close() })
	s := rescue.Source{Follows: func() bool { return true }, Store: st, Backup: rescue.Backup{Key: backupKey, Shares: func() ([]byte, error) { return nil, nil }}}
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
			for i := range 3000 {
				must(t, tx.Put(fmt.Appendf(nil, "rs%04d", i), bytes.Repeat([]byte("in the clear"), 10)))
			}
			must(t, tx.Put([]byte("rs1500-large"), make([]byte, 100<<10)))
		}), after(func(tx store.Txn) {
			must(t, tx.Put([]byte("rs0000-new"), make([]byte, 500)))
			must(t, tx.Put([]byte("rs1000"), []byte("changed")))
			_, err := tx.DeletePrefix([]byte("rs20"))
			must(t, err)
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
	st, path := store.OpenMemory(), filepath.Join(t.TempDir(), "b")
	defer st.Close()
	must(t, os.WriteFile(path, backup, 0o600))
	err := rescue.Restore(ctx, path, st, backupKey)
	return shardRows(t, st), err
}

// An incremental backup is small, and gives exactly the rows of its time: none that went comes back.
func TestIncrementalBackup(t *testing.T) {
	st, older, newer := twoBackups(t)
	open := func(b []byte) *rescue.Reader {
		r, err := rescue.NewReader(bytes.NewReader(b))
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

// Who can write to backups can make a right sum. A node takes no row of what he has put together.
func TestForgedBackup(t *testing.T) {
	_, older, newer := twoBackups(t)
	parts := func(b []byte) (out [][]byte) {
		for len(b) > 4+sha256.Size {
			n := 4 + binary.BigEndian.Uint32(b)
			out, b = append(out, b[:n]), b[n:]
		}
		return out
	}
	was, is := parts(older), parts(newer)
	for name, forged := range map[string][][]byte{
		"a piece is dropped": slices.Concat(is[:100], is[101:]),
		"an older piece":     slices.Concat(is[:1], was[1:2], is[2:]),
		"a newer header":     slices.Concat(is[:1], was[1:]),
		"no seal":            is[:len(is)-1],
	} {
		b := bytes.NewBuffer(slices.Concat(forged...))
		sum := sha256.Sum256(b.Bytes())
		must(t, rescue.WriteFrame(b, sum[:]))
		must(t, check(bytes.NewReader(b.Bytes())))
		if rows, err := restored(t, b.Bytes()); err == nil || len(rows) > 0 {
			t.Errorf("%s: %d rows, %v", name, len(rows), err)
		}
	}
}
