package e2e

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/attachment"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// rotatedSecret is a secret and the rotation record that is attached to it.
type rotatedSecret struct {
	secret, record dsv.Path
	rights         auth.Verb // of the caller on the secret
	mayPurge       bool      // The caller can see that the record is attached, and may destroy it.
}

// purge calls write, which makes the transaction of ops. If that purges secrets, it then purges their rotation records
// too, as a gateway does. The records come second, because a condition may keep a secret from being purged.
func (s *session) purge(ctx context.Context, ns dsv.Namespace, ops []dsv.Op, write func() (dsv.BatchResult, error)) (dsv.BatchResult, error) {
	rotated, err := s.rotationRecordsToPurge(ctx, ns, ops)
	if err != nil {
		return dsv.BatchResult{}, err
	}
	result, err := write()
	if dsv.KindOf(err) == dsv.KindNotFound && s.repeatsRotationRecordPurge(ctx, ns, ops) {
		unchanged := func(op dsv.Op) dsv.Written {
			return dsv.Written{Namespace: ns.String(), Key: op.Key.String(), Unchanged: true}
		}
		return dsv.BatchResult{Written: lists.Map(ops, unchanged)}, nil
	}
	if err != nil {
		return result, err
	}
	return result, s.purgeRotationRecords(ctx, rotated)
}

// checkDestroys fails if ops would destroy passwords that a rotation record has too, as a gateway does.
func (s *session) checkDestroys(ctx context.Context, ns dsv.Namespace, ops []dsv.Op) error {
	rotated, err := s.rotatedAmong(ctx, ns, ops, request.IsPlainDestroy)
	if len(rotated) > 0 {
		return request.RotationRecordWouldKeep(rotated[0].record, rotated[0].secret)
	}
	return err
}

// rotationRecordsToPurge returns the secrets that ops purge and that have a rotation record. It fails if such a record
// could not be purged too.
func (s *session) rotationRecordsToPurge(ctx context.Context, ns dsv.Namespace, ops []dsv.Op) ([]rotatedSecret, error) {
	rotated, err := s.rotatedAmong(ctx, ns, ops, request.IsPlainPurge)
	for _, r := range rotated {
		switch {
		case !r.mayPurge:
			denial := dsv.E(dsv.KindDenied, dsv.CodeDenied, "that needs a token with the destroy and list rights there")
			return nil, request.RotationRecordWouldStay(r.record, r.secret, denial)
		case s.isLocked(ctx, r.record.NS):
			lock := dsv.E(dsv.KindDenied, dsv.CodeLocked, "its namespace is locked")
			return nil, request.RotationRecordWouldStay(r.record, r.secret, lock)
		}
	}
	return rotated, err
}

// rotatedAmong returns the secrets of the selected operations that have a rotation record. It returns none for a
// transaction that will be refused anyway, because it is malformed or the caller may not destroy.
func (s *session) rotatedAmong(ctx context.Context, ns dsv.Namespace, ops []dsv.Op, selects func(dsv.Op) bool) (rotated []rotatedSecret, _ error) {
	secrets := lists.FilterMap(ops, func(op dsv.Op) (dsv.Path, bool) { return dsv.Path{NS: ns, Key: op.Key}, selects(op) })
	isMalformed := len(ops) > dsv.MaxBatchOps || ns.IsZero() || slices.ContainsFunc(ops, func(op dsv.Op) bool { return op.Key.IsZero() })
	if len(secrets) == 0 || isMalformed {
		return nil, nil
	}
	rights, err := s.rights(ctx, secrets)
	if err != nil {
		return nil, err
	}
	for i, secret := range secrets {
		if !rights[i].Has(auth.Destroy) {
			return nil, nil
		}
		r, found, err := s.withRecord(ctx, secret, rights[i])
		if err != nil {
			return nil, err
		}
		if found {
			rotated = append(rotated, r)
		}
	}
	return rotated, nil
}

// withRecord finds the rotation record that is or may be attached to a secret, on which the caller has the given rights.
func (s *session) withRecord(ctx context.Context, secret dsv.Path, rights auth.Verb) (none rotatedSecret, found bool, _ error) {
	labels, visible, err := s.labelsOf(ctx, secret, rights)
	if err != nil {
		return none, false, err
	}
	record, isRotated := attachment.RotationRecordOf(secret, labels)
	if !visible { // The label of a record at the default path still shows that it is attached.
		record, err = attachment.RotationRecordUnder(attachment.DefaultRoot, secret)
		isRotated = err == nil
	}
	if !isRotated {
		return none, false, nil
	}
	onRecord, err := s.rights(ctx, []dsv.Path{record})
	if err != nil {
		return none, false, err
	}
	recordLabels, visible, err := s.labelsOf(ctx, record, onRecord[0])
	if err != nil {
		return none, false, err
	}
	attachedTo, _ := attachment.SecretOf(record, recordLabels)
	isAttached := attachedTo == secret
	mayBeAttached := !visible && labels.Get(attachment.RotationRecordLabel) != ""
	return rotatedSecret{secret, record, rights, isAttached && onRecord[0].Has(auth.Destroy)}, isAttached || mayBeAttached, nil
}

// labelsOf returns the labels of a secret, or none if it does not exist. visible is false if the caller's rights on the
// secret do not let it find them out.
func (s *session) labelsOf(ctx context.Context, p dsv.Path, rights auth.Verb) (_ dsv.Labels, visible bool, _ error) {
	secrets := namespaceURL(p.NS) + "/secrets"
	switch {
	case rights.Has(auth.History):
		var metadata dsv.Metadata
		err := s.queryJSON(ctx, secrets+"/"+url.PathEscape(p.Key.String())+"/metadata", &metadata)
		if dsv.KindOf(err) == dsv.KindNotFound {
			err = nil
		}
		return metadata.Labels, true, err
	case rights.Has(auth.List):
		var page dsv.Names
		err := s.queryJSON(ctx, secrets+"?deleted=true&limit=1&prefix="+url.QueryEscape(p.Key.String()), &page)
		if err != nil || len(page.Names) == 0 || page.Names[0].Key != p.Key.String() {
			return dsv.Labels{}, true, err
		}
		return page.Names[0].Labels, true, nil
	}
	return dsv.Labels{}, false, nil
}

// isLocked reports whether a namespace is known to be locked. The holders enforce a lock anyway.
func (s *session) isLocked(ctx context.Context, ns dsv.Namespace) bool {
	var limits dsv.NamespaceLimits
	return s.queryJSON(ctx, namespaceURL(ns)+"/limits", &limits) == nil && limits.Effective.NoDestroy
}

// purgeRotationRecords purges the rotation records of secrets that have just been purged.
func (s *session) purgeRotationRecords(ctx context.Context, rotated []rotatedSecret) error {
	var remaining []dsv.Path
	var cause error
	for _, r := range rotated {
		labels, _, err := s.labelsOf(ctx, r.secret, r.rights)
		_, isBack := attachment.RotationRecordOf(r.secret, labels) // An idempotency key also answers for an earlier secret of that name.
		if err == nil && !isBack {
			_, err = s.write(ctx, r.record.NS, dsv.Op{Kind: dsv.OpPurge, Key: r.record.Key}, metaOf(client.WriteOptions{}))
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

// repeatsRotationRecordPurge reports whether every operation purges a rotation record at its default path, and neither
// that record nor its secret exists. Such a call succeeds, because programs written for release 0.5 purge rotation
// records in a separate step after their secrets.
func (s *session) repeatsRotationRecordPurge(ctx context.Context, ns dsv.Namespace, ops []dsv.Op) bool {
	for _, op := range ops {
		secret, isRecord := request.SecretOfPurgedRecord(ns, op)
		if !isRecord || !s.wasPurged(ctx, secret) || !s.wasPurged(ctx, dsv.Path{NS: ns, Key: op.Key}) {
			return false
		}
	}
	return len(ops) > 0
}

// wasPurged reports whether the holders say that a name has been empty since a purge.
func (s *session) wasPurged(ctx context.Context, p dsv.Path) bool {
	_, err := s.Read(ctx, p, dsv.ReadOptions{}, false)
	if dsv.KindOf(err) == dsv.KindDenied {
		err = s.queryJSON(ctx, namespaceURL(p.NS)+"/secrets/"+url.PathEscape(p.Key.String())+"/metadata", new(dsv.Metadata))
	}
	return err != nil && dsv.AsError(err).Gone == dsv.GonePurged
}

func namespaceURL(ns dsv.Namespace) string { return "/v1/ns/" + url.PathEscape(ns.String()) }

// queryJSON is Query for an answer that is decoded into v.
func (s *session) queryJSON(ctx context.Context, target string, v any) error {
	_, body, err := s.Query(ctx, target, http.Header{})
	if err == nil && json.Unmarshal(body, v) != nil {
		return errAgreedMalformed
	}
	return err
}
