package replica

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// MaxSetting is the most bytes of one setting's value.
const MaxSetting = 64 << 10

// settingsKey holds the newest applied offset of the control topic (8 bytes)
// and the revision, which is the offset after the newest setting (8 bytes).
var settingsKey = []byte{'r', 'p'}

// settingsTimeKey holds the offset and append time of that record. With them the next start notices if another record
// has taken its place. It goes with the other rows 'e' of that topic.
var settingsTimeKey = append(epochKey(commitlog.Control), 't')

// applySetting applies one record of the control topic. A record that is not a valid setting only
// moves the position.
func (r *Replica) applySetting(tx store.Txn, rec commitlog.Record, m *metapb.Record, out *applied) error {
	offset, revision, err := readSettings(tx)
	if err != nil {
		return err
	}
	if !meta.Follows(offset, rec.Offset) {
		return fmt.Errorf("control topic: offset %d follows %d", rec.Offset, offset)
	}
	var sum settingsSum
	if c := m.GetConfig(); c != nil { // settings are judged by the keys of the operator in it
		if err := keepConfig(tx, rec.Offset, c, &sum, out); err != nil {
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
		if early && auth.SignedByAny(conf.Operators, r.cfg.Log.Scope, s) { // he signs for this log alone: the restore may be a practice
			conf.ClusterID = r.cfg.Log.Scope
		}
		changed, err := putSetting(tx, conf, s, meta.AppendTime(rec.AppendTime), &sum, out)
		if err != nil {
			return err
		}
		if changed {
			sum.mix('r', binary.BigEndian.AppendUint64(nil, revision))
			revision = uint64(rec.Offset) + 1
			sum.mix('r', binary.BigEndian.AppendUint64(nil, revision))
			out.revision = revision
		}
	}
	if sum != (settingsSum{}) {
		out.settings = true
		if err := sum.store(tx); err != nil {
			return err
		}
	}
	row := binary.BigEndian.AppendUint64(nil, uint64(rec.Offset))
	row = binary.BigEndian.AppendUint64(row, revision)
	if err := tx.Put(settingsTimeKey, binary.AppendVarint(binary.AppendVarint(nil, rec.Offset), rec.AppendTime)); err != nil {
		return err
	}
	head, err := settingsHead(tx, rec.Offset)
	head.T = rec.AppendTime
	out.heads = append(out.heads, head)
	return errors.Join(err, tx.Put(settingsKey, row))
}

// settingsHead returns the head of the control topic. Its digest is the settingsSum.
func settingsHead(tx store.Txn, offset int64) (meta.Head, error) {
	head := meta.Head{Partition: commitlog.Control, Offset: offset}
	sum, err := store.Value(tx, settingsDigestKey)
	copy(head.Digest[:], sum)
	at, err2 := store.Value(tx, settingsTimeKey)
	if of, n := binary.Varint(at); n > 0 && of == offset {
		head.At, _ = binary.Varint(at[n:])
	}
	return head, errors.Join(err, err2)
}

func readSettings(tx store.Txn) (offset int64, revision uint64, err error) {
	row, err := store.Value(tx, settingsKey)
	if err != nil || row == nil {
		return -1, 0, err
	}
	if len(row) != 16 {
		return 0, 0, errRow
	}
	return int64(binary.BigEndian.Uint64(row)), binary.BigEndian.Uint64(row[8:]), nil
}

// putSetting makes or removes a token, and returns false if the setting has no effect.
func putSetting(tx store.Txn, conf meta.Config, s *metapb.Setting, at int64, sum *settingsSum, out *applied) (bool, error) {
	t, err := judgeSetting(tx, conf, s, at)
	if _, void := errors.AsType[*dsv.Error](err); void {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if t == nil {
		old, err := tokens.find(tx, s.GetId())
		was, unread := RemovedTokens.find(tx, s.GetId()) // only a false backup has both
		if err = errors.Join(err, unread, sum.mixToken('t', old), sum.mixToken('x', was)); err != nil {
			return false, err
		}
		gone := &metapb.Token{Id: s.GetId(), CreatedUs: old.GetCreatedUs()}
		if conf.Level >= 2 {
			gone.Name = old.GetName()
		}
		out.revoked = append(out.revoked, s.GetId())
		_, err = tx.Delete(tokens.key(s.GetId()))
		return true, errors.Join(err, sum.mixToken('x', gone), putMessage(tx, RemovedTokens.key(s.GetId()), gone))
	}
	g, err := auth.FromProto(t)
	out.granted = append(out.granted, g)
	return true, errors.Join(err, sum.mixToken('t', t), putMessage(tx, tokens.key(t.GetId()), t))
}

// judgeSetting returns the token that a setting makes at a time of the log, or nil if it removes
// one. A setting that has no effect is a *dsv.Error. All nodes judge alike, by what stands before
// the setting in the log: it counts if the operator or an administrator signed it with a key in
// force, and if its revision follows the last one of its id. So copies of old records do nothing.
// A token can be revoked before it is made: a node may have kept its record back.
func judgeSetting(tx store.Txn, conf meta.Config, s *metapb.Setting, at int64) (*metapb.Token, error) {
	if err := checkSetting(s); err != nil {
		return nil, err
	}
	if err := judgeSigner(tx, conf, s, at); err != nil { // before the rest, whose errors can be long, and reveal which tokens exist
		return nil, err
	}
	made, err := readSetting(s, at)
	if err != nil {
		return nil, err
	}
	if conf.Level >= 2 && s.GetAuthor() != auth.Operator && slices.Contains(made.GetVerbs(), auth.Admin.String()) { // or he could outrun each revocation
		return nil, dsv.E(dsv.KindDenied, dsv.CodeAdministration, "only a key of the operator makes an administrator's token: give --admin-token-file operator-1.key")
	}
	old, err := tokens.find(tx, s.GetId())
	if err != nil {
		return nil, err
	}
	gone, err := RemovedTokens.find(tx, s.GetId())
	switch {
	case err != nil:
		return nil, err
	case gone != nil && (made != nil || old == nil): // an existing token can be revoked, whatever a state from a backup says
		return nil, dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "no token has this id")
	case old != nil && made != nil:
		return nil, dsv.E(dsv.KindConflict, dsv.CodeExists, "there is a token with this id already")
	}
	return made, nil
}

// checkSetting refuses a setting that neither makes nor removes a token.
func checkSetting(s *metapb.Setting) error {
	if !auth.IsID(s.GetId()) || s.GetType() != auth.TokenType || len(s.GetValue()) > MaxSetting {
		return dsv.Invalid("setting", "is not a token")
	}
	if removes := len(s.GetValue()) == 0; removes && s.GetRevision() != 2 || !removes && s.GetRevision() != 1 {
		return dsv.Invalid("revision", "must be 1 with a value, to make a token, or 2 without one, to remove it")
	}
	return nil
}

// readSetting returns the token that a setting would make, nil if it is to remove one.
func readSetting(s *metapb.Setting, at int64) (*metapb.Token, error) {
	if len(s.GetValue()) == 0 {
		return nil, nil
	}
	made := new(metapb.Token)
	if proto.Unmarshal(s.GetValue(), made) != nil || made.GetId() != s.GetId() || made.GetLifeUs() < 0 || made.GetLifeUs() > maxLife {
		return nil, dsv.Invalid("value", "is not a token")
	}
	if _, err := auth.FromProto(made); err != nil {
		return nil, err
	}
	made.CreatedUs, made.CreatedBy, made.ExpiresUs = at, s.GetAuthor(), 0
	if s.GetAuthor() != auth.Operator {
		made.CreatedBy = "token:" + s.GetAuthor()
	}
	if made.GetLifeUs() > 0 {
		made.ExpiresUs = at + made.GetLifeUs()
	}
	return made, nil
}

// maxLife is the longest life of a token that ends, in microseconds: 10,000 years.
const maxLife = 10_000 * 365 * 24 * 3600 * dsv.MicrosPerSecond

// judgeSigner returns nil if the author of a setting has signed it, and may do so.
func judgeSigner(tx store.Txn, conf meta.Config, s *metapb.Setting, at int64) error {
	scope := auth.Scope(s, conf.Scope())
	if s.GetAuthor() == auth.Operator {
		if !auth.SignedByAny(conf.Operators, scope, s) {
			return dsv.E(dsv.KindDenied, dsv.CodeAdministration, "no key of the operator that is in force has signed this")
		}
		return nil
	}
	if !auth.IsID(s.GetAuthor()) {
		return dsv.Invalid("author", "is not a token id")
	}
	author, err := tokens.find(tx, s.GetAuthor())
	if err != nil {
		return err
	}
	var grants []auth.Grant
	if g, err := auth.FromProto(author); err == nil { // else it is revoked, or never was
		grants = append(grants, g)
	}
	return auth.NewBook(0, grants).JudgeAdmin(s.GetAuthor(), at, func(key []byte) bool { return auth.Signed(key, scope, s) })
}

// SettingScope returns what settings have to be signed for now.
func (r *Replica) SettingScope() (dsv.SettingScope, error) {
	conf := r.control.conf.Load()
	if conf == nil {
		return dsv.SettingScope{}, errUnconfigured
	}
	return conf.Scope(), r.Judging()
}

// JudgeAdmin returns nil if this node may check tokens, the administrator's token is in force, and
// signed accepts its key.
func (r *Replica) JudgeAdmin(id string, signed func(key []byte) bool) error {
	return cmp.Or(r.CutOff(), r.Judging(), r.Book().JudgeAdmin(id, time.Now().UnixMicro(), signed)) // the book last: CutOff may bring it up to date
}

// loadSettings reads the tokens into memory.
func (r *Replica) loadSettings(tx store.Txn) error {
	offset, revision, err := readSettings(tx)
	if err != nil {
		return err
	}
	var grants []auth.Grant
	err = tokens.each(tx, func(t *metapb.Token) error {
		g, err := auth.FromProto(t)
		grants = append(grants, g)
		return err
	})
	if err != nil {
		return err
	}
	r.book.Store(auth.NewBook(revision, grants))
	head, err := settingsHead(tx, offset)
	r.control.setHead(head)
	return err
}

// PutSetting appends a setting and waits until it is applied here. It returns the revision of the
// settings with it, and whether it has revoked an id that no token ever had. A setting that would have no
// effect is not appended: a second revocation succeeds, and any other is refused.
func (r *Replica) PutSetting(ctx context.Context, s *metapb.Setting) (revision uint64, stray bool, err error) {
	if err := cmp.Or(r.Stuck(), r.LeftBehind()); err != nil {
		return 0, false, err
	}
	if r.Diverged(commitlog.Control) != "" {
		return 0, false, dsv.E(dsv.KindUnavailable, dsv.CodeLogDiverged, "the settings are damaged in the log, so no token can be made or revoked; `dsvctl status` says what to do")
	}
	offset := int64(-1)
	err = r.View(func(tx store.Txn) error {
		conf, _, err := meta.ReadConfig(tx, commitlog.Control)
		if err == nil {
			_, err = judgeSetting(tx, conf, s, time.Now().UnixMicro())
		}
		itself := dsv.KindOf(err) == dsv.KindDenied && s.GetAuthor() == s.GetId() && !absent(tx, RemovedTokens.key(s.GetId())) // no key is left to judge it by
		if (dsv.KindOf(err) == dsv.KindNotFound || itself) && len(s.GetValue()) == 0 {                                         // revoked already, but the book may not know it yet
			offset, _, err = readSettings(tx)
		}
		return err
	})
	if err != nil {
		return 0, false, err
	}
	if offset < 0 {
		var sent bool
		if offset, sent, err = r.send(ctx, commitlog.Control, &metapb.Record{Body: &metapb.Record_Setting{Setting: s}}); !sent {
			return 0, false, LogError(err)
		}
	}
	if err == nil {
		err = r.WaitApplied(ctx, dsv.Position{Partition: commitlog.Control, Offset: max(offset, r.control.ahead.Load())}) // a log that has lost what others have applied proves nothing
	}
	revoked, made, unread := r.revoked(s.GetId())
	if err = cmp.Or(err, unread); err != nil {
		return 0, false, &dsv.Error{Kind: dsv.KindUnknownOutcome, Code: dsv.CodeOutcomeUnknown, Err: err,
			Detail: "it is not known yet whether the change took effect; repeat a revocation, and revoke a new token that you cannot use"}
	}
	if len(s.GetValue()) == 0 && !revoked || len(s.GetValue()) > 0 && !r.Book().Has(s.GetId()) { // its author was revoked, or its token is already
		return 0, false, dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch, "another change of the tokens or members came first, and nothing took effect. Or somebody tampers with the log: so revoke a new token that you cannot use")
	}
	return min(uint64(offset)+1, r.Book().Revision()), revoked && !made, nil // less if another record had done the same
}
