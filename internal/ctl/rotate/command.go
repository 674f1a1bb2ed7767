package rotate

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/terminal"
)

// NewCommand returns the command dsvctl rotate.
func NewCommand(a *cmdutil.App) *cobra.Command {
	var o Options
	cmd := onRotationFile(a, &cobra.Command{
		Use: "rotate FILE [NS:KEY...]", Short: "Rotate the passwords that a file lists, when they are due",
		Long: `Check the secrets of FILE once, or only those that you name, and rotate each one
that is due. Run it from a timer, on any number of machines.

The current password always works, and the previous one works until the next
rotation. That rotation waits for callers that have not yet read a newer version,
and needs the audit right to find them.

The exit code is 6 if a secret has failed or is overdue. docs/guide/rotation.md
has the steps, and docs/reference/rotation.md the keys of the file.`,
		Example: `  dsvctl rotate rotate.yaml
  dsvctl rotate rotate.yaml shop/prod:DB --now
  dsvctl rotate rotate.yaml --check`,
	}, func(cmd *cobra.Command, c *client.Client, entries []Entry) error {
		if o.Check && o.Now {
			return cmdutil.Usage("--check changes nothing, so it cannot be combined with --now")
		}
		for _, e := range entries {
			if !o.Check {
				if err := a.AnnounceChange(cmd.Context(), c, e.Secret.NS); err != nil {
					return err
				}
			}
		}
		var err error
		if o.Audit, err = a.AuditClient(c); err != nil {
			return err
		}
		report, err := Run(cmd.Context(), c, entries, o)
		if err != nil {
			return err
		}
		err = a.Print(report, func(w io.Writer) { rotationTable(w, report) })
		degraded := reportRotation(a, report)
		return cmp.Or(err, cmd.Context().Err(), degraded)
	})
	cmd.Flags().BoolVar(&o.Now, "now", false, "rotate at once, without waiting for callers that still use the old password")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "test the passwords and show what is due, but change nothing")
	cmd.Flags().BoolVar(&o.Check, "check", false, "fail if a secret is overdue or stuck; changes nothing, and does not connect to the targets")
	cmd.AddCommand(rotateInit(a))
	return cmd
}

func rotateInit(a *cmdutil.App) *cobra.Command {
	var o InitOptions
	var q cmdutil.Question
	cmd := onRotationFile(a, &cobra.Command{
		Use: "init FILE [NS:KEY...]", Short: "Check the targets, and print the statements that set them up",
		Long: `Store the first passwords of each secret, and test them at its target. If a
database refuses them, print the statements that an administrator runs there.
The statements contain password hashes, unless the file says send_password. The
next dsvctl rotate publishes the secret.

If a secret already holds the password of one of the users, that password is
kept. Run this again after a restore, or after somebody has changed a password
by hand.`,
		Example: "  dsvctl rotate init rotate.yaml shop/prod:DB | psql -U postgres",
	}, func(cmd *cobra.Command, c *client.Client, entries []Entry) error {
		// One server would get the passwords of the others, and lose its own where the users have the same names.
		if servers := Servers(entries); len(servers) > 1 && a.Settings.Output == "table" && !terminal.Is(a.Stdout) {
			return cmdutil.Usage("the statements for " + strings.Join(servers, " and ") + " would be mixed in one pipe or file: " +
				"name the secrets of one server after FILE, or use -o json")
		}
		if o.Reset && q.IsTyped() {
			names := lists.Map(entries, func(e Entry) string { return e.Secret.String() })
			if err := q.Ask("reset", "this replaces all passwords of %s in %s", strings.Join(names, ", "), a.ClusterName()); err != nil {
				return err
			}
		}
		report, err := Init(cmd.Context(), c, entries, o)
		switch {
		case err != nil:
			return err
		case a.Settings.Output == "table":
			err = printStatements(a, report)
		default:
			err = a.Print(report, nil)
		}
		degraded := reportRotation(a, report)
		return cmp.Or(err, cmd.Context().Err(), degraded)
	})
	cmd.Flags().BoolVar(&o.Reset, "reset", false, "replace all passwords; once you run the statements, programs fail until the next dsvctl rotate")
	cmd.Flags().BoolVar(&o.Abandon, "abandon", false, "give up an unfinished rotation; first stop every dsvctl rotate")
	return q.Register(a, cmd)
}

// onRotationFile makes run the body of a command whose arguments are a file and some of its secrets.
func onRotationFile(a *cmdutil.App, cmd *cobra.Command, run func(*cobra.Command, *client.Client, []Entry) error) *cobra.Command {
	cmd.Args = cmdutil.Args(1, 1<<16)
	return a.Remote(cmd, func(cmd *cobra.Command, c *client.Client, list []string) error {
		entries, err := ReadFile(list[0])
		if errors.Is(err, fs.ErrNotExist) && !strings.Contains(list[0], ".") {
			return cmdutil.Usage("there is no file " + list[0] + ": rotate needs a file that describes the rotations. " +
				"To give a secret a new random value: dsvctl secret generate NS:KEY --update")
		}
		if err != nil {
			return err
		}
		secrets := make([]dsv.Path, len(list)-1)
		for i, name := range list[1:] {
			if secrets[i], err = a.Path(name); err != nil {
				return err
			}
		}
		if entries, err = Select(entries, secrets); err != nil {
			return err
		}
		for _, e := range entries {
			if err := a.CheckCluster(e.Secret.NS); err != nil {
				return err
			}
		}
		a.Credentials(c).Withhold(nil)
		return run(cmd, c, entries)
	})
}

func stateText(r Result) string { return strings.ReplaceAll(r.State, "_", " ") }

func rotationTable(w io.Writer, report Report) {
	output.Row(w, "SECRET", "STATE", "VERSION", "NEXT")
	for _, r := range report.Secrets {
		output.Row(w, r.Secret, stateText(r), lookup.FormatVersion(r.Version), output.FormatTime(r.Next))
	}
}

// printStatements keeps standard output for the statements, so that it can be piped into a database's client.
func printStatements(a *cmdutil.App, report Report) error {
	for _, r := range report.Secrets {
		switch {
		case r.Statements != "":
			a.Note("%s: run these statements as an administrator of %s, and then dsvctl rotate", r.Secret, strings.Join(r.Servers, ", "))
			if err := a.Write([]byte(r.Statements)); err != nil {
				return err
			}
		case r.Error == "":
			a.Note("%s: ready", r.Secret)
		}
	}
	return nil
}

// reportRotation notes what the table has no room for, and returns the exit code if a secret has failed.
func reportRotation(a *cmdutil.App, report Report) error {
	if a.Settings.Output == "table" {
		for _, r := range report.Secrets {
			noteResult(a, r)
		}
		for _, warning := range report.Warnings {
			a.Note("warning: %s", warning)
		}
	}
	if slices.ContainsFunc(report.Secrets, func(r Result) bool { return r.Error != "" }) {
		return exit.Error(exit.Degraded)
	}
	return nil
}

func noteResult(a *cmdutil.App, r Result) {
	consequence := "which the next rotation ends"
	if r.State == Rotated {
		consequence = "which no longer works"
	}
	for _, use := range r.Readers {
		a.Note("warning: %s: %s has read version %d and no later one, last at %s. It may use that password, %s",
			r.Secret, lookup.FormatReader(use), use.Version, output.FormatTime(use.Last), consequence)
	}
	for _, warning := range r.Warnings {
		a.Note("warning: %s: %s", r.Secret, warning)
	}
	for _, note := range r.Notes {
		a.Note("note: %s: %s", r.Secret, note)
	}
	if r.Error != "" {
		a.Note("dsvctl: %s: %s", r.Secret, r.Error)
	}
}
