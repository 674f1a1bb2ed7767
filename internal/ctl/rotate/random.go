package rotate

import (
	"context"
	"errors"
	"time"

	"github.com/dsvault/dsv"
)

// rotateRandom rotates a value that no target checks. One conditional write is the whole rotation. Servers accept the
// version before too, so that write ends the one before that.
func (j *job) rotateRandom(ctx context.Context) error {
	found, err := j.client.Head(ctx, j.Secret, nil)
	secret, err := j.currentOf(ctx, found, err)
	var begin bool
	var toRevoke versionRange
	switch {
	case err != nil:
	case secret.JSON:
		err = errors.New("it has fields, which a random value would replace: rotate another secret")
	case secret.isLive:
		toRevoke = versionRange{secret.Version - 1, secret.Version - 1}
		var published time.Time
		if published, err = j.inspectRandom(ctx, secret); err == nil {
			begin, err = j.mayBegin(ctx, secret, published, toRevoke)
		}
	case secret.Version > 0:
		err = j.findSuccessor(ctx, secret)
	case j.Check:
		err = failAs(Overdue, "it has no value yet: check that dsvctl rotate runs regularly, and read its output")
	default:
		begin, err = j.mayWrite(ctx)
	}
	if begin {
		err = j.publish(ctx, secret, dsv.SecretOf([]byte(j.newPassword())), false)
	}
	if dsv.KindOf(err) == dsv.KindPrecondition {
		err = j.findSuccessor(ctx, secret)
	}
	if err == nil && j.Now {
		j.reportReaders(ctx, toRevoke)
	}
	return err
}

// findSuccessor reads the secret again, and fails unless another worker has just given it a new value.
func (j *job) findSuccessor(ctx context.Context, last currentVersion) error {
	found, err := j.client.Head(ctx, j.Secret, nil)
	if isAbsent(err) {
		return errDeleted
	}
	if err == nil && last.isLive && found.Version <= last.Version {
		return errors.New("somebody else has changed or replaced it meanwhile, so it was not rotated: try again")
	}
	j.result.State = Rotated
	j.result.Version = found.Version
	j.result.Next = dsv.Time{Time: found.ValidFrom.Add(j.Every)}
	return err
}
