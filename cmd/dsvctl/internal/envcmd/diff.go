package envcmd

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/cmd/dsvctl/internal/cmdutil"
	"github.com/dsvault/dsv/cmd/dsvctl/internal/exit"
	"github.com/dsvault/dsv/cmd/dsvctl/internal/secretio"
	"github.com/dsvault/dsv/internal/cli/envplan"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/cli/resolve"
)

type diffOptions struct {
	secretio.EnvOptions
	recursive bool
}

func envDiff(a *cmdutil.App) *cobra.Command {
	var o diffOptions
	cmd := a.Remote(&cobra.Command{
		Use: "diff [[OLD] FILE|NS:]", Short: "Name the variables that differ; no value is shown", Args: cmdutil.Args(0, 2),
		Long: `List the variables that FILE adds, changes or lacks, compared with OLD. Each
secret() is resolved first. Without OLD, FILE is compared with the secrets of
the namespace, or with itself at the time of --at. "removed" only means that
FILE lacks the variable: env encrypt deletes no secret.

In the place of either file, NS: with a colon stands for a whole namespace.` + projectHelp + layersHelp + `

Exit codes: 0 no difference; 5 some difference.`,
		Example: "  dsvctl env diff team-a/staging: team-a/prod:\n  dsvctl env diff -n team-a/app .env.dsv .env\n  dsvctl env diff -n team-a/app .env.dsv --at yesterday",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		if len(list) == 0 {
			name, err := a.Settings.TemplateOf(list)
			if err != nil {
				return err
			}
			list = []string{name}
		}
		was, now, err := o.sides(cmd.Context(), a, c, list)
		if err != nil {
			return err
		}
		changes := envplan.Changes(was, now)
		err = a.Print(map[string]any{"changes": changes}, func(w io.Writer) {
			for _, name := range slices.Sorted(maps.Keys(changes)) {
				output.Row(w, changes[name], name)
			}
		})
		if err == nil && len(changes) > 0 {
			return exit.Error(exit.Conflict)
		}
		return err
	})
	cmd.Flags().BoolVarP(&o.recursive, "recursive", "r", false, "also compare the namespaces below an NS:")
	o.AtFlag(cmd, "read OLD as it was at this time")
	o.TakesLayers(a, cmd)
	return cmd
}

// diffSide is a file or a namespace to compare.
type diffSide struct {
	file      *resolve.File // nil for a namespace
	ns        string
	fallbacks []dsv.Namespace // the earlier layers, if no argument has named ns
	recursive bool            // The namespaces below ns are included.
}

func (o *diffOptions) side(ctx context.Context, a *cmdutil.App, arg string) (diffSide, error) {
	if ns, ok := secretio.NamespaceForFile(arg); ok {
		_, err := dsv.ParseNamespace(ns)
		return diffSide{ns: ns}, err
	}
	if _, err := os.Stat(arg); arg != "-" && errors.Is(err, fs.ErrNotExist) {
		return diffSide{}, cmdutil.Usage(arg + ": no such file. For a namespace, write " + arg + ": with the colon")
	}
	file, err := o.ReadEnv(ctx, a, arg)
	return diffSide{file: file}, err
}

// sides returns the old and the new values that the arguments stand for.
func (o *diffOptions) sides(ctx context.Context, a *cmdutil.App, c *client.Client, list []string) (was, now map[string]dsv.Secret, err error) {
	next, err := o.side(ctx, a, list[len(list)-1])
	old := next
	earlier := !o.At.IsZero()
	switch {
	case err != nil:
	case len(list) == 2:
		old, err = o.side(ctx, a, list[0])
	case !earlier && next.file == nil:
		old.ns = a.Settings.Namespace
		old.fallbacks = o.Fallbacks
	case !earlier:
		if err = a.Settings.CheckTemplate(next.file.Name); err == nil {
			old.file, err = o.NamespaceFile(ctx, a, c, nil)
		}
	case next.file == nil:
	case len(next.file.Parsed.References()) == 0:
		err = cmdutil.Usage(next.file.Name + " has no secret(), so it was the same at any time: name a template before it")
	default:
		old.file, err = resolve.Parse(next.file.Name, next.file.Original, next.file.Options)
	}
	if err != nil {
		return nil, nil, err
	}
	old.recursive, next.recursive = o.recursive, o.recursive
	was, missed, err := old.values(ctx, a, c, o.At, func(dsv.Fault) bool { return earlier })
	if err != nil {
		return nil, nil, err
	}
	now, _, err = next.values(ctx, a, c, cmdutil.Instant{}, func(f dsv.Fault) bool { // It was deleted since; if it never existed, it is misspelt.
		return earlier && len(list) == 1 && !slices.ContainsFunc(missed, func(m dsv.Fault) bool { return m.Name == f.Name })
	})
	return was, now, err
}

// values returns the variables of a side, as of at. The rest is as for [envplan.Values].
func (side diffSide) values(
	ctx context.Context, a *cmdutil.App, c *client.Client, at cmdutil.Instant, mayMiss func(dsv.Fault) bool,
) (map[string]dsv.Secret, []dsv.Fault, error) {
	if side.file == nil {
		read := secretio.ReadOptions{At: at, Fallbacks: side.fallbacks}
		all, _, err := read.ReadAll(ctx, a, c, side.ns, side.recursive)
		return all, nil, err
	}
	side.file.At = at.Time
	return envplan.Values(ctx, c, a.Note, side.file, mayMiss)
}
