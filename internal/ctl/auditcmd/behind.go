package auditcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/audit/readers"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// The pause between two queries of --wait grows from the first to the second, since each makes all nodes search.
const (
	shortestPause = time.Second
	longestPause  = 10 * time.Second
)

// withoutLimit is the value of a --wait without a time.
const withoutLimit = "forever"

// behindOptions are the flags of dsvctl audit readers --behind.
type behindOptions struct {
	enabled bool
	except  []string
	wait    string

	layersErr        error // why the readers of lower layers are unknown
	hasPartialRights bool
}

func (o *behindOptions) register(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&o.enabled, "behind", false, "list only callers whose last read was of a version that is no longer current")
	cmd.Flags().StringSliceVar(&o.except, "except", nil, "with --behind, leave out these callers, replicas or NS:KEY; * matches any text")
	cmd.Flags().StringVar(&o.wait, "wait", "", "with --behind, wait until nobody is behind, but at most for this `time`")
	cmd.Flags().Lookup("wait").NoOptDefVal = withoutLimit
}

// takeTime removes the time of --wait 5m from the arguments. The flag's value is optional, so the parser leaves it there.
func (o *behindOptions) takeTime(list []string) []string {
	i := slices.IndexFunc(list, func(arg string) bool {
		_, err := parse.Duration(arg)
		return err == nil
	})
	if o.wait != withoutLimit || len(list) < 2 || i < 0 {
		return list
	}
	o.wait = list[i]
	return slices.Concat(list[:i], list[i+1:])
}

// check refuses flags that are malformed or do not go together, and puts those of --except into the form of records.
func (o *behindOptions) check(cmd *cobra.Command) (err error) {
	if !o.enabled {
		return cmdutil.RefuseFlags(cmd, "goes with --behind", "except", "wait")
	}
	for i, pattern := range o.except {
		if o.except[i], err = auditCaller(pattern); err != nil {
			return err
		}
	}
	if !lookup.ExceptReaders(o.except).IsValid() {
		return cmdutil.Usage("--except has an empty or malformed pattern")
	}
	return cmdutil.RefuseFlags(cmd, "would hide the last reads, so it cannot be combined with --behind", "until")
}

// deadline returns until when to wait. It is zero for a wait without a limit.
func (o *behindOptions) deadline(cmd *cobra.Command) (time.Time, error) {
	switch {
	case !cmd.Flags().Changed("wait"):
		return time.Now(), nil
	case o.wait == withoutLimit:
		return time.Time{}, nil
	}
	limit, err := parse.Duration(o.wait)
	if err != nil || limit <= 0 {
		return time.Time{}, cmdutil.Usage("--wait takes a positive time, like 10m, or none")
	}
	return time.Now().Add(limit), nil
}

// run gives the verdict on the secrets of a filter.
func (o *behindOptions) run(cmd *cobra.Command, a *cmdutil.App, c *client.Client, f dsv.AuditFilter) error {
	deadline, err := o.deadline(cmd)
	if err != nil {
		return err
	}
	if f.Since.After(time.Now()) {
		return cmdutil.Usage("--since is in the future, so it would leave out every reader")
	}
	if f.Key != "" {
		if _, err := layersOf(cmd.Context(), a, c, f); err != nil { // It names the layer in use.
			return err
		}
	}
	answer, err := o.await(cmd.Context(), a, c, f, deadline)
	if err != nil {
		return err
	}
	err = a.Print(answer, func(w io.Writer) { lastReadsTable(w, answer.Behind) })
	if o.layersErr != nil {
		a.Note("WARNING: to find those who still have a value from a lower layer, %v", o.layersErr)
	}
	verdict := o.reportVerdict(a, answer, f)
	return cmp.Or(err, verdict)
}

// await asks until nobody is behind, waiting cannot help, or the deadline has passed.
func (o *behindOptions) await(
	ctx context.Context, a *cmdutil.App, c *client.Client, f dsv.AuditFilter, deadline time.Time,
) (dsv.AuditReaders, error) {
	var reported string
	for pause := shortestPause; ; pause = min(pause+pause/4, longestPause) {
		answer, err := o.ask(ctx, a, c, f)
		awaited := awaitedIn(answer, err)
		left := longestPause
		if !deadline.IsZero() {
			left = time.Until(deadline)
		}
		if awaited == "" || left <= 0 {
			return answer, err
		}
		if awaited != reported {
			a.Note("waiting for %s", awaited)
			reported = awaited
		}
		if !sleep.For(ctx, min(pause, left)) {
			return answer, ctx.Err()
		}
	}
}

// awaitedIn says what has to change for a better result, or returns "" if waiting would not help.
func awaitedIn(answer dsv.AuditReaders, err error) string {
	switch {
	case dsv.KindOf(err) == dsv.KindUnavailable:
		return "the cluster: " + err.Error()
	case err != nil:
		return ""
	case answer.Verdict == dsv.AuditSomebodyBehind:
		return lookup.ReaderNames(answer.Behind)
	case answer.Verdict == dsv.AuditUndecided && len(answer.Silent) > 0:
		return "an answer from " + nodesText(answer.Silent)
	}
	return ""
}

// ask returns the readers without those of --except.
func (o *behindOptions) ask(ctx context.Context, a *cmdutil.App, c *client.Client, f dsv.AuditFilter) (dsv.AuditReaders, error) {
	answer, err := c.AuditReaders(ctx, f)
	if err != nil {
		return answer, err
	}
	layers := layerSearch{a, c, f, &answer}
	known, err := layers.knownLayers(ctx)
	if err != nil {
		return answer, err
	}
	isUnknown := func() bool { return answer.NoSecret && len(answer.Behind) == 0 }
	if isUnknown() && len(known) == 0 {
		return answer, noSecretError(f)
	}
	addDoubts(&answer)
	o.leaveOut(&answer, f.Since)
	switch {
	case len(known) > 0:
		if err = layers.addKnown(ctx, known); err == nil && isUnknown() {
			return answer, noSecretError(f)
		}
	case len(answer.Behind) == 0: // This search is long, and otherwise cannot change the verdict.
		err = layers.addInferred(ctx)
	}
	switch {
	case dsv.KindOf(err) == dsv.KindDenied:
		o.layersErr = fmt.Errorf("the token needs audit there, and list and history here: %w", err)
	case errors.Is(err, errTooManyToInfer):
		o.layersErr = err
	case err != nil:
		return answer, err
	}
	o.hasPartialRights = answer.Partial
	answer.Partial = answer.Partial || err != nil
	o.leaveOut(&answer, f.Since)
	return readers.Judge(answer), nil
}

// addDoubts makes those readers uncertain whom a node of release 0.6 lets pass. Later nodes have done that already.
func addDoubts(answer *dsv.AuditReaders) {
	if !slices.ContainsFunc(answer.Uncertain, func(r dsv.AuditReader) bool { return r.Shared }) {
		shared := lists.FilterMap(answer.Current, func(r dsv.AuditReader) (dsv.AuditReader, bool) { return r, r.Shared })
		answer.Uncertain = append(answer.Uncertain, shared...)
	}
	isReplaced := readers.Replaced(answer.Current)
	answer.Uncertain = append(answer.Uncertain, slices.DeleteFunc(slices.Clone(answer.Ended), isReplaced)...)
	answer.Ended = slices.DeleteFunc(answer.Ended, func(r dsv.AuditReader) bool { return !isReplaced(r) })
}

// leaveOut removes the readers of --except, and those who have not read since a time.
func (o *behindOptions) leaveOut(answer *dsv.AuditReaders, since time.Time) {
	for _, list := range readers.Lists(answer) {
		*list = slices.DeleteFunc(*list, func(r dsv.AuditReader) bool {
			return r.Last.Before(since) || lookup.ExceptReaders(o.except).Matches(r) // Nodes round the time down to its minute.
		})
	}
}

func noSecretError(f dsv.AuditFilter) error {
	subject := f.Namespace + ":" + f.Key
	if f.Key == "" {
		subject = "in or below " + cmp.Or(f.Namespace, "/")
	}
	return dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "there has never been a secret "+subject+": check the name")
}

func lastReadsTable(w io.Writer, list []dsv.AuditReader) {
	if len(list) > 0 {
		output.Row(w, "SECRET", "READ BY", "REPLICA", "VERSION", "LAST READ", "NOTE")
	}
	for _, r := range list {
		output.Row(w, r.Namespace+":"+r.Key, lookup.FormatCaller(r.Caller, r.CallerName), cmp.Or(r.Replica, "-"),
			lookup.FormatVersion(r.Version), output.FormatTime(r.Last), lastReadNote(r))
	}
}

func lastReadNote(r dsv.AuditReader) string {
	var notes []string
	switch r.State {
	case dsv.VersionPast, dsv.VersionCurrent:
	case dsv.AuditMoved:
		notes = append(notes, "moved to "+r.MovedTo)
	default:
		notes = append(notes, cmp.Or(r.State, "not a version of this secret now"))
	}
	if r.Version != 0 && r.Newest > r.Version {
		notes = append(notes, "has also read version "+lookup.FormatVersion(r.Newest))
	}
	if r.TokenEnded {
		notes = append(notes, "its token is revoked or expired")
	}
	return strings.Join(notes, "; ")
}

// reportVerdict says the verdict with what it cannot know, and returns its exit code.
func (o *behindOptions) reportVerdict(a *cmdutil.App, answer dsv.AuditReaders, f dsv.AuditFilter) error {
	o.warnOfMissingReads(a, answer, f)
	if len(answer.Ended) > 0 {
		a.Note("note: replicas whose logins have expired are not counted, since others have taken their place: %s", lookup.ReaderNames(answer.Ended))
	}
	if !f.Since.IsZero() {
		a.Note("note: a program that has not read since %s is left out", output.FormatTime(dsv.Time{Time: f.Since}))
	}
	switch answer.Verdict {
	case dsv.AuditSomebodyBehind:
		a.Note("DSV cannot see that a program has ended, or that a person only viewed or edited the secret: leave those out with --except or --since")
		return exit.Error(exit.Conflict)
	case dsv.AuditUndecided:
		a.Note("nobody is known to be behind, but the audit log cannot rule it out")
		switch {
		case len(answer.Uncertain) > 0:
			a.Note("to get a verdict, restart all programs of those callers. Then leave them out with --except, or give --since the time at which you began")
		case !answer.Partial && len(answer.Silent) == 0:
			a.Note("to get a verdict, restart the programs that are older than the times above, and give --since a time after those")
		}
		return exit.Error(exit.Degraded)
	}
	a.Note("nobody is behind")
	if len(answer.Current) == 0 {
		a.Note("note: no read of the current value counts either, so programs may take theirs from another name or layer")
	}
	a.Note("DSV cannot see a value that is used from a fallback file, a copy or a layer that you may not audit, " +
		"nor whether a program has applied what it read")
	return nil
}

func (o *behindOptions) warnOfMissingReads(a *cmdutil.App, answer dsv.AuditReaders, f dsv.AuditFilter) {
	for _, doubt := range lookup.ReaderDoubts(answer.Uncertain) {
		a.Note("WARNING: %s", doubt)
	}
	if o.hasPartialRights {
		warnOfPartialAnswer(a, f)
	}
	if !answer.Complete {
		_ = reportCoverage(a, answer.AuditCoverage, f.Since) // The verdict decides whether a gap matters.
	}
}
