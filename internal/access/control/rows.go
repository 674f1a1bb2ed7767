package control

import (
	"encoding/binary"
	"errors"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/access/control/datastore"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store"
)

// The keys and key prefixes of the rows that the package comment lists.
const (
	settingsPrefix = datastore.ItemRows

	// All CONFIGs of the control topic are kept, so that a node with an empty store can verify the newest one.
	configsPrefix = "rc"
	// The control topic can lose a CONFIG that took effect in another partition, so those are kept too.
	seenConfigsPrefix = "rn"

	offsetKey = "rp"
	digestKey = "rq"
	// With the append time, the next start notices if the log has a different record at that offset. The key extends
	// that of the topic's leader epoch, so that both rows are dropped together.
	appendTimeKey = "re\xff\xfft"
)

// errRow means that a row is not one that this package wrote.
var errRow = errors.New("control: damaged row")

var deterministic = proto.MarshalOptions{Deterministic: true}

func putMessage(tx store.Txn, key []byte, m proto.Message) error {
	row, err := deterministic.Marshal(m)
	if err != nil {
		return err
	}
	return tx.Put(key, row)
}

// SnapshotPrefixes returns the prefixes of the rows that follow from the records of the control topic alone, in
// key order.
func SnapshotPrefixes() [][]byte {
	return [][]byte{
		[]byte(settingsPrefix),
		meta.Prefix(commitlog.Control),
		[]byte(configsPrefix),
		[]byte(offsetKey),
		[]byte(digestKey),
	}
}

// BackupPrefixes returns the prefixes of the rows that a backup needs besides those of package meta.
func BackupPrefixes() [][]byte {
	return [][]byte{
		[]byte(settingsPrefix),
		[]byte(configsPrefix),
		[]byte(seenConfigsPrefix),
		[]byte(offsetKey),
		[]byte(digestKey),
	}
}

// ResetPrefixes returns the prefixes of the rows to delete so that the topic is applied again from its start. They
// must be deleted in this order: the digest goes first, so that VerifyDigest notices a crash in between.
func ResetPrefixes() [][]byte {
	return [][]byte{
		[]byte(digestKey),
		[]byte(offsetKey),
		meta.Prefix(commitlog.Control),
		[]byte(settingsPrefix),
	}
}

// ReadOffset returns the newest applied offset, which is -1 before the first record, and the revision of the settings.
// The revision is the offset after the newest setting that had an effect.
func ReadOffset(tx store.Txn) (offset int64, revision uint64, err error) {
	row, err := store.Value(tx, []byte(offsetKey))
	if err != nil || row == nil {
		return -1, 0, err
	}
	return decodeOffset(row)
}

func decodeOffset(row []byte) (offset int64, revision uint64, err error) {
	if len(row) != offsetRowSize {
		return 0, 0, errRow
	}
	return int64(binary.BigEndian.Uint64(row)), binary.BigEndian.Uint64(row[8:]), nil
}

const offsetRowSize = 16

func putOffset(tx store.Txn, offset int64, revision uint64) error {
	row := binary.BigEndian.AppendUint64(nil, uint64(offset))
	row = binary.BigEndian.AppendUint64(row, revision)
	return tx.Put([]byte(offsetKey), row)
}

func putAppendTime(tx store.Txn, rec commitlog.Record) error {
	row := binary.AppendVarint(nil, rec.Offset)
	row = binary.AppendVarint(row, rec.AppendTime)
	return tx.Put([]byte(appendTimeKey), row)
}

// readHead returns the head of the control topic, whose newest applied record is at offset.
func readHead(tx store.Txn, offset int64) (meta.Head, error) {
	head := meta.Head{Partition: commitlog.Control, Offset: offset}
	sum, err := store.Value(tx, []byte(digestKey))
	if err != nil {
		return head, err
	}
	copy(head.Digest[:], sum)
	row, err := store.Value(tx, []byte(appendTimeKey))
	noted, n := binary.Varint(row)
	if n > 0 && noted == offset {
		head.AppendTime, _ = binary.Varint(row[n:])
	}
	return head, err
}
