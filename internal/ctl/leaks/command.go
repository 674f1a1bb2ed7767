package leaks

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/ctl/terminal"
)

type scanOptions struct {
	recursive, old      bool
	staged, git         bool
	except, exceptPaths []string
}

// NewScanCommand returns the command dsvctl scan.
func NewScanCommand(a *cmdutil.App) *cobra.Command {
	var o scanOptions
	cmd := a.Remote(&cobra.Command{
		Use: "scan [NS:]… [FILE|FOLDER|-]…", Short: "Search files or standard input for the values of secrets",
		Long: `Search files, folders or standard input for the values of the namespaces NS:, or
else of all layers of -e or -n. That includes the namespaces below, and all
versions that are not destroyed. For each match, show where it is, which secret
and version it is, and whether that is current. No value is shown, and the input
stays on this machine.

It finds whole values, their lines, JSON fields and the passwords in URLs, even
if they are encoded, escaped or indented. It skips and names values under
6 bytes, and settings like DB_HOST=localhost. It also skips a value whose secret
has the label not-secret=VALUE.

It searches the names of files too, the history of each git repository in a
folder, and gzip, bzip2, tar and zip, up to 12 levels deep and to 128 MiB plus
200 times the size of all inputs. Other archives, PDFs, databases, pictures that
you name, links to outside folders, what a clone has not fetched and an empty
standard input are reported as not read.

With --staged or --git, each FOLDER is a repository, by default the current one,
and samples like changeme are skipped. --staged reads only the current values of
the namespaces themselves, unless you add -r or --all-versions.

It needs the list and read rights, and history for earlier versions.
` + AuditedReadsHelp + `

Exit codes: 0 clean; 5 found; 6 nothing found, but a secret or file was not read.`,
		Example: `  dsvctl scan shop: build.log deploy/
  dsvctl scan shop: --git
  dsvctl scan shop/dev: --staged --except-path '*.xz'
  dsvctl scan /: -      # paste a key, to learn which secrets have it`,
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		if o.staged { // A hook brings no more secrets onto a laptop than it was told to.
			o.recursive = o.recursive && cmd.Flags().Changed("recursive")
			o.old = o.old && cmd.Flags().Changed("all-versions")
		}
		namespaces, inputs, err := o.parse(a, list)
		if err != nil {
			return err
		}
		scan, err := o.prepare(cmd.Context(), a, c, namespaces)
		if err != nil {
			return err
		}
		a.Waiting.Stop()
		if err := o.scanInputs(cmd.Context(), a, scan, inputs); err != nil {
			return err
		}
		return printScan(a, namespaces, scan.Report)
	})
	cmd.Flags().BoolVarP(&o.recursive, "recursive", "r", true, "include the namespaces below; /: stands for all")
	cmd.Flags().BoolVar(&o.old, "all-versions", true, "search for earlier versions and deleted secrets too")
	cmd.Flags().StringSliceVar(&o.except, "except", nil, ExceptValuesUsage)
	cmd.Flags().StringSliceVar(&o.exceptPaths, "except-path", nil, "leave out these files or folders, like *.xz or testdata/old")
	cmd.Flags().BoolVar(&o.staged, "staged", false, "search what the next git commit would add")
	cmd.Flags().BoolVar(&o.git, "git", false, "search every object of a git repository: all its history")
	cmd.MarkFlagsMutuallyExclusive("staged", "git")
	return a.Scanning(cmd)
}

func (o scanOptions) parse(a *cmdutil.App, list []string) (namespaces, inputs []string, _ error) {
	for _, arg := range list {
		if ns, ok := strings.CutSuffix(arg, ":"); ok {
			namespaces = append(namespaces, ns)
		} else {
			inputs = append(inputs, arg)
		}
	}
	if namespaces == nil {
		if err := a.Settings.CheckNamespace(a.Settings.Namespace); err != nil {
			return nil, nil, err
		}
		namespaces = a.Settings.Namespaces()
	}
	if len(namespaces) == 0 || slices.Contains(namespaces, "") {
		return nil, nil, cmdutil.Usage("no namespace: name one like shop/prod:, or all with /:")
	}
	if slices.Contains(namespaces, "/") && !o.recursive {
		return nil, nil, cmdutil.Usage("/ has no secrets of its own: add -r for all namespaces")
	}
	if o.staged || o.git {
		if slices.ContainsFunc(inputs, isNoFolder) {
			return nil, nil, cmdutil.Usage("--staged and --git take repository folders, not files. If you meant a namespace, write it like shop/dev:")
		}
		if inputs == nil {
			inputs = []string{"."}
		}
	}
	if inputs == nil {
		// A hook has /dev/null as its input, which would always be clean.
		if info, err := a.Stdin.Stat(); err != nil || info.Mode()&os.ModeCharDevice != 0 {
			return nil, nil, cmdutil.Usage("nothing to search: name files or folders, or - for standard input")
		}
		inputs = []string{"-"}
	}
	return namespaces, inputs, cmp.Or(Except(o.except).Check(), ExceptPaths(o.exceptPaths).Check())
}

func isNoFolder(name string) bool {
	info, err := os.Stat(name)
	return err != nil || !info.IsDir()
}

// prepare reads the values. The later layers of a project may be empty, since they only override.
// In a named environment, so may the earlier ones. Overridden values are read too, since other environments use them.
func (o scanOptions) prepare(ctx context.Context, a *cmdutil.App, c *client.Client, namespaces []string) (*Scan, error) {
	areLayers := slices.Equal(namespaces, a.Settings.Layers)
	if slices.Equal(namespaces, a.Settings.Namespaces()) {
		a.NoteDroppedLayers(ctx)
	}
	isRecorded := false
	if len(namespaces) == 1 {
		layers, err := new(secretio.ReadOptions).LayersOf(ctx, a, c, namespaces[0])
		if err != nil {
			return nil, err
		}
		if isRecorded = len(layers) > 1; isRecorded {
			namespaces = layers
			areLayers = true
		}
	}
	reader := Reader{Client: c, Except: o.except}
	var all []migrate.Listed
	for i, ns := range namespaces {
		reader.AllowEmpty = areLayers && (len(all) > 0 || (isRecorded || a.Settings.Environment != "") && i < len(namespaces)-1)
		listed, err := reader.list(ctx, strings.Trim(ns, "/"), o.recursive, o.old)
		if err != nil {
			return nil, err
		}
		if len(listed) == 0 && reader.AllowEmpty {
			new(secretio.ReadOptions).WarnIfUnused(ctx, a, c, ns)
		}
		all = append(all, listed...)
	}
	versions, err := reader.read(ctx, all, o.old)
	if err != nil {
		return nil, err
	}
	scan := NewScan(versions, Wanted{Except: o.except, NoSamples: o.staged || o.git})
	scan.ExceptPaths = o.exceptPaths
	scan.Unread = append(scan.Unread, reader.Unread...)
	return scan, nil
}

// scanInputs returns at once after Ctrl-C, which does not end a read of standard input.
func (o scanOptions) scanInputs(ctx context.Context, a *cmdutil.App, scan *Scan, inputs []string) error {
	if slices.Contains(inputs, "-") && terminal.Is(a.Stdin) {
		a.Note("paste the text, then press Enter and Ctrl-D (on Windows, Ctrl-Z and Enter)")
	}
	return terminal.AwaitWork(ctx, func() error {
		for _, name := range inputs {
			switch {
			case o.staged:
				scan.Staged(ctx, name)
			case o.git:
				scan.Repository(ctx, name)
			case name == "-":
				scan.Stream(ctx, name, a.Stdin)
			default:
				scan.Path(ctx, name)
			}
		}
		scan.Finish()
		return ctx.Err()
	})
}
