// Package rotate implements dsvctl rotate, which gives secrets new passwords on a schedule, as a client of the cluster.
//
// A secret has the password that programs use. Its rotation record (in this package, just "record") is a second secret,
// which has the rotation that is under way or was the last. A worker stores the new password in the record, sets it at
// the target, tests it, and then publishes it in the secret. Both writes are conditional, so all workers apply the same
// change and need no lease. docs/design/rotation.md has the argument.
package rotate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/preflight"
)

// maxConcurrentJobs is how many secrets a run works on at a time.
const maxConcurrentJobs = 32

// The states of a Result.
const (
	Current    = "current"    // nothing is due
	Rotated    = "rotated"    // a new password was published during this run
	Waiting    = "waiting"    // for the Readers
	Due        = "due"        // a run would rotate it
	Unfinished = "unfinished" // a rotation is under way
	NeedsSetup = "needs_setup"
	Overdue    = "overdue"
	Stuck      = "stuck"
	Failed     = "failed"
)

// Result says what became of one secret. It has no password, except in Statements under send_password.
type Result struct {
	Secret  string   `json:"secret"`
	State   string   `json:"state"`
	Version uint64   `json:"version,omitempty"`
	Next    dsv.Time `json:"next,omitzero"` // when the next rotation begins; for Waiting, when it is overdue
	// Readers are the callers and replicas whose last read has the password that the rotation revokes.
	Readers    []dsv.AuditUse `json:"readers,omitempty"`
	Statements string         `json:"statements,omitempty"` // that an administrator must run, for NeedsSetup
	Servers    []string       `json:"servers,omitempty"`    // on which to run the Statements
	Warnings   []string       `json:"warnings,omitempty"`
	Notes      []string       `json:"notes,omitempty"` // what the audit log cannot tell about readers, even if all is well
	Error      string         `json:"error,omitempty"`
}

// Report is the outcome of Run or Init.
type Report struct {
	Secrets  []Result `json:"secrets"`
	Warnings []string `json:"warnings,omitempty"` // about all of them
}

// Options are the options of Run. The zero value rotates what is due.
type Options struct {
	Now    bool // Rotate once, whatever the schedule and the readers are.
	DryRun bool // Change nothing.
	Check  bool // Change nothing, contact no target, and fail what is overdue or stuck.

	// Audit queries who has read a secret, which an end-to-end client cannot do. It may be nil.
	Audit *client.Client
}

// Run processes each entry once. If a secret fails, its Result has the cause, and the others continue.
func Run(ctx context.Context, c *client.Client, entries []Entry, o Options) (Report, error) {
	p := &runner{Options: o, client: c}
	return p.each(ctx, entries, (*job).rotate)
}

// runner holds what the jobs of one Run or Init share.
type runner struct {
	Options
	client *client.Client
	view   preflight.Protection
}

func (p *runner) changesNothing() bool { return p.DryRun || p.Check }

func (p *runner) each(ctx context.Context, entries []Entry, do func(*job, context.Context) error) (Report, error) {
	// This call also keeps each secret from waiting in turn for a cluster that is down.
	var err error
	if p.view, err = preflight.FetchProtection(ctx, p.client); err != nil {
		return Report{}, err
	}
	report := Report{Secrets: make([]Result, len(entries))}
	var jobs errgroup.Group
	jobs.SetLimit(maxConcurrentJobs)
	for i := range entries {
		jobs.Go(func() error {
			j := &job{runner: p, Entry: &entries[i], result: &report.Secrets[i]}
			*j.result = Result{Secret: j.Secret.String(), State: Current}
			err := j.checkProtection()
			if err == nil {
				err = do(j, ctx)
			}
			j.ensureAttached(ctx)
			j.setError(err)
			return nil
		})
	}
	_ = jobs.Wait() // Their errors are in the results.
	return report, nil
}

// job is the work of one run on one secret.
type job struct {
	*runner
	*Entry
	result    *Result
	passwords []string // all that the job has seen, to mask them in errors
}

// stateError is a failure that has a state of its own.
type stateError struct {
	state string
	error
}

func (e stateError) Unwrap() error { return e.error }

func failAs(state, format string, args ...any) error {
	return stateError{state, fmt.Errorf(format, args...)}
}

// setError puts an error into the result. It masks all passwords in it, since a server or a command may echo its input.
func (j *job) setError(err error) {
	if err == nil {
		return
	}
	j.result.State = Failed
	if e, ok := errors.AsType[stateError](err); ok {
		j.result.State = e.state
	}
	j.result.Error = err.Error()
	for _, password := range j.passwords {
		if password != "" {
			masks := strings.NewReplacer(password, "[secret]", strings.Trim(string(encode(password)), `"`), "[secret]")
			j.result.Error = masks.Replace(j.result.Error)
		}
	}
}

func (j *job) warn(format string, args ...any) {
	if warning := fmt.Sprintf(format, args...); !slices.Contains(j.result.Warnings, warning) {
		j.result.Warnings = append(j.result.Warnings, warning)
	}
}

// newPassword generates a password, and remembers it for masking.
func (j *job) newPassword() string {
	password := j.PasswordFormat.generate()
	j.passwords = append(j.passwords, password)
	return password
}
