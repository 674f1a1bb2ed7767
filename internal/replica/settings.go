package replica

import (
	"cmp"
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/control"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
)

// applySetting applies one record of the control topic, and notes in out what to publish after the commit.
func (r *Replica) applySetting(tx store.Txn, rec commitlog.Record, m *metapb.Record, out *applied) error {
	eff, err := control.Apply(tx, r.cfg.Log.Scope, rec, m)
	if err != nil {
		return err
	}
	if eff.Config != nil {
		out.confs[commitlog.Control] = *eff.Config
	}
	out.heads = append(out.heads, eff.Head)
	out.settings = out.settings || eff.Changed
	out.revision = cmp.Or(eff.Revision, out.revision)
	out.granted = append(out.granted, eff.Granted...)
	out.revoked = append(out.revoked, eff.Revoked...)
	return nil
}

// SettingScope returns what settings have to be signed for now.
func (r *Replica) SettingScope() (dsv.SettingScope, error) {
	conf := r.control.conf.Load()
	if conf == nil {
		return dsv.SettingScope{}, errUnconfigured
	}
	return conf.Scope(), r.CanAuthenticate()
}

// VerifyAdmin returns nil if this node may check tokens, the administrator's token is in force, and
// signed accepts its key.
func (r *Replica) VerifyAdmin(id string, signed func(key []byte) bool) error {
	return cmp.Or(r.CheckIsolation(), r.CanAuthenticate(), r.Tokens().VerifyAdmin(id, time.Now().UnixMicro(), signed)) // the book last: CutOff may bring it up to date
}

// loadSettings reads the tokens into memory.
func (r *Replica) loadSettings(tx store.Txn) error {
	head, tokens, err := control.Load(tx)
	r.book.Store(tokens)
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
			_, err = control.Validate(tx, conf, s, time.Now().UnixMicro())
		}
		itself := dsv.KindOf(err) == dsv.KindDenied && s.GetAuthor() == s.GetId() && !state.Absent(tx, control.RevokedTokenKey(s.GetId())) // no key is left to judge it by
		if (dsv.KindOf(err) == dsv.KindNotFound || itself) && len(s.GetValue()) == 0 {                                                     // revoked already, but the book may not know it yet
			offset, _, err = control.ReadPosition(tx)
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
	if len(s.GetValue()) == 0 && !revoked || len(s.GetValue()) > 0 && !r.Tokens().Has(s.GetId()) { // its author was revoked, or its token is already
		return 0, false, dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch, "another change of the tokens or members came first, and nothing took effect. Or somebody tampers with the log: so revoke a new token that you cannot use")
	}
	return min(uint64(offset)+1, r.Tokens().Revision()), revoked && !made, nil // less if another record had done the same
}

// revoked reports whether an id was revoked, and whether a token had it then.
func (r *Replica) revoked(id string) (revoked, made bool, err error) {
	gone, err := Read(r, func(tx store.Txn) (*metapb.Token, error) { return control.RevokedToken(tx, id) })
	return gone != nil && !r.Tokens().Has(id), gone.GetCreatedUs() != 0, err
}
