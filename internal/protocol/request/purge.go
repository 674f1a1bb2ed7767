package request

import (
	"context"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/protocol/attachment"
)

// Remover is a gateway or an end-to-end client that acts for one caller in [Remove].
type Remover interface {
	// Describe returns what the remover can find out about a secret.
	Describe(context.Context, dsv.Path) (Description, error)
	// CheckPurge fails if the caller's rights or a lock would keep a secret from being purged.
	CheckPurge(context.Context, dsv.Path) error
	// Purge purges a secret, in a transaction of its own.
	Purge(context.Context, dsv.Path) error
}

// Description is what a [Remover] knows of a secret.
type Description struct {
	// Hidden means that it knows nothing. That happens to an end-to-end client whose token lacks list and history.
	Hidden bool
	Exists bool
	Labels dsv.Labels
}

// ErrHiddenRecord is the obstacle to the purge of a rotation record that an end-to-end client cannot see or destroy.
var ErrHiddenRecord = dsv.E(dsv.KindDenied, dsv.CodeDenied, "that needs a token with the destroy and list rights there")

// IsRemoval reports whether op removes values for good, so that its transaction must go through [Remove].
func IsRemoval(op dsv.Op) bool { return op.Kind == dsv.OpPurge || op.Kind == dsv.OpDestroy }

// Remove calls write, which makes the transaction of ops, and sees to it that no rotation record keeps a password that
// ops remove. A purge takes the secret's record along, and a destroy is refused while there is one.
func Remove(
	ctx context.Context, r Remover, ns dsv.Namespace, ops []dsv.Op, write func() (dsv.BatchResult, error),
) (dsv.BatchResult, error) {
	rotated, err := recordsToPurge(ctx, r, ns, ops)
	if err != nil {
		return dsv.BatchResult{}, err
	}
	result, err := write()
	if err != nil {
		return dsv.BatchResult{}, err
	}

	// The records come second, because a condition may keep a secret from being purged.
	var left []dsv.Path
	var cause error
	for _, s := range rotated {
		if err := s.purgeRecord(ctx, r); err != nil {
			left = append(left, s.record)
			cause = err
		}
	}
	if cause != nil {
		// This kind keeps clients from a retry, which would find no secret.
		return result, dsv.E(dsv.KindConflict, dsv.CodeExists, fmt.Sprintf(
			"the purge took effect, but the passwords may be left in %v: purge that too. The cause: %s", left, dsv.AsError(cause).Detail))
	}
	return result, nil
}

// CheckRemove returns the error with which [Remove] would refuse ops. It changes nothing.
func CheckRemove(ctx context.Context, r Remover, ns dsv.Namespace, ops []dsv.Op) error {
	_, err := recordsToPurge(ctx, r, ns, ops)
	return err
}

// PurgeRecords purges the rotation records ahead of purges that have no condition. A failure then leaves the secrets,
// by which another try finds the remaining records.
func PurgeRecords(ctx context.Context, r Remover, ns dsv.Namespace, purges []dsv.Op) error {
	rotated, err := recordsToPurge(ctx, r, ns, purges)
	if err != nil {
		return err
	}
	for _, s := range rotated {
		if err := r.Purge(ctx, s.record); err != nil && dsv.KindOf(err) != dsv.KindNotFound {
			return err
		}
	}
	return nil
}

// rotatedSecret is a secret and its rotation record.
type rotatedSecret struct {
	secret, record dsv.Path
	// labeled says that the secret's labels lead to the record.
	labeled bool
}

// recordsToPurge returns the rotated secrets that ops purge. It fails if ops would leave a password in a record.
func recordsToPurge(ctx context.Context, r Remover, ns dsv.Namespace, ops []dsv.Op) ([]rotatedSecret, error) {
	var rotated []rotatedSecret
	for _, op := range ops {
		// A move and a synchronization treat a rotation record like any other secret.
		if !IsRemoval(op) || op.MovedTo != "" || op.SyncMark != "" {
			continue
		}
		s, found, err := findRecord(ctx, r, dsv.Path{NS: ns, Key: op.Key})
		if err != nil {
			return nil, err
		}
		if !found {
			continue
		}
		if op.Kind == dsv.OpDestroy {
			return nil, RotationRecordWouldKeep(s.record, s.secret)
		}
		if obstacle := dsv.AsError(r.CheckPurge(ctx, s.record)); obstacle != nil {
			detail := fmt.Sprintf("%s has the passwords of %s and must be purged with it, but %s", s.record, s.secret, obstacle.Detail)
			return nil, &dsv.Error{Kind: obstacle.Kind, Code: obstacle.Code, Detail: detail, Err: auth.ErrExplained}
		}
		rotated = append(rotated, s)
	}
	return rotated, nil
}

// findRecord looks for the rotation record of a secret.
func findRecord(ctx context.Context, r Remover, secret dsv.Path) (s rotatedSecret, found bool, _ error) {
	own, err := r.Describe(ctx, secret)
	if err != nil {
		return s, false, err
	}
	s.secret = secret
	s.record, s.labeled = attachment.RotationRecordOf(secret, own.Labels)
	if !s.labeled {
		// A writer can remove the secret's labels, so the default path is tried in any case.
		if s.record, err = attachment.RotationRecordUnder(attachment.DefaultRoot, secret); err != nil {
			return s, false, nil // The name is too long to have a record.
		}
	}
	record, err := r.Describe(ctx, s.record)
	if err != nil {
		return s, false, err
	}
	if record.Hidden {
		// The holders see every record, and refuse the write if this guess misses one.
		return s, own.Labels.Get(attachment.RotationRecordLabel) != "", nil
	}
	// Only the record's own label counts, or whoever may label a secret could have another one purged.
	attachedTo, isAttached := attachment.SecretOf(s.record, record.Labels)
	return s, isAttached && attachedTo == secret, nil
}

// purgeRecord purges the record of a secret whose purge has just succeeded.
func (s rotatedSecret) purgeRecord(ctx context.Context, r Remover) error {
	now, err := r.Describe(ctx, s.secret)
	if err != nil {
		return err
	}
	// An idempotency key also answers for an earlier secret of that name. Then this one is still there as it was, and
	// needs its record.
	if _, labeled := attachment.RotationRecordOf(s.secret, now.Labels); now.Exists && (labeled || !s.labeled) {
		return nil
	}
	if err := r.Purge(ctx, s.record); dsv.KindOf(err) != dsv.KindNotFound {
		return err
	}
	return nil
}

// RotationRecordWouldKeep refuses to destroy versions of a secret that has a rotation record. Each version of that
// record has up to three passwords, and only a reader could tell which.
func RotationRecordWouldKeep(record, secret dsv.Path) error {
	return dsv.E(dsv.KindConflict, dsv.CodeExists, fmt.Sprintf("the rotation record %s would keep the passwords of %s. "+
		"Purge that record first, and run dsvctl rotate init after the destroy to make a new one", record, secret))
}
