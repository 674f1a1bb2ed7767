package state

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store"
)

const (
	// MaxSharedRow bounds the value of a row that several staged transactions share, in bytes. A record rewrites at
	// most one such row for each of its transactions, and that must fit one store transaction.
	MaxSharedRow = 8 << 10
	// ownKeyLen is the length of a StagedKey. The key of a shared row has sharedTagLen more bytes.
	ownKeyLen    = prefixLen + dsv.TxIDSize
	sharedTagLen = 16
	// memberHeader is the size of the txid and the length that precede each transaction in a shared row.
	memberHeader = dsv.TxIDSize + 2
)

// StagedRow is a row with one staged transaction, or with several of one partition. Transactions that are staged
// together are mostly decided together, and then share one write and one delete.
type StagedRow struct {
	Key     []byte
	members []stagedMember
	unsaved bool // it differs from what the store has
}

type stagedMember struct {
	id      dsv.TxID
	encoded []byte // its Staged
}

// NewStaged is a transaction that no row has yet.
type NewStaged struct {
	ID     dsv.TxID
	Staged *Staged
	Shares bool // It may share a row, which release 0.6 cannot read.
}

// PackStaged distributes distinct transactions over new rows.
func PackStaged(txs []NewStaged) []*StagedRow {
	type filling struct {
		row  *StagedRow
		size int
	}
	var rows []*StagedRow
	open := map[dsv.Partition]filling{}
	for _, t := range txs {
		m := stagedMember{id: t.ID, encoded: wire.Marshal(t.Staged)}
		size := memberHeader + len(m.encoded)
		into := open[t.ID.Partition]
		if !t.Shares || into.row == nil || into.size+size > MaxSharedRow {
			into = filling{row: &StagedRow{unsaved: true}}
			rows = append(rows, into.row)
		}
		into.row.members = append(into.row.members, m)
		into.size += size
		if t.Shares {
			open[t.ID.Partition] = into
		}
	}
	for _, row := range rows {
		row.Key = keyOfMembers(row.members)
	}
	return rows
}

// keyOfMembers returns the key of a new row. That of a shared row depends on all its transactions, so it differs from
// the key of an older row that still has others, even if the first one is staged a second time.
func keyOfMembers(members []stagedMember) []byte {
	key := StagedKey(members[0].id)
	if len(members) == 1 {
		return key
	}
	ids := make([]byte, 0, len(members)*dsv.TxIDSize)
	for _, m := range members {
		ids = m.id.AppendBinary(ids)
	}
	sum := sha256.Sum256(ids)
	return append(key, sum[:sharedTagLen]...)
}

// ReadStagedRow returns the row with this key. A row that does not exist has no transactions.
func ReadStagedRow(tx store.Txn, key []byte) (*StagedRow, error) {
	value, err := store.Value(tx, key)
	if err != nil || value == nil {
		return &StagedRow{Key: key}, err
	}
	return decodeStagedRow(store.Row{Key: key, Value: value})
}

func decodeStagedRow(stored store.Row) (*StagedRow, error) {
	row := &StagedRow{Key: stored.Key}
	if !row.isShared() {
		return row, row.addEncoded(stored.Key[prefixLen:], stored.Value)
	}
	for rest := stored.Value; len(rest) > 0; {
		if len(rest) < memberHeader {
			return nil, ErrRow
		}
		end := memberHeader + int(binary.BigEndian.Uint16(rest[dsv.TxIDSize:]))
		if end > len(rest) {
			return nil, ErrRow
		}
		if err := row.addEncoded(rest[:dsv.TxIDSize], rest[memberHeader:end]); err != nil {
			return nil, err
		}
		rest = rest[end:]
	}
	return row, nil
}

func (r *StagedRow) addEncoded(id, staged []byte) error {
	t, err := dsv.TxIDFromBytes(id)
	if err != nil {
		return ErrRow
	}
	r.members = append(r.members, stagedMember{id: t, encoded: staged})
	return nil
}

func (r *StagedRow) isShared() bool { return len(r.Key) == ownKeyLen+sharedTagLen }

func (r *StagedRow) indexOf(t dsv.TxID) int {
	return slices.IndexFunc(r.members, func(m stagedMember) bool { return m.id == t })
}

// IDs returns the transactions of the row.
func (r *StagedRow) IDs() []dsv.TxID {
	return lists.Map(r.members, func(m stagedMember) dsv.TxID { return m.id })
}

// Get returns a transaction of the row, or nil if the row does not have it.
func (r *StagedRow) Get(t dsv.TxID) (*Staged, error) {
	i := r.indexOf(t)
	if i < 0 {
		return nil, nil
	}
	return decodeStaged(r.members[i].encoded)
}

// Replace changes a transaction that the row has. Only Save changes the store.
func (r *StagedRow) Replace(t dsv.TxID, s *Staged) {
	r.members[r.indexOf(t)].encoded = wire.Marshal(s)
	r.unsaved = true
}

// Remove takes out a transaction that the row has. Only Save changes the store.
func (r *StagedRow) Remove(t dsv.TxID) {
	i := r.indexOf(t)
	r.members = slices.Delete(r.members, i, i+1)
	r.unsaved = true
}

// Save stores a row that is new or changed, or deletes it if no transaction is left.
func (r *StagedRow) Save(tx store.Txn) error {
	if !r.unsaved {
		return nil
	}
	if len(r.members) == 0 {
		_, err := tx.Delete(r.Key)
		return err
	}
	if !r.isShared() {
		return tx.Put(r.Key, r.members[0].encoded)
	}
	value := make([]byte, 0, len(r.members)*(memberHeader+len(r.members[0].encoded)))
	for _, m := range r.members {
		value = m.id.AppendBinary(value)
		value = binary.BigEndian.AppendUint16(value, uint16(len(m.encoded)))
		value = append(value, m.encoded...)
	}
	return tx.Put(r.Key, value)
}
