package auditcmd

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit/inquiry"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/leaks"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
)

type exposedOptions struct {
	auditFlags
	current, compare, yes bool
	except                []string
}

func auditExposed(a *cmdutil.App) *cobra.Command {
	var o exposedOptions
	cmd := a.Remote(&cobra.Command{
		Use: "exposed CALLER", Short: "Show what a token or login has read or written, and so what to replace", Args: cmdutil.Args(1, 1),
		Long: `Show each version that a token or login has read or written, and whether it is
still current. That includes what it has generated, copied, moved or rolled
back, since those values pass through its machine. CALLER is an id or a name.
To look for a leaked value, use dsvctl scan.

A newer version or another secret may have the same value. --compare lists every
secret and field that still has one, in any namespace. It reads the exposed
values and all current ones, which needs the list, read and history rights.
` + leaks.AuditedReadsHelp + "\n\n" + auditExitCodes + `
It is also 6 if CALLER is not known, if the token may audit only a part of what
you ask for, or if --compare could not read something.`,
		Example: "  dsvctl audit exposed ci --compare\n  dsvctl audit exposed token:3f9c1a7be02d4c55 --since 2026-12-01",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		o.caller = list[0]
		if err := o.check(); err != nil {
			return err
		}
		f, err := auditFilter(a, o.auditFlags, "")
		if err != nil {
			return err
		}
		others := inquiry.OtherCapitals(f.Caller, inquiry.CallerNames(cmd.Context(), c))
		if err := o.checkCaller(cmd.Context(), a, c, f.Caller, others); err != nil {
			return err
		}
		found, err := findExposedAs(cmd.Context(), a, c, f, others)
		if err == nil && len(found.Reads) == 0 {
			err = checkHasSecrets(cmd.Context(), c, f)
		}
		if err != nil {
			return err
		}
		me, err := lookup.Rights(cmd.Context(), c)
		if err != nil {
			return err
		}
		if len(found.Reads) == 0 && found.ReadsComplete {
			a.Note("no read or write by this caller is recorded")
		}
		if o.compare {
			err = o.printRemaining(cmd.Context(), a, found, comparisonGaps(me, f))
		} else {
			err = o.printReads(a, found)
		}
		noteCallers(cmd.Context(), a, c, f.Caller, found.Reads)
		incomplete := reportCoverage(a, found.AuditCoverage, f.Since)
		if incomplete != nil {
			a.Note("only the node that served a write records it, so values that the caller wrote may be missing")
		}
		partial := reportPartialRights(a, me, f)
		return cmp.Or(err, incomplete, partial)
	})
	o.registerTimes(cmd)
	cmd.Flags().BoolVar(&o.current, "current", false, "only versions that are still current, or may be")
	cmd.Flags().BoolVar(&o.compare, "compare", false, "list the secrets and fields that still have an exposed value")
	cmd.Flags().StringSliceVar(&o.except, "except", nil, leaks.ExceptValuesUsage)
	cmd.Flags().BoolVar(&o.yes, "yes", false, "accept a caller that is not known, such as a person who has never logged in")
	return a.Scanning(cmd)
}

// checkCaller lets --yes stand for a caller who has done nothing, unless the name is known in other capitals.
func (o exposedOptions) checkCaller(ctx context.Context, a *cmdutil.App, c *client.Client, caller string, otherCapitals []string) error {
	if o.yes && len(otherCapitals) == 0 {
		return nil
	}
	err := checkCaller(ctx, a, c, caller)
	if err == exit.Error(exit.Degraded) && !o.yes {
		a.Note("if the name is right and that caller has never been here, give --yes")
	}
	return err
}

func (o exposedOptions) check() error {
	switch {
	case o.caller == "":
		return cmdutil.Usage("CALLER is empty: give the id or the name of a token or login")
	case o.except != nil && !o.compare:
		return cmdutil.Usage("--except needs --compare")
	}
	return leaks.Except(o.except).Check()
}

func (o exposedOptions) printReads(a *cmdutil.App, found dsv.AuditReads) error {
	current := lists.Count(found.Reads, inquiry.MayBeCurrent)
	past := len(found.Reads) - current
	if o.current {
		found.Reads = slices.DeleteFunc(found.Reads, func(r dsv.AuditUse) bool { return !inquiry.MayBeCurrent(r) })
	}
	err := a.Print(found, func(w io.Writer) { exposedTable(w, found.Reads) })
	if current > 0 {
		a.Note("if this caller has leaked and still has access, revoke that access before you replace the values")
	}
	if past > 0 {
		a.Note("past or destroyed versions were read or written too (%d), and their values may still be in use", past)
	}
	if current+past > 0 {
		a.Note("a newer version or another secret can have the same value: add --compare to find those")
	}
	return err
}

func exposedTable(w io.Writer, reads []dsv.AuditUse) {
	output.Row(w, "SECRET", "VERSION", "STATE", "REPLACE", "READS", "LAST", "CALLER", "NOTE")
	for _, r := range reads {
		replace := "maybe"
		if inquiry.MayBeCurrent(r) {
			replace = "yes"
		}
		output.Row(w, secretText(r.Namespace, r.Key, r.Summed), lookup.FormatVersion(r.Version), cmp.Or(r.State, "unknown"),
			replace, strconv.FormatUint(r.Count, 10), output.FormatTime(r.Last), cmp.Or(r.Caller, "-"), exposureNote(r))
	}
}

// exposureNote is useNote for a version that the caller may also have written.
func exposureNote(r dsv.AuditUse) string {
	if r.Written.IsZero() {
		return useNote(r)
	}
	r.Count++ // So useNote says nothing of comparisons: the writer knows the value anyway.
	return strings.TrimSuffix("written by it; "+useNote(r), "; ")
}

// comparisonGaps returns why the versions that were found may not be all that the leaked caller knows.
func comparisonGaps(me *auth.Caller, f dsv.AuditFilter) []leaks.Unread {
	if hasPartialRights(me, f) {
		return []leaks.Unread{{Name: "all of the audit log", Reason: "this token may audit only a part"}}
	}
	return []leaks.Unread{}
}

func (o exposedOptions) printRemaining(ctx context.Context, a *cmdutil.App, found dsv.AuditReads, gaps []leaks.Unread) error {
	c, err := a.WithEndToEndToken().Client() // In end-to-end mode, no value may pass a gateway.
	if err != nil {
		return err
	}
	reader := leaks.Reader{Client: c, Except: o.except, Unread: gaps}
	remaining, err := reader.Compare(ctx, found.Reads)
	if err != nil {
		return err
	}
	answer := struct {
		Remaining []leaks.Remaining `json:"remaining"`
		Unread    []leaks.Unread    `json:"unread"`
		dsv.AuditCoverage
	}{remaining, reader.Unread, found.AuditCoverage}
	err = a.Print(answer, func(w io.Writer) {
		output.Row(w, "SECRET", "VERSION", "LIVE", "HAS THE VALUE OF")
		for _, r := range remaining {
			live := "after an undelete"
			if r.Live {
				live = "yes"
			}
			output.Row(w, r.Name(), lookup.FormatVersion(r.Version), live, r.Exposed.NameWithVersion())
		}
	})
	incomplete := leaks.WarnOfUnread(a.Note, reader.Unread)
	if len(found.Reads) > 0 {
		a.Note("an exposed value works until you also revoke it in the system that accepts it")
	}
	return cmp.Or(err, incomplete)
}
