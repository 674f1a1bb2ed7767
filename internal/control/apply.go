package control

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// Effect is what one record has changed. The caller publishes it once the transaction is committed.
type Effect struct {
	Head     meta.Head    // The position after the record.
	Changed  bool         // The digest of the settings has changed.
	Config   *meta.Config // The new CONFIG, or nil.
	Revision uint64       // The new revision of the settings, or 0.
	Granted  []auth.Grant
	Revoked  []string // Token ids.
}

// Apply applies one record of the control topic and describes the result in out. A record that is not a
// valid setting only moves the position. scope names the log that the record was read from.
func Apply(tx store.Txn, scope string, rec commitlog.Record, m *metapb.Record, out *Effect) error {
	offset, revision, err := ReadPosition(tx)
	if err != nil {
		return err
	}
	if !meta.Follows(offset, rec.Offset) {
		return fmt.Errorf("control topic: offset %d follows %d", rec.Offset, offset)
	}
	var sum Digest
	if c := m.GetConfig(); c != nil { // settings are judged by the keys of the operator in it
		if err := KeepConfig(tx, rec.Offset, c, &sum, out); err != nil {
			return err
		}
	}
	conf, _, err := meta.ReadConfig(tx, commitlog.Control)
	if err != nil {
		return err
	}
	// Before the CONFIG that makes a new log, the operator revokes the tokens of a backup. Nothing else counts there.
	s, early := m.GetSetting(), rec.Offset/dsv.LogPlaces > int64(conf.Generation)
	if s != nil && (!early || s.GetAuthor() == auth.Operator && len(s.GetValue()) == 0) && m.GetVersion() <= max(conf.Level, 1) {
		if early && auth.SignedByAny(conf.Operators, scope, s) { // he signs for this log alone: the restore may be a practice
			conf.ClusterID = scope
		}
		changed, err := putSetting(tx, conf, s, meta.AppendTime(rec.AppendTime), &sum, out)
		if err != nil {
			return err
		}
		if changed {
			sum.mix('r', binary.BigEndian.AppendUint64(nil, revision))
			revision = uint64(rec.Offset) + 1
			sum.mix('r', binary.BigEndian.AppendUint64(nil, revision))
			out.Revision = revision
		}
	}
	if sum != (Digest{}) {
		out.Changed = true
		if err := sum.Store(tx); err != nil {
			return err
		}
	}
	row := binary.BigEndian.AppendUint64(nil, uint64(rec.Offset))
	row = binary.BigEndian.AppendUint64(row, revision)
	if err := tx.Put(positionTimeKey, binary.AppendVarint(binary.AppendVarint(nil, rec.Offset), rec.AppendTime)); err != nil {
		return err
	}
	head, err := ReadHead(tx, rec.Offset)
	head.T = rec.AppendTime
	out.Head = head
	return errors.Join(err, tx.Put(PositionKey, row))
}

// PositionKey holds the newest applied offset of the control topic (8 bytes)
// and the revision, which is the offset after the newest setting (8 bytes).
var PositionKey = []byte{'r', 'p'}

// positionTimeKey holds the offset and append time of that record. With them the next start notices if another record
// has taken its place. It goes with the other rows 'e' of that topic.
var positionTimeKey = []byte{'r', 'e', 0xff, 0xff, 't'}

// ReadHead returns the head of the control topic. Its digest is the settingsSum.
func ReadHead(tx store.Txn, offset int64) (meta.Head, error) {
	head := meta.Head{Partition: commitlog.Control, Offset: offset}
	sum, err := store.Value(tx, DigestKey)
	copy(head.Digest[:], sum)
	at, err2 := store.Value(tx, positionTimeKey)
	if of, n := binary.Varint(at); n > 0 && of == offset {
		head.At, _ = binary.Varint(at[n:])
	}
	return head, errors.Join(err, err2)
}

func ReadPosition(tx store.Txn) (offset int64, revision uint64, err error) {
	row, err := store.Value(tx, PositionKey)
	if err != nil || row == nil {
		return -1, 0, err
	}
	if len(row) != 16 {
		return 0, 0, errRow
	}
	return int64(binary.BigEndian.Uint64(row)), binary.BigEndian.Uint64(row[8:]), nil
}

// putSetting makes or removes a token, and returns false if the setting has no effect.
func putSetting(tx store.Txn, conf meta.Config, s *metapb.Setting, at int64, sum *Digest, out *Effect) (bool, error) {
	t, err := Validate(tx, conf, s, at)
	if _, void := errors.AsType[*dsv.Error](err); void {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if t == nil {
		old, err := ActiveTokens.Find(tx, s.GetId())
		was, unread := RemovedTokens.Find(tx, s.GetId()) // only a false backup has both
		if err = errors.Join(err, unread, sum.mixToken('t', old), sum.mixToken('x', was)); err != nil {
			return false, err
		}
		gone := &metapb.Token{Id: s.GetId(), CreatedUs: old.GetCreatedUs()}
		if conf.Level >= 2 {
			gone.Name = old.GetName()
		}
		out.Revoked = append(out.Revoked, s.GetId())
		_, err = tx.Delete(ActiveTokens.Key(s.GetId()))
		return true, errors.Join(err, sum.mixToken('x', gone), PutMessage(tx, RemovedTokens.Key(s.GetId()), gone))
	}
	g, err := auth.FromProto(t)
	out.Granted = append(out.Granted, g)
	return true, errors.Join(err, sum.mixToken('t', t), PutMessage(tx, ActiveTokens.Key(t.GetId()), t))
}

// errRow means that a row is not one that this package wrote.
var errRow = errors.New("control: damaged row")
