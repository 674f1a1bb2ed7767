package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/outfile"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/unseal"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/operator/backup/extract"
)

// extractOptions are the flags of backup extract.
type extractOptions struct {
	app         *cmdutil.App
	keyFiles    []string
	keyCommands []string
	cluster     string
	fingerprint string
	out         string
	version     uint64
	recursive   bool
	check       bool
}

func backupExtract(a *cmdutil.App) *cobra.Command {
	o := &extractOptions{app: a}
	cmd := &cobra.Command{
		Use:   "extract [NS:KEY | NS:] BACKUP… --key FILE --key FILE --cluster cluster.yaml",
		Short: "Read secrets from backups without a cluster, or check that all can be read",
		Args:  cmdutil.Args(1, math.MaxInt),
		Long: `Rebuild secrets from the backups of k nodes (three of five), with the keys of
enough key custodians and without a cluster. The command can open every secret,
and leaves no audit record. Run it by hand on a trusted machine, and never on a
schedule.

NS:KEY gives the bytes of one value. NS: gives the current values of a namespace
as YAML, which dsvctl secret import reads; so does NS:KEY with -o yaml. Values
go only to a pipe or a private file, and never to a terminal.

--check rebuilds every version in memory, writes no value, and names what it
cannot rebuild. Without a name it checks all secrets. With NS:KEY it also lists
the versions.

Exit codes: 3 the backups have no such value; 4 too few keys fit; 6 the values
are written, but some are missing or were changed between the backups; 7 a
version cannot be rebuilt. See docs/operate/extract.md.`,
		Example: `  dsvctl backup extract team-a/app:DB A.dsvbackup B.dsvbackup C.dsvbackup --version 4 \
      --key alice.key --key bob.key --cluster cluster.yaml --out db.txt
  dsvctl backup extract --check A.dsvbackup B.dsvbackup s3://site-c/C.dsvbackup \
      --key alice.key --key bob.key --cluster cluster.yaml`,
		RunE: o.run,
	}
	fs := cmd.Flags()
	fs.StringArrayVar(&o.keyFiles, "key", nil, "key file of a custodian; repeat for each custodian")
	fs.StringArrayVar(&o.keyCommands, "key-command", nil, "shell command that prints a custodian's key file, in place of a --key")
	fs.StringVar(&o.cluster, "cluster", "", "the file people/cluster.yaml from dsvctl init, which has the fingerprint")
	fs.StringVar(&o.fingerprint, "fingerprint", "", "fingerprint of the cluster, as for dsvctl restore, in place of --cluster")
	fs.StringVar(&o.out, "out", "", "new file or a named pipe for the values (default: standard output)")
	fs.Uint64Var(&o.version, "version", 0, "this version instead of the current one, also if it is deleted or expired")
	fs.BoolVarP(&o.recursive, "recursive", "r", false, "include the namespaces below it")
	fs.BoolVar(&o.check, "check", false, "rebuild every version in memory, and write no value")
	return cmd
}

func (o *extractOptions) run(cmd *cobra.Command, list []string) error {
	ctx := cmd.Context()
	sel, backups, err := o.selection(list)
	if err != nil {
		return err
	}
	if err := o.checkFlags(sel, cmd.Flags().Changed("version")); err != nil {
		return err
	}
	var out *outfile.Direct
	if !o.check {
		out, err = outfile.OpenDirect(ctx, o.out, o.app.Stdout)
		if err != nil {
			return err
		}
		defer out.Discard()
	}
	set, err := o.backupSet(ctx, backups)
	defer func() {
		for _, k := range set.Keys {
			k.DropPrivate()
		}
	}()
	if err != nil {
		return err
	}
	o.app.Waiting.Stop() // The progress takes its place.
	if o.check {
		return o.runCheck(ctx, set, sel)
	}
	return o.writeValues(ctx, set, sel, out)
}

// selection splits the arguments into the name, which --check may lack, and the backups.
func (o *extractOptions) selection(list []string) (sel extract.Selection, backups []string, err error) {
	ns, key, hasColon := strings.Cut(list[0], ":")
	isName := hasColon && !strings.HasPrefix(key, "//")
	_, noFile := os.Stat(list[0])
	switch {
	case o.check && (!isName || noFile == nil):
		return sel, list, nil
	case !isName:
		return sel, nil, cmdutil.Usage("name a secret as NS:KEY or a namespace as NS: before the backups, or give --check")
	case key == "":
		sel.Recursive = o.recursive
		sel.Namespace, err = dsv.ParseNamespace(ns)
		return sel, list[1:], err
	}
	path, err := dsv.ParsePath(ns, key)
	return extract.Selection{Namespace: path.NS, Key: path.Key}, list[1:], err
}

func (o *extractOptions) checkFlags(sel extract.Selection, hasVersion bool) error {
	switch {
	case hasVersion && o.version == 0:
		return cmdutil.Usage("version must be a whole number from 1")
	case o.check && (hasVersion || o.out != ""):
		return cmdutil.Usage("--check covers all versions and writes no values: leave out --version and --out")
	case hasVersion && sel.Key.IsZero():
		return cmdutil.Usage("--version is for one secret: name it as NS:KEY")
	case o.recursive && !sel.Recursive:
		return cmdutil.Usage("--recursive is for a namespace: name it as NS: with the colon")
	case !o.check && o.app.Flags.Output == "json":
		return cmdutil.Usage("JSON cannot hold every value: leave out -o, or give -o yaml")
	case o.cluster == "" && o.fingerprint == "":
		return cmdutil.Usage("--cluster or --fingerprint is missing: one of them is needed to verify that the backups are not forged")
	case len(o.keyFiles)+len(o.keyCommands) == 0:
		return cmdutil.Usage("--key is missing: give the key file of each custodian who takes part")
	}
	return nil
}

// backupSet reads the fingerprint and the keys. The set has the keys that were read, also after an error.
func (o *extractOptions) backupSet(ctx context.Context, backups []string) (extract.Set, error) {
	set := extract.Set{Backups: backups, Fingerprint: o.fingerprint, Warn: o.app.Note, Progress: o.showProgress()}
	if o.cluster != "" {
		info, err := custodian.ReadCluster(o.cluster)
		if err != nil {
			return set, err
		}
		set.Fingerprint = cmp.Or(o.fingerprint, info.Fingerprint, info.ID)
	}
	if err := extract.Harden(); err != nil {
		o.app.Note("warning: %v", err)
	}
	var sources []unseal.KeySource
	for _, file := range o.keyFiles {
		sources = append(sources, unseal.KeySource{File: file, Stderr: o.app.Stderr})
	}
	for _, command := range o.keyCommands {
		sources = append(sources, unseal.KeySource{Command: command, Stdin: o.app.Stdin, Stderr: o.app.Stderr})
	}
	for _, from := range sources {
		if from.File == "" && from.Command == "" {
			return set, cmdutil.Usage("a --key or --key-command is empty: is a variable not set?")
		}
		k, err := from.Read(ctx)
		if err != nil {
			return set, err
		}
		set.Keys = append(set.Keys, k)
	}
	return set, nil
}

// showProgress returns a function that reports the progress. It counts bytes until the number of versions is known.
func (o *extractOptions) showProgress() func(extract.Progress) {
	lastReport := time.Now()
	var count func(int)
	var last extract.Progress
	return func(p extract.Progress) {
		if p.Versions != last.Versions {
			count = output.NoteFunc(o.app.Note).Counter("rebuilt", p.Versions)
			last.Rebuilt = 0
		}
		switch {
		case p.Versions > 0 && p.Rebuilt > last.Rebuilt:
			count(p.Rebuilt - last.Rebuilt)
			lastReport = time.Now()
		case time.Since(lastReport) >= 2*time.Second:
			o.app.Note("read %d MB", p.Bytes/1e6)
			lastReport = time.Now()
		}
		last = p
	}
}

func (o *extractOptions) runCheck(ctx context.Context, set extract.Set, sel extract.Selection) error {
	r, err := set.Check(ctx, sel)
	if err != nil {
		return err
	}
	if err := o.app.Print(r, func(w io.Writer) { writeCheck(w, r) }); err != nil {
		return err
	}
	return checkOutcome(r)
}

// checkOutcome returns the exit code of --check. Writes and destroys between the backups do not spoil a set.
func checkOutcome(r extract.Report) error {
	switch {
	case r.Has(extract.Lost):
		return exit.Error(exit.Unavailable)
	case r.Has(extract.Behind):
		return exit.Error(exit.Degraded)
	}
	return nil
}

func writeCheck(w io.Writer, r extract.Report) {
	if len(r.History) > 0 {
		output.Row(w, "VERSION", "STATE", "FROM", "REBUILT")
	}
	for _, v := range r.History {
		output.Row(w, fmt.Sprint(v.Version), v.State, output.FormatTime(v.ValidFrom), output.YesNo(v.Rebuilt))
	}
	for _, f := range r.Findings {
		output.Row(w, findingLine(f))
	}
	fmt.Fprintf(w, "rebuilt %s of %s, as of %s; %d lost\n",
		output.Pluralize(r.Rebuilt, "version"), output.Pluralize(r.Secrets, "secret"), output.FormatTime(r.AsOf), r.Lost)
}

func findingLine(f extract.Finding) string {
	return strings.ReplaceAll(string(f.Kind), "_", " ") + ": " + f.String()
}

func (o *extractOptions) writeValues(ctx context.Context, set extract.Set, sel extract.Selection, out *outfile.Direct) error {
	secrets, r, err := o.rebuild(ctx, set, sel)
	for _, f := range r.Findings {
		o.app.Note("%s", findingLine(f))
	}
	if err != nil {
		return err
	}
	for _, s := range secrets {
		defer s.Value.Wipe()
		if !s.Expires.IsZero() && s.Expires.Before(time.Now()) {
			o.app.Note("warning: version %d of %s has expired at %s", s.Version, s.Path, output.FormatTime(s.Expires))
		}
	}

	text := secrets[0].Value
	if sel.Key.IsZero() || o.app.Flags.Output == "yaml" {
		text = extractedYAML(sel.Namespace, secrets)
		defer text.Wipe()
	}
	if err := out.Commit(ctx, text.Reveal()); err != nil {
		return err
	}
	what := output.Pluralize(len(secrets), "secret") + " of " + sel.Namespace.String()
	if !sel.Key.IsZero() {
		what = fmt.Sprintf("version %d of %s", secrets[0].Version, sel)
	}
	o.app.Note("wrote %s, as of %s", what, output.FormatTime(r.AsOf))
	// A version that is asked for by its number does not claim to be the newest.
	if r.Has(extract.Lost, extract.Changed) || r.Has(extract.Behind) && o.version == 0 {
		o.app.Note("WARNING: this may be incomplete or outdated: see the lines above")
		return exit.Error(exit.Degraded)
	}
	return nil
}

func (o *extractOptions) rebuild(ctx context.Context, set extract.Set, sel extract.Selection) ([]extract.Secret, extract.Report, error) {
	if sel.Key.IsZero() {
		return set.Current(ctx, sel)
	}
	secret, r, err := set.Secret(ctx, dsv.Path{NS: sel.Namespace, Key: sel.Key}, o.version)
	return []extract.Secret{secret}, r, err
}
