package rotate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cenkalti/backoff/v7"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/rotate/target"
)

const (
	// maxAttempts bounds how often a job starts over because other workers have written meanwhile.
	maxAttempts = 6
	// minBackoff is the delay between the first two tests of a new password.
	// The delay then doubles, since failed logins can lock a user.
	minBackoff = 250 * time.Millisecond
)

var (
	errNoRecord   = failAs(NeedsSetup, "it has no rotation record for these users: run dsvctl rotate init")
	errDeleted    = failAs(Stuck, "it is deleted or has expired: undelete it, or take it out of the file")
	errSuperseded = errors.New("another dsvctl rotate has begun a later rotation")
)

func (j *job) rotate(ctx context.Context) error {
	if j.Target == nil {
		return j.rotateRandom(ctx)
	}
	var first *state
	var toRevoke versionRange
	err := j.retryOnConflict(ctx, func(s *state) error {
		if first == nil {
			first = new(*s)
		}
		if err := j.followEdits(ctx, s); err != nil {
			return err
		}
		switch {
		case s.isPending():
			return j.resume(ctx, s)
		case s.isFinished() && s.published != first.published: // Another worker has rotated it, and once is enough.
			j.result.State = Rotated
			j.result.Next = dsv.Time{Time: s.secret.ValidFrom.Add(j.Every)}
			return nil
		case s.isFinished():
			toRevoke = s.record.versionsToRevoke()
			return j.beginIfDue(ctx, s)
		case s.record.To.IsZero():
			return errNoRecord
		case !s.secret.isLive:
			return errDeleted
		}
		return j.explainChange(ctx, s)
	})
	if err == nil && j.Now {
		j.reportReaders(ctx, toRevoke)
	}
	return err
}

// retryOnConflict runs step, and repeats it with fresh state if it fails while others are writing.
// Their writes can explain a failed condition, a revoked password, or a rotation record that does not match its secret.
// A write of our own with an unknown outcome is detected in the same way.
func (j *job) retryOnConflict(ctx context.Context, step func(*state) error) error {
	s, err := j.loadState(ctx)
	for attempts := 1; err == nil; attempts++ {
		if err = step(s); err == nil || attempts == maxAttempts {
			break
		}
		reloaded, loadErr := j.loadState(ctx)
		if loadErr != nil || reloaded.sameAs(s) && dsv.CodeOf(err) != dsv.CodeVersionMismatch { // A new label or date creates no version.
			break
		}
		s = reloaded
		err = nil
		j.result.Warnings = nil
		j.result.Statements = ""
		j.result.Servers = nil
	}
	return err
}

// beginIfDue tests what a finished rotation has published, and then makes the next one if it is time.
func (j *job) beginIfDue(ctx context.Context, s *state) error {
	published, err := j.publishedAt(ctx, s)
	if err != nil {
		return err
	}
	if err := j.checkFinished(ctx, s); err != nil {
		j.updateDueDate(ctx, s.secret, published) // The alert must fire if this lasts.
		return err
	}
	begin, err := j.mayBegin(ctx, s.secret, published, s.record.versionsToRevoke())
	if err != nil || j.Check || !begin && !j.DryRun {
		return err
	}
	// A finding at this point leaves both passwords working. If the idle user is refused, the change will say so.
	switch err := j.inspect(ctx, s, false); {
	case !begin:
		return explainRefusal(err)
	case err != nil && !errors.Is(err, target.ErrRefused):
		j.updateDueDate(ctx, s.secret, published)
		return err
	}
	next := rotationRecord{
		Base:  s.secret.Version,
		From:  s.published,
		To:    target.Credential{Username: j.userAfter(s.published.Username), Password: j.newPassword()},
		Old:   s.record.From.Password,
		Since: s.record.Base + 1,

		Strict: s.record.Strict,
	}
	if err := j.storeRecord(ctx, s, next); err != nil {
		return err
	}
	return j.finish(ctx, s)
}

// publishedAt returns the time since which the secret has had its password.
// Neither an edit of its other fields nor an undelete restarts the period.
func (j *job) publishedAt(ctx context.Context, s *state) (time.Time, error) {
	if s.secret.Version <= s.record.Base {
		return s.secret.ValidFrom.Time, nil
	}
	return j.writtenAt(ctx, s.record.Base+1)
}

// checkFinished checks for anything that would make the next rotation fail, or break programs.
func (j *job) checkFinished(ctx context.Context, s *state) error {
	switch err := s.refuseCopies(); {
	case err != nil && j.Now: // After a leak, the rotation matters more.
		j.warn("%v", err)
	case err != nil, j.Check:
		return err
	}
	j.restore(ctx, s)
	if s.record.Setup { // The administrator may not have created the idle user yet.
		return j.testAll(ctx, s.record.valid()...)
	}
	return j.testAll(ctx, s.record.To)
}

// testAll tests credentials that ought to work.
func (j *job) testAll(ctx context.Context, all ...target.Credential) error {
	for _, c := range all {
		if err := j.test(ctx, c); err != nil {
			return explainRefusal(err)
		}
	}
	return nil
}

// needsAdmin reports whether an error is a refusal that will not go away by itself.
func needsAdmin(err error) bool {
	return errors.Is(err, target.ErrRefused) && !errors.Is(err, target.ErrLagging)
}

func explainRefusal(err error) error {
	if needsAdmin(err) {
		return failAs(NeedsSetup, "%w. Run dsvctl rotate init, and the statements that it prints", err)
	}
	return err
}

func (j *job) test(ctx context.Context, c target.Credential) error {
	return j.withTimeout(ctx, func(ctx context.Context) error { return j.Target.Test(ctx, c) })
}

// withTimeout runs a step at the target with the entry's timeout.
func (j *job) withTimeout(ctx context.Context, step func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, j.Timeout)
	defer cancel()
	err := step(limited)
	if err != nil && ctx.Err() == nil && limited.Err() != nil {
		return fmt.Errorf("after the timeout of %v: %w", j.Timeout, err)
	}
	return err
}

// resume goes on with a rotation that a worker has begun.
func (j *job) resume(ctx context.Context, s *state) error {
	j.result.State = Unfinished
	switch {
	case j.Check && time.Since(s.stored.ValidFrom.Time) > j.Grace:
		return failAs(Stuck, "a rotation began at %s and is not finished: see what dsvctl rotate prints", output.FormatTime(s.stored.ValidFrom))
	case j.changesNothing():
		return nil
	}
	if err := j.refuseTTL(ctx); err != nil {
		return err
	}
	if !s.record.Setup {
		j.restore(ctx, s)
		if err := j.checkSaving(ctx, s); err != nil {
			return err
		}
	}
	return j.finish(ctx, s)
}

// finish makes the stored password work at every address, and then publishes it.
func (j *job) finish(ctx context.Context, s *state) error {
	var err error
	if _, ok := j.Target.(target.Database); ok && s.record.Setup {
		err = j.verifySetup(ctx, s.record.valid())
	} else {
		err = j.apply(ctx, s.record)
	}
	if err != nil {
		return err
	}
	if err := j.inspect(ctx, s, s.record.Setup); err != nil {
		return err
	}
	value, isJSON := s.next()
	return j.publish(ctx, s.secret, value, isJSON)
}

// verifySetup tests the passwords that an administrator was to set.
func (j *job) verifySetup(ctx context.Context, valid []target.Credential) error {
	err := j.testAll(ctx, valid...)
	if db, ok := j.Target.(target.Hashing); ok && !db.SendsPassword() && needsAdmin(err) {
		return fmt.Errorf("%w. If the server refuses their hashes, set send_password: true first", err)
	}
	return err
}

// apply sets the password of a rotation record, and waits until it works.
func (j *job) apply(ctx context.Context, r rotationRecord) error {
	change := target.Change{Secret: j.Secret.String(), Base: r.Base, From: r.From, To: r.To, Old: r.Old, Legacy: r.isLegacy()}
	change.Wanted = func(ctx context.Context) error {
		// Compare the values, since version numbers are reused after a restore.
		stored, _, err := j.readRecord(ctx)
		if err == nil && stored != r {
			return errSuperseded
		}
		return err
	}
	err := j.withTimeout(ctx, func(ctx context.Context) error { return j.Target.Set(ctx, change) })
	_, isSQL := j.Target.(target.Hashing)
	switch {
	case errors.Is(err, target.ErrRefused): // Another worker has set it, or the target has lost both passwords.
		if err = j.testAll(ctx, r.To); !errors.Is(err, target.ErrLagging) {
			return err
		}
		err = nil
	case err != nil && isSQL && !errors.Is(err, errSuperseded): // A proxy may report a refusal with another error.
		if j.test(ctx, r.To) == nil {
			return nil
		}
	}
	if err != nil {
		return fmt.Errorf("the new password is not set: %w", err)
	}
	if err := j.withTimeout(ctx, func(ctx context.Context) error { return j.waitUntilAccepted(ctx, change) }); err != nil {
		return fmt.Errorf("the new password does not work yet: %w", err)
	}
	return nil
}

// waitUntilAccepted tests the new password until the change has reached every replica and proxy.
func (j *job) waitUntilAccepted(ctx context.Context, c target.Change) error {
	delays := backoff.ExponentialBackOff{InitialInterval: minBackoff, Multiplier: 2}
	for {
		err := j.Target.Test(ctx, c.To)
		if err == nil || !sleep.For(ctx, delays.NextBackOff()) || errors.Is(c.Wanted(ctx), errSuperseded) {
			return err
		}
	}
}
