package meta

import (
	"cmp"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// ErrCorrupt says that a row is not one that this package wrote. The partition has
// to be rebuilt from the log.
var ErrCorrupt = errors.New("meta: damaged row")

func corrupt(key []byte, what any) error {
	return fmt.Errorf("%w %x: %v", ErrCorrupt, key, what)
}

// message is a pointer to a message of metapb.
type message[T any] interface {
	*T
	proto.Message
}

// get returns a row and its bytes; an empty row and nil if there is none.
func get[T any, P message[T]](tx store.Txn, key []byte) (P, []byte, error) {
	value, err := store.Value(tx, key)
	row, bad := unmarshal[T, P](store.Row{Key: key, Value: value})
	return row, value, cmp.Or(err, bad)
}

func unmarshal[T any, P message[T]](it store.Row) (P, error) {
	row := P(new(T))
	if err := proto.Unmarshal(it.Value, row); err != nil {
		return row, corrupt(it.Key, err)
	}
	return row, nil
}

// machine is the state machine of one partition within a store transaction. It has the head, the current record and
// that record's effects.
type machine struct {
	tx     store.Txn
	p      dsv.Partition
	in     Input
	head   *metapb.HeadRow
	sum    digest // of all rows but the head
	eff    Effects
	conf   *Config           // nil until it is read
	stores *metapb.StoresRow // nil until it is read; read-only
}

// loadHead reads the head; before the first record it makes one at offset -1.
func (m *machine) loadHead() (found bool, err error) {
	key := headKey(m.p)
	head, old, err := get[metapb.HeadRow](m.tx, key)
	if err != nil {
		return false, err
	}
	m.head = head
	if old == nil {
		m.head.Offset, m.head.ClearedUs = -1, -MaxSkew
		return false, nil
	}
	if len(m.head.GetDigest()) != 32 {
		return false, corrupt(key, "no digest")
	}
	m.sum = digestFrom(m.head.GetDigest())
	return true, nil
}

// storeHead writes the head.
func (m *machine) storeHead() error {
	sum := m.sum.bytes()
	m.head.Digest = sum[:]
	value, err := marshal(headKey(m.p), m.head)
	if err != nil {
		return err
	}
	return m.tx.Put(headKey(m.p), value)
}

func marshal(key []byte, msg proto.Message) ([]byte, error) {
	value, err := deterministic.Marshal(msg)
	if err != nil {
		return nil, fmt.Errorf("%w: row %x: %w", ErrBroken, key, err)
	}
	return value, nil
}

// put replaces old (nil: there is no such row) by the message.
func (m *machine) put(key, old []byte, msg proto.Message) error {
	value, err := marshal(key, msg)
	if err != nil {
		return err
	}
	return m.putRaw(key, old, value)
}

// replace is put for a row that was not read. An empty message has no row.
func (m *machine) replace(key []byte, msg proto.Message) error {
	old, err := store.Value(m.tx, key)
	switch {
	case err != nil:
		return err
	case proto.Size(msg) > 0:
		return m.put(key, old, msg)
	case old != nil:
		return m.remove(key, old)
	}
	return nil
}

// putRaw is put for a value that is not a message.
func (m *machine) putRaw(key, old, value []byte) error {
	if old != nil {
		m.sum.sub(hashRow(key, old))
	}
	m.sum.add(hashRow(key, value))
	return m.tx.Put(key, value)
}

// remove deletes a row whose value is old.
func (m *machine) remove(key, old []byte) error {
	m.sum.sub(hashRow(key, old))
	n, err := m.tx.Delete(key)
	if err == nil && n != 1 {
		return corrupt(key, "missing")
	}
	return err
}
