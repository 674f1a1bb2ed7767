package control

import (
	"errors"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// Effect is what one record has changed. The caller publishes it once the transaction is committed.
type Effect struct {
	Head    meta.Head    // The head after the record.
	Changed bool         // The digest of the settings has changed.
	Config  *meta.Config // The new CONFIG, or nil.
}

// Apply applies the next record of the control topic. m is its decoded body, and scope names the log that it was read
// from. A record that is neither a valid CONFIG nor a valid setting only advances the offset. After an error the caller
// must abort tx.
func Apply(tx store.Txn, scope string, rec commitlog.Record, m *metapb.Record) (Effect, error) {
	offset, revision, err := ReadOffset(tx)
	if err != nil {
		return Effect{}, err
	}
	if !meta.IsNextOffset(offset, rec.Offset) {
		return Effect{}, fmt.Errorf("control topic: offset %d follows %d", rec.Offset, offset)
	}
	s := step{tx: tx, revision: revision}
	if c := m.GetConfig(); c != nil {
		s.effect.Config, err = s.applyConfig(rec.Offset, meta.AppendTime(rec.AppendTime), c)
		if err != nil {
			return Effect{}, err
		}
	}
	if err := s.applySetting(scope, rec, m); err != nil {
		return Effect{}, err
	}
	if err := s.finish(rec); err != nil {
		return Effect{}, err
	}
	return s.effect, nil
}

// step is the application of one record.
type step struct {
	tx       store.Txn
	revision uint64
	delta    digest // what the record changes in the stored digest
	effect   Effect
}

// applySetting applies the setting in a record, if it has a valid one.
func (s *step) applySetting(scope string, rec commitlog.Record, m *metapb.Record) error {
	conf, _, err := meta.ReadConfig(s.tx, commitlog.Control)
	if err != nil {
		return err
	}
	setting := m.GetSetting()
	if setting == nil || !max(conf.Level, format.First).Includes(format.Level(m.GetVersion())) {
		return nil
	}
	if rec.Offset/dsv.LogPlaces > int64(conf.Generation) {
		// Before the CONFIG that begins a rebuilt log, the operator removes the tokens and bindings of a backup. No
		// other setting has an effect there.
		if setting.GetAuthor() != auth.Operator || !IsRevocation(setting) {
			return nil
		}
		// The signature may be for this log alone, because the restore may be a drill.
		if auth.VerifySettingAny(conf.Operators, scope, setting) {
			conf.ClusterID = scope
		}
	}

	write, err := decide(s.tx, conf, setting, meta.AppendTime(rec.AppendTime))
	if _, void := errors.AsType[*dsv.Error](err); void {
		return nil
	}
	if err != nil {
		return err
	}
	if conf.Level.Has(format.History) {
		write = withHistory(write, conf.Epoch, rec, setting)
	}
	if err := write(s); err != nil {
		return err
	}

	s.delta.toggleRevision(s.revision)
	s.revision = uint64(rec.Offset) + 1
	s.delta.toggleRevision(s.revision)
	return nil
}

// revoke replaces a token, which need not exist, by a tombstone. level is that of the active CONFIG.
func (s *step) revoke(id string, level format.Level) error {
	active, err := activeTokens.Get(s.tx, id)
	if err != nil {
		return err
	}
	tombstone := &metapb.Token{Id: id, CreatedUs: active.GetCreatedUs()}
	if level.Has(format.RevokedNames) {
		tombstone.Name = active.GetName()
	}
	if level.Has(format.RevokedKeys) { // The key proves that a later request was made with this very token.
		tombstone.Key = auth.TokenKey(active)
	}
	if err := activeTokens.remove(s, id); err != nil {
		return err
	}
	return revokedTokens.put(s, tombstone)
}

// finish stores the digest and the offset after rec.
func (s *step) finish(rec commitlog.Record) error {
	if s.delta != (digest{}) {
		s.effect.Changed = true
		if err := s.delta.addToStored(s.tx); err != nil {
			return err
		}
	}
	if err := putAppendTime(s.tx, rec); err != nil {
		return err
	}
	head, err := readHead(s.tx, rec.Offset)
	if err != nil {
		return err
	}
	head.T = rec.AppendTime
	s.effect.Head = head
	return putOffset(s.tx, rec.Offset, s.revision)
}
