package state

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/control"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// The state of a partition is every row that follows from its records alone, so it is the same
// on all nodes that have applied the same records. Shards are not in it.

// stateBytes is the size of the rows in one piece of a state. Pieces are small, since writes wait for
// them in the log while a checkpoint is made.
const stateBytes = 64 << 10

// statePrefixes are the rows of a state, in the order of their keys.
func statePrefixes(p dsv.Partition) [][]byte {
	if p == commitlog.Control {
		return [][]byte{{'d'}, meta.Prefix(p), control.ConfigsPrefix, control.PositionKey, control.DigestKey}
	}
	return [][]byte{meta.Prefix(p)}
}

// InSnapshot reports whether a row with this key belongs to a partition's state.
func InSnapshot(p dsv.Partition, key []byte) bool { return under(statePrefixes(p), key) }

func under(prefixes [][]byte, key []byte) bool {
	return slices.ContainsFunc(prefixes, func(prefix []byte) bool { return bytes.HasPrefix(key, prefix) })
}

// maxUndecided bounds the list of Undecided: one token can have more staged than fits into a report.
const maxUndecided = 20_000

// Undecided returns the secrets that staged transactions would change here, the transaction of each, and how many
// more changes there are. Nobody but the log knows what became of them.
func Undecided(tx store.Txn) (secrets, ids []string, more int, err error) {
	err = EachStaged(tx, func(t dsv.TxID, s *Staged) error {
		status, err := meta.LookupTx(tx, t)
		if err != nil || s.Revoked || status.State.Final() {
			return err
		}
		paths, err := ChangedBy(s)
		if len(secrets) >= maxUndecided {
			more, paths = more+len(paths), nil
		}
		for _, p := range paths {
			secrets, ids = append(secrets, p.String()), append(ids, t.String())
		}
		return err
	})
	return secrets, ids, more, err
}

// CountMissing returns how many shards this node should have and has not.
func CountMissing(tx store.Txn) (int, error) { return tx.Count([]byte("rh")) }

// copyPrefixes are the rows that a copy of the store has: everything but what belongs to this
// directory alone, its keys above all.
var copyPrefixes = [][]byte{{'d'}, {'m'}, control.ConfigsPrefix, control.SeenConfigsPrefix, control.PositionKey, control.DigestKey, {'r', 's'}, {'r', 'y'}}

// EachBackupChunk calls each with every piece of all rows that a copy of the store has.
func EachBackupChunk(tx store.Txn, each func(*metapb.State) error) error {
	return eachUndamaged(tx, copyPrefixes, each)
}

// eachUndamaged is eachPiece without the shards that are known to be damaged.
func eachUndamaged(tx store.Txn, prefixes [][]byte, each func(*metapb.State) error) error {
	damaged := map[string]bool{}
	err := store.Scan(tx, []byte("rh"), func(row store.Row) error {
		if h, err := DecodeMissing(row.Key, row.Value); err == nil && h.State == ShardDamaged { // a damaged note must not stop a backup
			damaged[string(ShardKey(h.Set))] = true
		}
		return nil
	})
	return errors.Join(err, eachPiece(tx, prefixes, func(piece *metapb.State) error {
		piece.Rows = slices.DeleteFunc(piece.Rows, func(r *metapb.Row) bool { return damaged[string(r.GetKey())] })
		return each(piece)
	}))
}

// EachShardListChunk calls each with every piece of a list of this node's shards in a partition, the staged ones too.
// The key of a row is a share set, and there are no values.
func EachShardListChunk(tx store.Txn, p dsv.Partition, each func(*metapb.State) error) error {
	return eachUndamaged(tx, [][]byte{PartKey('s', p)}, func(piece *metapb.State) error {
		for _, r := range piece.GetRows() {
			r.Key, r.Value = r.GetKey()[2:], nil
		}
		return each(piece)
	})
}

// SnapshotSums returns the sum of each piece of a partition's state. All nodes cut a state alike, so they
// have the same sums if they have the same rows. each is called after each piece; an error ends it.
func SnapshotSums(tx store.Txn, p dsv.Partition, each func() error) (sums [][]byte, err error) {
	err = eachPiece(tx, statePrefixes(p), func(piece *metapb.State) error {
		sums = append(sums, meta.RowsSum(piece))
		return each()
	})
	var rest []byte
	for i := len(sums) - 1; i >= 0; i-- {
		rest = meta.ChainSum(sums[i], rest)
		sums[i] = rest
	}
	return sums, err
}

// EachChunk calls each with every piece of a partition's state. sums are its StateSums.
func EachChunk(tx store.Txn, p dsv.Partition, sums [][]byte, each func(*metapb.State) error) error {
	return eachPiece(tx, statePrefixes(p), func(piece *metapb.State) error {
		piece.Last = false
		if sums = sums[1:]; len(sums) > 0 {
			piece.Rest = sums[0]
		}
		return each(piece)
	})
}

// eachPiece cuts the rows under prefixes into pieces, and calls each with them. There is one at least.
func eachPiece(tx store.Txn, prefixes [][]byte, each func(*metapb.State) error) error {
	piece, size := new(metapb.State), 0
	for _, prefix := range prefixes {
		err := store.Scan(tx, prefix, func(r store.Row) error {
			if size > 0 && size+len(r.Key)+len(r.Value) > stateBytes {
				if err := each(piece); err != nil {
					return err
				}
				piece, size = new(metapb.State), 0
			}
			size += len(r.Key) + len(r.Value) + 16
			piece.Rows = append(piece.Rows, &metapb.Row{Key: r.Key, Value: r.Value})
			return nil
		})
		if err != nil {
			return err
		}
	}
	piece.Last = true
	return each(piece)
}

// NoPause is the callback of StateSums for reading a state without a pause.
func NoPause() error { return nil }

// Place returns the place of a partition's next record, and the sum of its state.
func Place(tx store.Txn, p dsv.Partition) (at meta.Place, err error) {
	sums, err := SnapshotSums(tx, p, NoPause)
	if err != nil {
		return at, err
	}
	copy(at.Sum[:], sums[0])
	if p == commitlog.Control {
		at.Next, _, err = control.ReadPosition(tx)
	} else {
		var h meta.Head
		h, err = meta.ReadHead(tx, p)
		at.Next = h.Offset
	}
	at.Next++
	return at, err
}

// DropSnapshot removes the state of a partition and this node's own notes on it: holes, shards that have to go, the
// tail, and the last record that it has read. What it knows of changes of owners stays: else each store that was ever replaced might still run.
func DropSnapshot(ctx context.Context, st store.Store, p dsv.Partition) error {
	return Drop(ctx, st, append(statePrefixes(p), MissingPrefix(p), GonePrefix(p), tailPrefix(p), EpochKey(p)))
}

// DropBackupRows removes all rows that a copy of the store has.
func DropBackupRows(ctx context.Context, st store.Store) error { return Drop(ctx, st, copyPrefixes) }

func Drop(ctx context.Context, st store.Store, prefixes [][]byte) error {
	for _, prefix := range prefixes {
		for more := true; more; {
			err := store.Transact(ctx, st, store.ReadWriteReserve, store.Txn.CommitNoSync, func(tx store.Txn) error {
				rows, m, err := tx.Scan(prefix, store.Page{Limit: 1024})
				more = m
				for _, r := range rows {
					if _, err := tx.Delete(r.Key); err != nil {
						return err
					}
				}
				return err
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// ValidateChunk returns an error for a piece of a state that one node could use to put its own keys in force,
// and else the ids of the tokens in it. configs are those that have counted, and now is the newest.
func ValidateChunk(p dsv.Partition, piece *metapb.State, configs []*metapb.Config, now meta.Config, newLog int) (ids []string, err error) {
	for _, r := range piece.GetRows() {
		if err := meta.JudgeRow(p, r, configs, now, newLog); err != nil {
			return nil, err
		}
		if bytes.HasPrefix(r.GetKey(), control.ConfigsPrefix) {
			c := new(metapb.Config)
			if proto.Unmarshal(r.GetValue(), c) != nil || !meta.HasConfig(configs, c.GetDocument()) {
				return nil, errors.New("it has a CONFIG that never counted")
			}
		}
		if v := r.GetValue(); bytes.Equal(r.GetKey(), control.PositionKey) && (len(v) != 16 || binary.BigEndian.Uint64(v)/dsv.LogPlaces >= uint64(newLog)) {
			return nil, errors.New("it names a place in a later log, so nodes would skip records there")
		}
		if id, ok := TokenOfRow(r); ok {
			t, err := control.DecodeToken(r.GetValue())
			if err != nil || !auth.IsID(id) || t.GetId() != id { // nobody could revoke it
				return nil, fmt.Errorf("it has a token under the id %q, which is another's", id)
			}
			ids = append(ids, id)
		}
	}
	return ids, nil
}

// TokenOfRow returns the id of the token in a row of a state, false for any other row.
func TokenOfRow(r *metapb.Row) (string, bool) {
	return strings.CutPrefix(string(r.GetKey()), string(control.ActiveTokens))
}

// AddChunk writes one piece of a state, without rows that are not of this partition's state.
func AddChunk(ctx context.Context, st store.Store, p dsv.Partition, piece *metapb.State) error {
	return addRows(ctx, st, piece, statePrefixes(p))
}

// AddBackupChunk writes one piece of a copy of a store, without rows that no copy has.
func AddBackupChunk(ctx context.Context, st store.Store, piece *metapb.State) error {
	return addRows(ctx, st, piece, copyPrefixes)
}

func addRows(ctx context.Context, st store.Store, piece *metapb.State, prefixes [][]byte) error {
	return store.Transact(ctx, st, store.ReadWriteReserve, store.Txn.CommitNoSync, func(tx store.Txn) (err error) {
		for _, r := range piece.GetRows() {
			if err == nil && under(prefixes, r.GetKey()) {
				err = tx.Put(r.GetKey(), r.GetValue())
			}
		}
		return err
	})
}
