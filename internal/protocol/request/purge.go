package request

import (
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/protocol/attachment"
)

// IsPlainPurge reports whether op is a purge that is not part of a move or a synchronization. Only such a purge takes
// the secret's rotation record along. The others treat that record like any other secret.
func IsPlainPurge(op dsv.Op) bool {
	return op.Kind == dsv.OpPurge && op.MovedTo == "" && op.SyncMark == ""
}

// IsPlainDestroy reports whether op is a destroy that is not part of a synchronization, which only repeats what its
// source has done. Such a destroy is refused while its secret has a rotation record.
func IsPlainDestroy(op dsv.Op) bool { return op.Kind == dsv.OpDestroy && op.SyncMark == "" }

// RotationRecordWouldKeep refuses to destroy versions of a secret that has a rotation record. Each version of that
// record has up to three passwords, and only a reader could tell which.
func RotationRecordWouldKeep(record, secret dsv.Path) error {
	return dsv.E(dsv.KindConflict, dsv.CodeExists, fmt.Sprintf("the rotation record %s would keep the passwords of %s. "+
		"Purge that record first, and run dsvctl rotate init after the destroy to make a new one", record, secret))
}

// SecretOfPurgedRecord returns the secret whose rotation record op would purge, if that lies at its default path.
func SecretOfPurgedRecord(ns dsv.Namespace, op dsv.Op) (dsv.Path, bool) {
	secret, isRecord := attachment.SecretOf(dsv.Path{NS: ns, Key: op.Key}, attachment.Under(attachment.DefaultRoot).Labels)
	return secret, isRecord && IsPlainPurge(op)
}

// RotationRecordWouldStay refuses the purge of a secret, because an obstacle keeps its rotation record from being
// purged too.
func RotationRecordWouldStay(record, secret dsv.Path, obstacle error) error {
	e := dsv.AsError(obstacle)
	detail := fmt.Sprintf("%s has the passwords of %s and must be purged with it, but %s", record, secret, e.Detail)
	return &dsv.Error{Kind: e.Kind, Code: e.Code, Detail: detail, Err: auth.ErrExplained}
}

// RotationRecordsLeft is the error of a purge that has removed its secrets, but not all their rotation records. Clients
// do not retry it, since a retry would find no secret.
func RotationRecordsLeft(records []dsv.Path, cause error) error {
	return dsv.E(dsv.KindConflict, dsv.CodeExists, fmt.Sprintf(
		"the purge took effect, but the passwords may be left in %v: purge that too. The cause: %s", records, dsv.AsError(cause).Detail))
}
