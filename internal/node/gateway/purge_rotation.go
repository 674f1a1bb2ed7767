package gateway

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/node/txn"
	"github.com/dsvault/dsv/internal/protocol/attachment"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

// rotatedSecret is a secret and the rotation record that is attached to it.
type rotatedSecret struct{ secret, record dsv.Path }

// runPurge is runAudited for a transaction that purges secrets. It then purges their rotation records too.
func (sec *Secrets) runPurge(ctx context.Context, s *Session, req *txn.Request, ops []dsv.Op) ([]dsv.Written, dsv.Position, error) {
	rotated, err := sec.rotationRecordsToPurge(s, req.NS, ops)
	if err != nil {
		return nil, dsv.Position{}, err
	}
	written, position, err := sec.transact(ctx, s, req)
	if err != nil && dsv.KindOf(err) == dsv.KindNotFound && sec.repeatsRotationRecordPurge(s, req.NS, ops) {
		p := sec.partitions.PartitionOf(req.NS)
		position = dsv.Position{Partition: p, Offset: sec.partitions.Applied(p)}
		written = lists.Map(ops, func(op dsv.Op) dsv.Written {
			return dsv.Written{Namespace: req.NS.String(), Key: op.Key.String(), Unchanged: true, Position: position}
		})
		err = nil
	}
	s.auditWrites(req, written, err)
	if err == nil {
		err = sec.purgeRotationRecords(ctx, s, rotated, Meta{RequestID: req.RequestID})
	}
	return written, position, err
}

// rotationRecordOf returns the rotation record that a secret's labels name, or else the one at the default path, since
// a writer can remove those labels. found is false unless that record is attached to the secret.
func (sec *Secrets) rotationRecordOf(secret dsv.Path) (record dsv.Path, found bool, err error) {
	err = sec.db.View(func(tx store.Txn) error {
		labels, err := meta.LookupLabels(tx, sec.partitions.PartitionOf(secret.NS), secret)
		if err != nil {
			return err
		}
		if record, found = attachment.RotationRecordOf(secret, labels); !found {
			if record, err = attachment.RotationRecordUnder(attachment.DefaultRoot, secret); err != nil {
				return nil // The name is too long to have one.
			}
		}
		attachedTo, isAttached, err := sec.db.AttachedTo(tx, record)
		found = isAttached && attachedTo == secret
		return err
	})
	return record, found, err
}

// checkDestroys fails if ops would destroy passwords that a rotation record has too.
func (sec *Secrets) checkDestroys(ns dsv.Namespace, ops []dsv.Op) error {
	for _, op := range ops {
		if !request.IsPlainDestroy(op) {
			continue
		}
		secret := dsv.Path{NS: ns, Key: op.Key}
		record, found, err := sec.rotationRecordOf(secret)
		if err != nil {
			return err
		}
		if found {
			return request.RotationRecordWouldKeep(record, secret)
		}
	}
	return nil
}

// rotationRecordsToPurge returns the secrets that ops purge and that have a rotation record. It fails if such a record
// could not be purged too.
func (sec *Secrets) rotationRecordsToPurge(s *Session, ns dsv.Namespace, ops []dsv.Op) (rotated []rotatedSecret, _ error) {
	for _, op := range ops {
		if !request.IsPlainPurge(op) {
			continue
		}
		secret := dsv.Path{NS: ns, Key: op.Key}
		record, found, err := sec.rotationRecordOf(secret)
		if err != nil {
			return nil, err
		}
		if !found {
			continue
		}
		err = s.Authorize(OnSecret(auth.Destroy, record))
		if err == nil {
			err = sec.db.CheckUnlocked(record.NS)
		}
		if err != nil {
			return nil, request.RotationRecordWouldStay(record, secret, err)
		}
		rotated = append(rotated, rotatedSecret{secret, record})
	}
	return rotated, nil
}

// purgeRotationRecords purges the rotation records of secrets that have just been purged, even if the caller has
// disconnected. The records come second, because a condition may keep the secret from being purged.
func (sec *Secrets) purgeRotationRecords(ctx context.Context, s *Session, rotated []rotatedSecret, m Meta) error {
	var remaining []dsv.Path
	var cause error
	for _, r := range rotated {
		isBack, err := replica.Read(sec.db, func(tx store.Txn) (bool, error) { // An idempotency key also answers for an earlier secret.
			row, _, err := meta.LookupSecret(tx, sec.partitions.PartitionOf(r.secret.NS), r.secret)
			return meta.Exists(row), err
		})
		if err == nil && !isBack {
			purge := dsv.Op{Kind: dsv.OpPurge, Key: r.record.Key}
			_, err = sec.Write(context.WithoutCancel(ctx), s, r.record.NS, purge, m)
		}
		if err != nil && dsv.KindOf(err) != dsv.KindNotFound {
			remaining = append(remaining, r.record)
			cause = err
		}
	}
	if cause == nil {
		return nil
	}
	return request.RotationRecordsLeft(remaining, cause)
}

// repeatsRotationRecordPurge reports whether every operation purges a rotation record at its default path, where both
// the record and its secret are already purged. Such a request succeeds, because scripts written for release 0.4 purge
// rotation records in a separate step after their secrets.
func (sec *Secrets) repeatsRotationRecordPurge(s *Session, ns dsv.Namespace, ops []dsv.Op) bool {
	var paths []dsv.Path
	for _, op := range ops {
		record := dsv.Path{NS: ns, Key: op.Key}
		secret, isRecord := request.SecretOfPurgedRecord(ns, op)
		if !isRecord || !s.Can(OnSecret(auth.Destroy, secret)) {
			return false
		}
		paths = append(paths, record, secret)
	}
	arePurged, err := replica.Read(sec.db, func(tx store.Txn) (bool, error) {
		for _, path := range paths {
			absence, err := meta.NewTracker(sec.partitions.Count()).Absence(tx, path)
			if err != nil || absence.Gone != dsv.GonePurged {
				return false, err
			}
		}
		return true, nil
	})
	return err == nil && arePurged
}
