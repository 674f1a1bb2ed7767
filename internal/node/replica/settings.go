package replica

import (
	"cmp"
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store"
)

// Settings changes the settings through the control topic, and verifies the signatures of admins. It also keeps the
// settings cache (cache.go), and detects when the tokens in it are stale (findings.go). [Partitions.Tokens] reads them.
type Settings struct {
	env        *env
	health     *health.Monitor
	life       *Lifecycle
	db         *Database
	partitions *Partitions
	appender   *Appender
	shards     *Shards
	identity   *StoreIdentity
	sync       *SyncMonitor
	freshness  *Freshness
	clock      *LogClock
}

// SettingScope returns the scope for which settings must currently be signed.
func (se *Settings) SettingScope() (dsv.SettingScope, error) {
	conf := se.partitions.control.conf.Load()
	if conf == nil {
		return dsv.SettingScope{}, ErrUnconfigured
	}
	return conf.Scope(), se.health.CanAuthenticate()
}

// VerifyAdmin returns nil if this node may verify tokens, id is an active admin token, and signed accepts its key.
func (se *Settings) VerifyAdmin(id string, signed func(key []byte) bool) error {
	if err := se.mayVerify(); err != nil {
		return err
	}
	return se.partitions.Tokens().VerifyAdmin(id, time.Now().UnixMicro(), signed)
}

// VerifyBackup is VerifyAdmin for a token that may make backups.
func (se *Settings) VerifyBackup(id string, signed func(key []byte) bool) error {
	if err := se.mayVerify(); err != nil {
		return err
	}
	return se.partitions.Tokens().VerifyBackup(id, time.Now().UnixMicro(), signed)
}

func (se *Settings) mayVerify() error {
	// This comes first, because the tokens may be brought up to date while it waits.
	if err := se.freshness.checkIsolatedFor(0); err != nil {
		return err
	}
	return se.health.CanAuthenticate()
}

// PutSetting appends a setting and waits until it is applied here. It returns the revision of the settings with it,
// and whether it has revoked an id that no token ever had. A setting that would have no effect is not appended: a
// repeated revocation or change of the policy succeeds, and any other is refused. Before it appends a setting that takes
// no right away, it calls mayAdd, unless that is nil. An error from mayAdd refuses the setting.
func (se *Settings) PutSetting(
	ctx context.Context, s *metapb.Setting, mayAdd func(context.Context) error,
) (revision uint64, unknownID bool, err error) {
	if se.health.Has(health.DiskFull) {
		// With that room this node catches up, and takes the client's next try.
		if offset, err := Read(se.db, func(tx store.Txn) (int64, error) { return precheckSetting(tx, s) }); err == nil && offset < 0 {
			se.db.makeRoomToRevoke()
		}
	}
	if err := se.health.Refusal(health.StopsApplying, health.LeftBehind); err != nil {
		return 0, false, err
	}
	if se.partitions.control.stopped() {
		return 0, false, dsv.E(dsv.KindUnavailable, dsv.CodeLogDiverged,
			"the settings are damaged in the log, so no token can be made or revoked; `dsvctl status` says what to do")
	}
	offset, err := Read(se.db, func(tx store.Txn) (int64, error) { return precheckSetting(tx, s) })
	if err != nil {
		return 0, false, err
	}
	var sentAt int64 // It stays 0 for a repetition.
	if offset < 0 {
		if err := se.clock.checkSettingTime(ctx, s); err != nil {
			return 0, false, err
		}
		takesAway, readErr := Read(se.db, func(tx store.Txn) (bool, error) { return control.MayTakeAway(tx, s) })
		if mayAdd != nil && readErr == nil && !takesAway { // After an error the log decides.
			if err := mayAdd(ctx); err != nil {
				return 0, false, err
			}
		}
		var sent bool
		sentAt = se.clock.agreedNow()
		offset, sent, err = se.appender.send(ctx, commitlog.Control, &metapb.Record{Body: &metapb.Record_Setting{Setting: s}})
		if !sent {
			return 0, false, LogError(err)
		}
	}
	if err == nil {
		// A log that has lost what others have applied proves nothing, so this node must catch up with them too.
		pos := dsv.Position{Partition: commitlog.Control, Offset: max(offset, se.partitions.control.peersOffset.Load())}
		err = se.partitions.WaitApplied(ctx, pos)
	}
	tombstone, readErr := Read(se.db, func(tx store.Txn) (*metapb.Token, error) { return control.RevokedToken(tx, s.GetId()) })
	tookEffect, holdsErr := Read(se.db, func(tx store.Txn) (bool, error) { return control.IsApplied(tx, s) })
	if err := cmp.Or(err, readErr, holdsErr); err != nil {
		return 0, false, unknownSettingOutcome(err)
	}

	if !tookEffect {
		if err := se.clock.explainVoidSetting(s); err != nil {
			return 0, false, err
		}
		// Its author was revoked first, or its new token is revoked already.
		return 0, false, dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch,
			"another change of the tokens or members came first, and nothing took effect. "+
				"It is also possible that somebody is tampering with the log, so revoke any new token that you cannot use")
	}
	if err := se.clock.checkLogoutTime(s, sentAt); err != nil {
		return 0, false, err
	}
	// The revision is lower than the offset suggests if another record had done the same.
	revision = min(uint64(offset)+1, se.partitions.Tokens().Revision())
	revokesToken := control.IsRevocation(s) && s.GetType() == auth.TokenType
	return revision, revokesToken && tombstone != nil && tombstone.GetCreatedUs() == 0, nil
}

// unknownSettingOutcome returns the error for a setting that may be in the log, and that this node has not applied.
func unknownSettingOutcome(cause error) error {
	detail := "it is not known yet whether the change took effect; if it was a revocation, repeat it, " +
		"and if it created a token that you cannot use, revoke that token"
	if dsv.CodeOf(cause) == dsv.CodeDiskFull {
		detail = "the change is in the log, and may take effect at any time, but this node's disk is too full to apply it. " +
			"Once one node has applied it, all full nodes refuse their callers until they have room: see docs/runbooks/disk-full.md"
	}
	return &dsv.Error{Kind: dsv.KindUnknownOutcome, Code: dsv.CodeOutcomeUnknown, Detail: detail, Err: cause}
}

// precheckSetting validates a setting against the applied state. It returns -1 if the setting is to be appended. For
// a repeated setting it returns an offset that includes the first one, which the tokens in memory may still lack.
func precheckSetting(tx store.Txn, s *metapb.Setting) (offset int64, err error) {
	conf, _, err := meta.ReadConfig(tx, commitlog.Control)
	if err != nil {
		return -1, err
	}
	revokes := control.IsRevocation(s) || s.GetType() == auth.LogoutType
	if err := conf.Level.CheckWritable(); err != nil && !revokes {
		return -1, err
	}
	err = control.Validate(tx, conf, s, time.Now().UnixMicro())
	if err == nil || !mayBeRepeated(s, err) {
		return -1, err
	}
	if holds, readErr := control.IsApplied(tx, s); !holds {
		return -1, cmp.Or(readErr, err)
	}
	offset, _, err = control.ReadOffset(tx)
	return offset, err
}

// mayBeRepeated reports whether a setting would get this refusal if it had taken effect before.
func mayBeRepeated(s *metapb.Setting, refusal error) bool {
	if !control.IsRevocation(s) {
		return dsv.CodeOf(refusal) == dsv.CodeVersionMismatch
	}
	// A token that has revoked itself has left no key to verify the repetition with.
	byItself := dsv.KindOf(refusal) == dsv.KindDenied && s.GetAuthor() == s.GetId()
	return byItself || dsv.KindOf(refusal) == dsv.KindNotFound
}
