package rotate

import (
	"context"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// mayBegin reports whether to begin a rotation that revokes the password of some versions.
// Only stored times count, so a restart neither advances nor delays a rotation.
// The period starts at the last publication, so even a late rotation leaves programs a whole period before the next.
func (j *job) mayBegin(ctx context.Context, secret currentVersion, published time.Time, toRevoke versionRange) (bool, error) {
	now := time.Now()
	next := published.Add(j.Every)
	j.result.Next = dsv.Time{Time: next}
	if !secret.Expires.IsZero() {
		j.warn("it expires at %s, and reads will fail unless it is rotated before then", output.FormatTime(secret.Expires))
	}
	switch {
	case j.Check && now.After(j.dueDate(published)):
		return false, failAs(Overdue, "it should have rotated at %s: "+
			"check that dsvctl rotate runs regularly, and read its output", output.FormatTime(j.result.Next))
	case j.Now:
	case meta.IsAhead(published.UnixMicro(), now.UnixMicro()):
		return false, request.ClockAheadError("the age of the value is not known, unless this machine's clock is behind")
	case now.Before(next):
		j.updateDueDate(ctx, secret, published)
		return false, nil
	case j.Check:
		j.result.State = Due
		return false, nil
	default:
		unknown := j.checkReaders(ctx, toRevoke, auditTimeout)
		if unknown != nil || len(j.result.Readers) > 0 {
			j.updateDueDate(ctx, secret, published)
			return false, j.holdBack(next.Add(j.Wait), unknown)
		}
	}
	return j.mayWrite(ctx)
}

// holdBack reports a rotation that is due, but would revoke a password that is in use, or of which that is unknown.
// It is a failure once the deadline has passed, or if waiting cannot help.
func (j *job) holdBack(deadline time.Time, unknown error) error {
	switch {
	case time.Now().Before(deadline) && dsv.KindOf(unknown) != dsv.KindDenied:
		j.result.State = Waiting
		j.result.Next = dsv.Time{Time: deadline}
		if unknown != nil {
			j.warn("%v", unknown)
		}
		return nil
	case unknown != nil:
		return failAs(Overdue, "it is not rotated: %w", unknown)
	}
	return failAs(Overdue, "it is not rotated while the previous password may be in use. "+
		"Restart those programs, or add the callers that no longer use it to except in the file")
}

// mayWrite is the last check before a rotation that is due.
func (j *job) mayWrite(ctx context.Context) (bool, error) {
	j.result.State = Due
	err := j.refuseTTL(ctx)
	if err == nil && j.Target == nil {
		err = j.refuseOneVersion(ctx)
	}
	return err == nil && !j.changesNothing(), err
}
