package replica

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
		return [][]byte{{'d'}, meta.Prefix(p), configsPrefix, settingsKey, settingsDigestKey}
	}
	return [][]byte{meta.Prefix(p)}
}

// InState reports whether a row with this key belongs to a partition's state.
func InState(p dsv.Partition, key []byte) bool { return under(statePrefixes(p), key) }

func under(prefixes [][]byte, key []byte) bool {
	return slices.ContainsFunc(prefixes, func(prefix []byte) bool { return bytes.HasPrefix(key, prefix) })
}

// configsPrefix is the key prefix of the CONFIGs that have counted, by epoch (8 bytes): with them
// a node without a state can check the newest one.
var configsPrefix = []byte{'r', 'c'}

// seenConfigsPrefix has the same for the other partitions, since the control topic can lose a CONFIG that
// counts there. These rows belong to no state, but to a backup.
var seenConfigsPrefix = []byte{'r', 'n'}

func configKey(prefix []byte, epoch uint64) []byte {
	return binary.BigEndian.AppendUint64(prefix, epoch)
}

// keepConfig stores a CONFIG of the control topic if it counts, and notes that in sum and out.
func keepConfig(tx store.Txn, offset int64, c *metapb.Config, sum *settingsSum, out *applied) error {
	eff, err := meta.KeepConfig(tx, commitlog.Control, offset, c)
	if err != nil || eff.Config == nil {
		return err
	}
	out.confs[commitlog.Control] = *eff.Config
	sum.mix('c', eff.Before.Sum[:])
	sum.mix('c', eff.Config.Sum[:])
	return putMessage(tx, configKey(configsPrefix, eff.Config.Epoch), c)
}

func putMessage(tx store.Txn, key []byte, m proto.Message) error {
	row, err := deterministic.Marshal(m)
	if err != nil {
		return err
	}
	return tx.Put(key, row)
}

// Configs returns all CONFIGs that have counted, the first one first: those of the control topic, and
// later ones that only other partitions have. The last log counts as closed only if its control topic is.
func Configs(tx store.Txn) ([]*metapb.Config, error) {
	out, err1 := readConfigs(tx, configsPrefix)
	seen, err2 := readConfigs(tx, seenConfigsPrefix)
	now, has, err3 := meta.ReadConfig(tx, commitlog.Control)
	count := len(out)
	for _, c := range seen {
		if next, void := meta.Accept(now, c); has && void == "" {
			if out, now = append(out, c), next; !next.Closed {
				count = len(out)
			}
		}
	}
	return out[:count], errors.Join(err1, err2, err3)
}

func readConfigs(tx store.Txn, prefix []byte) (out []*metapb.Config, err error) {
	rows, _, err := tx.Scan(prefix, store.Page{})
	for _, r := range rows {
		c := new(metapb.Config)
		if err := proto.Unmarshal(r.Value, c); err != nil {
			return nil, errRow
		}
		out = append(out, c)
	}
	return out, err
}

// maxUndecided bounds the list of Undecided: one token can have more staged than fits into a report.
const maxUndecided = 20_000

// Undecided returns the secrets that staged transactions would change here, the transaction of each, and how many
// more changes there are. Nobody but the log knows what became of them.
func Undecided(tx store.Txn) (secrets, ids []string, more int, err error) {
	err = eachStaged(tx, func(t dsv.TxID, s *staged) error {
		status, err := meta.LookupTx(tx, t)
		if err != nil || s.Revoked || status.State.Final() {
			return err
		}
		paths, err := changedBy(s)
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

// Lacks returns how many shards this node should have and has not.
func Lacks(tx store.Txn) (int, error) { return tx.Count([]byte("rh")) }

// copyPrefixes are the rows that a copy of the store has: everything but what belongs to this
// directory alone, its keys above all.
var copyPrefixes = [][]byte{{'d'}, {'m'}, configsPrefix, seenConfigsPrefix, settingsKey, settingsDigestKey, {'r', 's'}, {'r', 'y'}}

// EachOfCopy calls each with every piece of all rows that a copy of the store has.
func EachOfCopy(tx store.Txn, each func(*metapb.State) error) error {
	return eachUndamaged(tx, copyPrefixes, each)
}

// eachUndamaged is eachPiece without the shards that are known to be damaged.
func eachUndamaged(tx store.Txn, prefixes [][]byte, each func(*metapb.State) error) error {
	damaged := map[string]bool{}
	err := store.Scan(tx, []byte("rh"), func(row store.Row) error {
		if h, err := decodeHole(row.Key, row.Value); err == nil && h.State == ShardDamaged { // a damaged note must not stop a backup
			damaged[string(shardKey(h.Set))] = true
		}
		return nil
	})
	return errors.Join(err, eachPiece(tx, prefixes, func(piece *metapb.State) error {
		piece.Rows = slices.DeleteFunc(piece.Rows, func(r *metapb.Row) bool { return damaged[string(r.GetKey())] })
		return each(piece)
	}))
}

// EachOfShards calls each with every piece of a list of this node's shards in a partition, the staged ones too.
// The key of a row is a share set, and there are no values.
func EachOfShards(tx store.Txn, p dsv.Partition, each func(*metapb.State) error) error {
	return eachUndamaged(tx, [][]byte{partKey('s', p)}, func(piece *metapb.State) error {
		for _, r := range piece.GetRows() {
			r.Key, r.Value = r.GetKey()[2:], nil
		}
		return each(piece)
	})
}

// StateSums returns the sum of each piece of a partition's state. All nodes cut a state alike, so they
// have the same sums if they have the same rows. each is called after each piece; an error ends it.
func StateSums(tx store.Txn, p dsv.Partition, each func() error) (sums [][]byte, err error) {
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

// EachOfState calls each with every piece of a partition's state. sums are its StateSums.
func EachOfState(tx store.Txn, p dsv.Partition, sums [][]byte, each func(*metapb.State) error) error {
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

// GoOn is the callback of StateSums for reading a state without a pause.
func GoOn() error { return nil }

// Place returns the place of a partition's next record, and the sum of its state.
func Place(tx store.Txn, p dsv.Partition) (at meta.Place, err error) {
	sums, err := StateSums(tx, p, GoOn)
	if err != nil {
		return at, err
	}
	copy(at.Sum[:], sums[0])
	if p == commitlog.Control {
		at.Next, _, err = readSettings(tx)
	} else {
		var h meta.Head
		h, err = meta.ReadHead(tx, p)
		at.Next = h.Offset
	}
	at.Next++
	return at, err
}

// DropState removes the state of a partition and this node's own notes on it: holes, shards that have to go, the
// tail, and the last record that it has read. What it knows of changes of owners stays: else each store that was ever replaced might still run.
func DropState(ctx context.Context, st store.Store, p dsv.Partition) error {
	return drop(ctx, st, append(statePrefixes(p), holePrefix(p), gonePrefix(p), tailPrefix(p), epochKey(p)))
}

// DropCopy removes all rows that a copy of the store has.
func DropCopy(ctx context.Context, st store.Store) error { return drop(ctx, st, copyPrefixes) }

func drop(ctx context.Context, st store.Store, prefixes [][]byte) error {
	for _, prefix := range prefixes {
		for more := true; more; {
			err := store.Transact(ctx, st, store.ReadWriteReserve, noSync, func(tx store.Txn) error {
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

// JudgeState returns an error for a piece of a state that one node could use to put its own keys in force,
// and else the ids of the tokens in it. configs are those that have counted, and now is the newest.
func JudgeState(p dsv.Partition, piece *metapb.State, configs []*metapb.Config, now meta.Config, newLog int) (ids []string, err error) {
	for _, r := range piece.GetRows() {
		if err := meta.JudgeRow(p, r, configs, now, newLog); err != nil {
			return nil, err
		}
		if bytes.HasPrefix(r.GetKey(), configsPrefix) {
			c := new(metapb.Config)
			if proto.Unmarshal(r.GetValue(), c) != nil || !meta.HasConfig(configs, c.GetDocument()) {
				return nil, errors.New("it has a CONFIG that never counted")
			}
		}
		if v := r.GetValue(); bytes.Equal(r.GetKey(), settingsKey) && (len(v) != 16 || binary.BigEndian.Uint64(v)/dsv.LogPlaces >= uint64(newLog)) {
			return nil, errors.New("it names a place in a later log, so nodes would skip records there")
		}
		if id, ok := TokenOfRow(r); ok {
			t, err := decodeToken(r.GetValue())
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
	return strings.CutPrefix(string(r.GetKey()), string(tokens))
}

// AddState writes one piece of a state, without rows that are not of this partition's state.
func AddState(ctx context.Context, st store.Store, p dsv.Partition, piece *metapb.State) error {
	return addRows(ctx, st, piece, statePrefixes(p))
}

// AddRows writes one piece of a copy of a store, without rows that no copy has.
func AddRows(ctx context.Context, st store.Store, piece *metapb.State) error {
	return addRows(ctx, st, piece, copyPrefixes)
}

func addRows(ctx context.Context, st store.Store, piece *metapb.State, prefixes [][]byte) error {
	return store.Transact(ctx, st, store.ReadWriteReserve, noSync, func(tx store.Txn) (err error) {
		for _, r := range piece.GetRows() {
			if err == nil && under(prefixes, r.GetKey()) {
				err = tx.Put(r.GetKey(), r.GetValue())
			}
		}
		return err
	})
}

// Generation is the log that a store follows.
type Generation struct {
	Number   int  // 0 is the first
	Whole    bool // false while a node changes to it: its state is good for nothing
	Restored bool // the store has what a backup had, and waits for a log made anew
}

var generationKey = []byte{'r', 'g'}

// ReadGeneration returns what SetGeneration has stored.
func ReadGeneration(tx store.Txn) (Generation, error) {
	row, err := store.Value(tx, generationKey)
	switch {
	case err != nil:
		return Generation{}, err
	case row == nil:
		return Generation{Whole: true}, nil
	case len(row) != 5:
		return Generation{}, errRow
	}
	return Generation{Number: int(binary.BigEndian.Uint32(row)), Whole: row[4] == 'w', Restored: row[4] == 'r'}, nil
}

// SetGeneration stores which log the store follows. What belonged to another log goes. With
// recheck the store counts as one that was not closed cleanly: it gets new keys, and all its rows
// are checked at the next start.
func SetGeneration(ctx context.Context, st store.Store, g Generation, recheck bool) error {
	row := append(binary.BigEndian.AppendUint32(nil, uint32(g.Number)), 0)
	if g.Whole {
		row[4] = 'w'
	} else if g.Restored {
		row[4] = 'r'
	}
	return store.Transact(ctx, st, store.ReadWriteReserve, withSync, func(tx store.Txn) error {
		was, err := ReadGeneration(tx)
		if err != nil || was.Number != g.Number { // else these rows may prove that Kafka has lost records
			err = store.Scan(tx, []byte{'r', 'e'}, func(row store.Row) error { _, err := tx.Delete(row.Key); return err })
		}
		if err == nil && recheck {
			err = tx.Put(uncheckedKey, []byte{1})
		}
		return errors.Join(err, tx.Put(generationKey, row))
	})
}
