package secretcmd

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/outfile"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/ctl/transfer"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

type exportOptions struct {
	secretio.ReadOptions
	recursive    bool
	withMetadata bool
	format       string
	chosen       transfer.Selection
	allow        []string
}

// shellExport is the format for eval. It has a name of its own, since programs parse the lines of sh.
const shellExport = "sh:export"

const notExported = "nothing was exported"

// newExport returns the command dsvctl secret export.
func newExport(a *cmdutil.App) *cobra.Command {
	var o exportOptions
	cmd := a.Remote(&cobra.Command{
		Use: "export FILE.env|FILE.json|FILE.yaml|FOLDER/|-", Short: "Write the values of a namespace in plaintext to a new file or folder", Args: cmdutil.Args(1, 1),
		Long: `Write the values of a namespace in a form that dsvctl secret import reads: a
JSON or YAML object, or a folder with a file for each secret. In an object, a
secret of a sub-namespace is named sub/namespace:KEY. - writes JSON to standard
output, or YAML with -o yaml, and so does a pipe. JSON can hold only text.
Such an export refuses a secret that expires or is marked as JSON, since an
import would store it without that. Give --with-metadata to keep both in YAML,
or --with-metadata=false if you want only the values.

A file named like .env, prod.env or .env.local gets a variable for each secret.
--format writes any format of dsvctl env render, whatever the file's name.
Variables that can make a program run other code, like LD_PRELOAD, are refused
unless --allow names them.

The format sh:export is sh with a last line that exports all names. Load it so:
  secrets=$(dsvctl secret export --format sh:export -) || exit
  eval "$secrets"

Each namespace is read as of one moment. Nothing is written while one of its
secrets has expired, unless --only or --except leaves that one out.

In an environment of a project, or with -n A,B, each secret comes from the last
layer that has it.

An export is not a backup: it has no history and is not encrypted.`,
		Example: "  dsvctl secret export -n shop/dev .env\n  dsvctl secret export -e prod --format k8s:shop - | kubectl apply -f -",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		to := list[0]
		isFolder := strings.HasSuffix(filepath.ToSlash(to), "/")
		isStream := to == "-" || outfile.IsStream(to)
		format := cmp.Or(o.format, exportFormatOf(to, isStream, a.Settings.Output))
		asYAML := format == "yaml"
		if _, err := os.Lstat(filepath.Clean(to)); !isStream && (err == nil || format == "" && !isFolder) {
			return cmdutil.Usage("name a file or folder that does not exist yet, and ends with .env, .json, .yaml or /")
		}
		if err := secretio.RefuseEmptyLists(cmd); err != nil {
			return err
		}
		switch {
		case o.withMetadata && !asYAML:
			return cmdutil.Usage("--with-metadata needs YAML: name a file that ends with .yaml, or give -o yaml with -")
		case isFolder && o.format != "":
			return cmdutil.Usage("--format is for a file, and " + to + " is a folder")
		case !isFolder && !asYAML && format != "json":
			return o.exportVariables(cmd.Context(), a, c, to, format)
		}
		got, err := o.read(cmd.Context(), a, c, nil)
		if err != nil {
			return err
		}
		all, attrs := got.Values(), got.Attributes()
		if !cmd.Flags().Changed("with-metadata") {
			if err := all.CheckValuesSuffice(attrs); err != nil {
				return err
			}
			if due := all.CountDue(attrs); due > 0 {
				a.Note("note: the due date of %s is left out; --with-metadata keeps it in a YAML file", output.Pluralize(due, "secret"))
			}
		}
		if isFolder {
			if err := all.WriteFolder(filepath.Clean(to), a.Note); err != nil {
				return err
			}
			return printExported(a, to, len(all))
		}
		var text []byte
		if o.withMetadata {
			text = all.EncodeWithAttributes(attrs)
		} else if text, err = all.Encode(asYAML); err != nil {
			return err
		}
		return writeExport(cmd.Context(), a, to, text, len(all))
	})
	cmd.Flags().BoolVar(&o.withMetadata, "with-metadata", false, "also write expiries, due dates, labels and the --json setting, "+
		"as YAML that only dsvctl reads")
	cmd.Flags().BoolVarP(&o.recursive, "recursive", "r", false, "also the namespaces below")
	cmd.Flags().StringVar(&o.format, "format", "", "env, or a format such as docker, sh or json (default: by the file's name)")
	lookup.CompleteWords(cmd, "format", append(dotenv.Dialects(), "env", shellExport)...)
	secretio.SelectionFlags(cmd, &o.chosen)
	cmd.Flags().StringSliceVar(&o.allow, "allow", nil, secretio.AllowUsage)
	o.AtFlag(cmd, "use the values as they were at this time")
	o.ConsistencyFlag(cmd)
	o.TakesLayers(a, cmd)
	return cmd
}

// read returns the secrets to export. narrow is as in [secretio.Source].
func (o *exportOptions) read(ctx context.Context, a *cmdutil.App, c *client.Client, narrow func([]string) ([]string, error)) (secretio.Snapshot, error) {
	got, err := o.ReadAll(ctx, a, c, secretio.Source{Namespace: a.Settings.Namespace, Recursive: o.recursive, Chosen: o.chosen, Narrow: narrow})
	if err != nil {
		return nil, secretio.WithOutcome(err, notExported)
	}
	if faults := got.WrappedFaults(); len(faults) > 0 && !o.withMetadata {
		const outcome = notExported + ". To keep such objects for an import, give --with-metadata"
		return nil, secretio.WithOutcome(dotenv.Refusal(cmp.Or(a.Settings.Namespace, "/"), faults), outcome)
	}
	secretio.NoteOrigins(a, &o.ReadOptions, got.Origins())
	return got, nil
}

// exportFormatOf returns the format that the name of a file stands for, or "". printed is the value of -o.
func exportFormatOf(file string, isStream bool, printed string) string {
	switch ext := strings.ToLower(filepath.Ext(file)); {
	case ext == ".yaml", ext == ".yml":
		return "yaml"
	case ext == ".json":
		return "json"
	case ext == ".env", strings.HasPrefix(filepath.Base(file), ".env.") && ext != ".dsv": // A template gets committed.
		return "env"
	case isStream && printed == "yaml":
		return "yaml"
	case isStream:
		return "json"
	}
	return ""
}

func (o *exportOptions) exportVariables(ctx context.Context, a *cmdutil.App, c *client.Client, to, format string) error {
	if format == "env" {
		format = "smart"
	}
	dialect, err := dotenv.ParseDialect(format)
	encode := func(all transfer.Secrets) ([]byte, error) { return all.EncodeEnv(dialect) }
	if format == shellExport {
		encode = transfer.Secrets.EncodeShellExport
	} else if err != nil {
		return cmdutil.Usage("--format takes env, " + shellExport + " or one of these formats: " + err.Error())
	}
	if o.recursive {
		return cmdutil.Usage("a file of variables cannot hold sub-namespaces: leave out --recursive, or join namespaces with -n A,B")
	}
	got, err := o.read(ctx, a, c, func(names []string) ([]string, error) {
		faults := lists.FilterMap(names, func(name string) (dsv.Fault, bool) {
			return dotenv.LoaderFault(0, name), dialect.IsLoader(name) && !slices.Contains(o.allow, name)
		})
		if len(faults) > 0 {
			return nil, dotenv.Refusal(a.Settings.Namespace, faults)
		}
		return names, nil
	})
	if err != nil {
		return err
	}
	if dialect.IsKubernetes() {
		encode = func(all transfer.Secrets) ([]byte, error) {
			return all.EncodeKubernetes(dialect.SecretName(), got.Attributes(), a.Note)
		}
	}
	all := got.Values()
	text, err := encode(all)
	if err != nil {
		return err
	}
	defer clear(text)
	if format == "smart" {
		secretio.NoteAmbiguousLines(a, text)
	}
	if format == "github" && a.Getenv("GITHUB_ACTIONS") == "true" {
		secretio.MaskInGitHub(a.Stderr, slices.Collect(maps.Values(all)))
	}
	return writeExport(ctx, a, to, text, len(all))
}

func writeExport(ctx context.Context, a *cmdutil.App, to string, text []byte, secrets int) error {
	file, err := outfile.Prepare(ctx, to, len(text), 0)
	if err != nil {
		return err
	}
	if err := secretio.KeepPrivate(a, file); err != nil {
		return err
	}
	a.Note("exporting %s", output.Pluralize(secrets, "secret"))
	isStream := file.Stream() != nil // It may be standard output.
	if err := file.Commit(text); err != nil || isStream {
		return err
	}
	return printExported(a, to, secrets)
}

func printExported(a *cmdutil.App, file string, secrets int) error {
	return a.PrintOr(map[string]any{"file": file, "exported": secrets}, "")
}
