package rotate

import (
	"context"
	"errors"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/cli/rotate/target"
)

// InitOptions of Init. The zero value keeps every password that the cluster has.
type InitOptions struct {
	Reset   bool // Replace all passwords.
	Abandon bool // Give up a rotation that is not finished.
}

// Init gives each secret a record, and tests the passwords in it. If a database refuses some, the Result has the
// statements that make them work. It can be repeated, and ends no password itself.
func Init(ctx context.Context, c *client.Client, entries []Entry, o InitOptions) (Report, error) {
	p := &pass{client: c}
	return p.each(ctx, entries, func(j *job, ctx context.Context) error {
		if j.Target == nil {
			j.pass = &pass{client: c, Options: Options{DryRun: true}}
			return j.rotateRandom(ctx)
		}
		if err := j.refuseTTL(ctx); err != nil {
			return err
		}
		return j.untilSettled(ctx, func(s *state) error { return j.setUp(ctx, s, o) })
	})
}

func (j *job) setUp(ctx context.Context, s *state, o InitOptions) error {
	if keepsRecord := !o.Reset && (s.isFinished() || s.isPending() && !o.Abandon); !keepsRecord {
		r, err := j.firstRecord(ctx, s, o.Reset)
		if err == nil {
			err = j.store(ctx, s, r)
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
	refused, err := j.refusedOf(ctx, valid)
	if err == nil && s.isPending() && !s.record.Setup && slices.Equal(refused, []target.Credential{s.record.To}) {
		// The rotation may only be interrupted, and then needs no administrator.
		if err = j.finish(ctx, s); !errors.Is(err, target.ErrRefused) {
			return err
		}
		err = nil
	}
	switch {
	case err != nil:
		return err
	case !isDatabase && slices.Contains(refused, s.published):
		return failAs(NeedsSetup, "the command test refuses the published password: replace it with dsvctl rotate init --reset")
	case isDatabase && len(refused) > 0:
		j.result.State = NeedsSetup
		j.result.Statements = db.Statements(valid, refused)
		j.result.Servers = db.Endpoints()
		return nil
	case s.isPending():
		return j.finish(ctx, s)
	case isDatabase:
		if err := j.inspect(ctx, db, valid); err != nil {
			return err
		}
	}
	published, err := j.publishedAt(ctx, s)
	if err != nil {
		return err
	}
	j.result.Next = dsv.Time{Time: published.Add(j.Every)}
	j.keepDueDate(ctx, s.secret, published)
	return nil
}

func (j *job) refusedOf(ctx context.Context, all []target.Credential) (refused []target.Credential, _ error) {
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

// firstRecord returns a record that keeps the published password, if it is of one of the users, and the one before,
// if that works. It draws the others.
func (j *job) firstRecord(ctx context.Context, s *state, reset bool) (record, error) {
	r := record{Setup: true, Base: s.secret.Version}
	r.To = target.Credential{Username: j.userAfter(s.published.Username), Password: j.newPassword()}
	switch err := j.test(ctx, r.To); {
	case err == nil:
		return r, errors.New("the target accepts a wrong password, so no test could tell whether a new one works: have it check passwords")
	case !errors.Is(err, target.ErrRefused):
		return r, err
	}
	if !reset && j.isOurs(s.published) {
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

// findPrevious looks for a second password that works, in the old record and in the version before.
func (j *job) findPrevious(ctx context.Context, s *state, r *record) error {
	var before state
	if r.Base > 0 {
		found, err := j.client.Get(ctx, j.Secret, &dsv.ReadOptions{Version: r.Base})
		if err != nil && !isAbsent(err) {
			return err
		}
		_ = before.parse(found, len(j.Target.Users()) > 0) // A value of another form is no candidate.
		found.Value.Wipe()
		j.passwords = append(j.passwords, before.published.Password)
	}
	old := target.Credential{Username: s.record.To.Username, Password: s.record.Old}
	tried := []target.Credential{r.To}
	for _, c := range []target.Credential{before.published, old, s.record.To, s.record.From} {
		if c.IsZero() || c.Username != j.userAfter(r.To.Username) || slices.Contains(tried, c) {
			continue
		}
		tried = append(tried, c)
		err := j.test(ctx, c)
		if errors.Is(err, target.ErrRefused) {
			continue
		}
		r.From = c
		if c == before.published {
			r.Since = r.Base
		}
		return err
	}
	return nil
}
