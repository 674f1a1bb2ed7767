package rotate

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv/internal/ctl/rotate/target"
)

// isLegacy reports whether release 0.4 made the setup or the last rotation.
func (r rotationRecord) isLegacy() bool { return !r.To.IsZero() && !r.Strict }

// inspect fails if the next publication would harm programs. The result then has the statements that fix the problem.
func (j *job) inspect(ctx context.Context, s *state, isSetup bool) error {
	db, ok := j.Target.(target.Database)
	if !ok {
		return nil
	}
	in := target.Inspection{
		Next: s.record.To, Current: s.record.From, Until: j.dueDate(j.dueDate(time.Now())),
		Setup: isSetup, First: !j.isManaged(s.published), DryRun: j.changesNothing(),
		Legacy: s.record.isLegacy(), BothUsed: s.record.isLegacy() && (!s.record.Setup || s.record.Reset),
	}
	if s.isFinished() {
		in.Next = s.record.From
		in.Current = s.record.To
	}
	if in.First {
		in.OriginalUser = s.published.Username
	}
	var found target.Findings
	inspectTarget := func(ctx context.Context) (err error) {
		found, err = db.Inspect(ctx, in)
		return err
	}
	err := j.withTimeout(ctx, inspectTarget)
	if errors.Is(err, target.ErrRefused) && !s.isFinished() { // Programs that are locked out need the next user urgently, so go on.
		in.Current = target.Credential{}
		err = j.withTimeout(ctx, inspectTarget)
	}
	if err != nil {
		return err
	}
	return j.report(db, found)
}

// report turns findings into warnings, and those that block into one error.
func (j *job) report(db target.Database, found target.Findings) error {
	var causes, fix []string
	for _, f := range found {
		if !f.Blocks {
			j.warn("%s", advice(f.Cause, ". To change that, run: ", f.Fix))
			continue
		}
		causes = append(causes, f.Cause)
		for _, statement := range f.Fix {
			if !slices.Contains(fix, statement) {
				fix = append(fix, statement)
			}
		}
	}
	if causes == nil {
		return nil
	}
	if fix != nil {
		j.result.Statements = strings.Join(fix, "\n") + "\n"
		j.result.Servers = db.Endpoints()
	}
	return failAs(NeedsSetup, "nothing is published: %s", advice(strings.Join(causes, "; "), ". Have an administrator run: ", fix))
}

func advice(cause, lead string, fix []string) string {
	if len(fix) == 0 {
		return cause
	}
	return cause + lead + strings.Join(fix, " ")
}

// checkSaving fails if a server that keeps its users in memory cannot save them.
// The check needs no password from the rotation record.
func (j *job) checkSaving(ctx context.Context, s *state) error {
	if _, ok := j.Target.(target.Volatile); !ok {
		return nil
	}
	return j.inspect(ctx, s, false)
}

// restore gives the published passwords back to servers that have lost them. Its failure is only a warning, since the
// test or the change that follows fails if a password is still missing.
func (j *job) restore(ctx context.Context, s *state) {
	db, ok := j.Target.(target.Volatile)
	if !ok || j.changesNothing() {
		return
	}
	r := target.Restoration{Published: s.published, Legacy: s.record.isLegacy()}
	if s.isFinished() {
		r.Previous = s.record.From
	}
	r.Valid = func(ctx context.Context) ([]target.Credential, error) {
		stored, _, err := j.readRecord(ctx)
		return stored.valid(), err
	}
	ctx, cancel := context.WithTimeout(ctx, j.Timeout)
	defer cancel()
	for _, warning := range db.Restore(ctx, r) {
		j.warn("%s", warning)
	}
}
