package leaks

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/match"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// printScan prints the report, and returns the exit code for it.
func printScan(a *cmdutil.App, namespaces []string, r Report) error {
	err := a.Print(r, func(w io.Writer) {
		if len(r.Findings) > 0 {
			output.Row(w, "PLACE", "SECRET", "VERSION", "LIVE", "FORM")
		}
		for _, f := range r.Findings {
			output.Row(w, place(f), f.Name(), lookup.FormatVersion(f.Version), output.YesNo(f.Live), f.Form)
		}
	})
	if err != nil {
		return err
	}
	searched := output.Pluralize(r.Files, "file")
	if r.Commits > 0 {
		searched += " in " + output.Pluralize(r.Commits, "commit")
	}
	a.Note("searched %s for %s of %s: %d found",
		searched, output.Pluralize(r.Values, "value"), strings.Join(namespaces, ", "), len(r.Findings)+r.Unlisted)
	noteOmissions(a.Note, r)
	incomplete := WarnOfUnread(a.Note, r.Unread)
	if r.UnreadFiles > 0 {
		a.Note("to skip a file that cannot be searched, leave it out with --except-path")
	}
	if len(r.Findings) == 0 {
		return incomplete
	}
	a.Note("Replace each secret that has leaked. If a value is not secret, set this label so that scans skip it. " +
		"Everybody who can list the secret then sees the value:")
	a.Note("  dsvctl secret label %s %s=VALUE", secretOf(r.Findings), match.NotSecretLabel)
	return exit.Error(exit.Conflict)
}

func place(f Finding) string {
	text := f.Place(f.File)
	switch {
	case f.Line == 0:
		text += " (its name)"
	case f.Commit != "" && f.Commit == f.Object:
		text += " (commit message)"
	default:
		text += fmt.Sprintf(":%d:%d", f.Line, f.Column)
	}
	switch {
	case f.Unreachable:
		text += " (on no branch)"
	case f.Object != "" && f.Commit == "":
		text += " (a tag, or in no commit)"
	}
	return text
}

// secretOf names the secret of the findings, or gives a placeholder if they have several.
func secretOf(findings []Finding) string {
	first := findings[0]
	if slices.ContainsFunc(findings, func(f Finding) bool { return f.Namespace != first.Namespace || f.Key != first.Key }) {
		return "NS:KEY"
	}
	return first.Namespace + ":" + first.Key
}

// noteOmissions says what the scan has skipped on purpose.
func noteOmissions(note output.NoteFunc, r Report) {
	if r.Unlisted > 0 {
		note("the list leaves out %s of the same values", output.Pluralize(r.Unlisted, "further place"))
	}
	if len(r.ShortNames) > 0 {
		note("too short to search, with fewer than %d bytes: %s", match.MinLength, someOf(r.ShortNames))
	}
	if len(r.Ordinary) > 0 {
		note("skipped as ordinary settings or samples: %s", someOf(r.Ordinary))
	}
	if r.NotSecret > 0 {
		note("skipped %s with the label %s", output.Pluralize(r.NotSecret, "value"), match.NotSecretLabel)
	}
	match.WarnOfMisses(note, r.Mislabeled)
	if r.LeftOut > 0 {
		note("left out %s for --except-path", output.Pluralize(r.LeftOut, "path"))
	}
	if r.Committed > 0 {
		note("WARNING: the staged files also have secret values in %s from earlier commits: see them with --git", output.Pluralize(r.Committed, "place"))
	}
}

// someOf joins the first names of a list.
func someOf(names []string) string {
	const most = 20
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more, which -o json lists", strings.Join(names[:most], ", "), len(names)-most)
}
