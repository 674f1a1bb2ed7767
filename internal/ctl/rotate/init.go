package rotate

import (
	"context"
	"errors"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/rotate/target"
)

// InitOptions are the options of Init. The zero value keeps every password that the cluster has.
type InitOptions struct {
	Reset   bool // Replace all passwords.
	Abandon bool // Give up a rotation that is not finished.
}

// Init gives each secret a rotation record, and tests the passwords in it.
// If a database refuses some, the Result has the statements that make them work. Init can be repeated.
// It revokes passwords itself only in the reset of a command target.
func Init(ctx context.Context, c *client.Client, entries []Entry, o InitOptions) (Report, error) {
	p := &runner{client: c}
	return p.each(ctx, entries, func(j *job, ctx context.Context) error {
		if j.Target == nil {
			j.runner = &runner{client: c, Options: Options{DryRun: true}}
			return j.rotateRandom(ctx)
		}
		if err := j.refuseTTL(ctx); err != nil {
			return err
		}
		if _, isDatabase := j.Target.(target.Database); o.Reset && !isDatabase {
			return j.resetCommand(ctx)
		}
		return j.retryOnConflict(ctx, func(s *state) error { return j.setUp(ctx, s, o) })
	})
}

// Servers returns the first address of each database, without repeats.
func Servers(entries []Entry) (addresses []string) {
	for _, e := range entries {
		if db, ok := e.Target.(target.Database); ok && !slices.Contains(addresses, db.Endpoints()[0]) {
			addresses = append(addresses, db.Endpoints()[0])
		}
	}
	return addresses
}

// resetCommand replaces the passwords of a command target, for which there are no statements.
// One rotation revokes one password, so two are needed if both passwords still work.
// A refused password is not passed to the command, which may make its change conditional on it.
func (j *job) resetCommand(ctx context.Context) error {
	s, err := j.loadState(ctx)
	if err != nil {
		return err
	}
	r, err := j.firstRecord(ctx, s, true)
	if err != nil {
		return err
	}
	working, err := j.acceptedCredentials(ctx, s.published, s.record.To, s.record.From, s.record.revoked())
	if err != nil {
		return err
	}
	for _, c := range working {
		switch {
		case r.From.IsZero() && c.Username == j.userAfter(r.To.Username):
			r.From = c
		case c.Username == r.To.Username:
			r.Old = c.Password
		}
	}
	if err := j.storeRecord(ctx, s, r); err != nil {
		return err
	}
	if err := j.rotate(ctx); err != nil {
		return err
	}
	if !r.From.IsZero() {
		j.runner = &runner{client: j.client, Options: Options{Now: true}}
		if err := j.rotate(ctx); err != nil {
			return err
		}
	}
	if working, err = j.acceptedCredentials(ctx, working...); len(working) > 0 {
		return errors.New("it has a new password, but the test command still accepts an earlier one: disable that one at the target")
	}
	return err
}

// acceptedCredentials returns the credentials that belong to the target's users and that the target
// accepts, without duplicates.
func (j *job) acceptedCredentials(ctx context.Context, all ...target.Credential) (working []target.Credential, _ error) {
	for i, c := range all {
		if !j.isManaged(c) || slices.Contains(all[:i], c) {
			continue
		}
		switch err := j.test(ctx, c); {
		case err == nil:
			working = append(working, c)
		case !errors.Is(err, target.ErrRefused):
			return nil, err
		}
	}
	return working, nil
}

// checkKeptPassword fails if a setup that keeps the published password would go wrong.
func (j *job) checkKeptPassword(ctx context.Context, s *state) error {
	if isDeleted := s.secret.Version > 0 && !s.secret.isLive; isDeleted && !s.record.To.IsZero() && !s.isPending() {
		return errDeleted // New passwords would revoke those that running programs use.
	}
	if err := j.followEdits(ctx, s); err != nil || !j.isManaged(s.published) {
		return err
	}
	return s.refuseCopies()
}

func (j *job) setUp(ctx context.Context, s *state, o InitOptions) error {
	if !o.Reset {
		if err := j.checkKeptPassword(ctx, s); err != nil {
			return err
		}
	}
	if err := j.checkSaving(ctx, s); err != nil {
		return err
	}
	if keepsRecord := !o.Reset && (s.isFinished() || s.isPending() && !o.Abandon); !keepsRecord {
		r, err := j.firstRecord(ctx, s, o.Reset)
		if err == nil {
			err = j.storeRecord(ctx, s, r)
		}
		if err != nil {
			return err
		}
	}
	db, isDatabase := j.Target.(target.Database)
	if !isDatabase && s.isPending() {
		return j.finish(ctx, s)
	}
	valid := s.record.valid()
	refused, err := j.refusedCredentials(ctx, valid)
	if err == nil && s.isPending() && !s.record.Setup && slices.Equal(refused, []target.Credential{s.record.To}) {
		// The rotation may merely have been interrupted, and then needs no administrator.
		if err = j.finish(ctx, s); !errors.Is(err, target.ErrRefused) {
			return err
		}
		err = nil
	}
	switch {
	case err != nil:
		return err
	case !isDatabase && slices.Contains(refused, s.published):
		return failAs(NeedsSetup, "the test command refuses the published password: replace it with dsvctl rotate init --reset")
	case isDatabase && len(refused) > 0:
		j.result.State = NeedsSetup
		j.result.Statements = db.Statements(target.Setup{
			Valid: valid, Refused: refused, KeepOthers: s.record.Setup && !s.record.Reset, First: !j.isManaged(s.published),
		})
		if db, ok := db.(target.Hashing); ok && db.SendsPassword() {
			j.warn("the statements contain passwords: send them over TLS, and keep no copy")
		}
		j.result.Servers = db.Endpoints()
		return nil
	case s.isPending():
		return j.finish(ctx, s)
	case isDatabase:
		if err := j.inspect(ctx, s, true); err != nil {
			return err
		}
	}
	published, err := j.publishedAt(ctx, s)
	if err != nil {
		return err
	}
	j.result.Next = dsv.Time{Time: published.Add(j.Every)}
	j.updateDueDate(ctx, s.secret, published)
	return nil
}

func (j *job) refusedCredentials(ctx context.Context, all []target.Credential) (refused []target.Credential, _ error) {
	for _, c := range all {
		switch err := j.test(ctx, c); {
		case errors.Is(err, target.ErrRefused):
			refused = append(refused, c)
		case err != nil:
			return nil, err
		}
	}
	return refused, nil
}

// firstRecord returns the rotation record for a setup. It keeps the published password if that belongs to one of the
// target's users, and the previous password if that still works. It generates the others.
func (j *job) firstRecord(ctx context.Context, s *state, reset bool) (rotationRecord, error) {
	r := rotationRecord{Setup: true, Reset: reset, Base: s.secret.Version, Strict: !s.record.isLegacy()}
	r.To = target.Credential{Username: j.userAfter(s.published.Username), Password: j.newPassword()}
	switch err := j.test(ctx, r.To); {
	case err == nil:
		return r, errors.New("the target accepts a wrong password, so no test could tell whether a new one works: have it check passwords")
	case !errors.Is(err, target.ErrRefused):
		return r, err
	}
	if !reset && j.isManaged(s.published) {
		r.To = s.published
		r.Base--
		if err := j.findPrevious(ctx, s, &r); err != nil {
			return r, err
		}
	}
	_, isDatabase := j.Target.(target.Database)
	if isDatabase && len(j.Target.Users()) == 2 && r.From.IsZero() { // The idle user logs in to change its password.
		r.From = target.Credential{Username: j.userAfter(r.To.Username), Password: j.newPassword()}
	}
	return r, nil
}

// findPrevious searches for a second working password, in the old rotation record and in the previous version.
func (j *job) findPrevious(ctx context.Context, s *state, r *rotationRecord) error {
	before, err := j.credentialOf(ctx, r.Base)
	if err != nil {
		return err
	}
	tried := []target.Credential{r.To}
	for _, c := range []target.Credential{before, s.record.revoked(), s.record.To, s.record.From} {
		if c.IsZero() || c.Username != j.userAfter(r.To.Username) || slices.Contains(tried, c) {
			continue
		}
		tried = append(tried, c)
		err := j.test(ctx, c)
		if errors.Is(err, target.ErrRefused) {
			continue
		}
		r.From = c
		if c == before {
			r.Since = r.Base
		}
		return err
	}
	return nil
}
