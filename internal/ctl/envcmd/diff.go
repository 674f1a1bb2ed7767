package envcmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/envplan"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/ctl/secretio"
)

type diffOptions struct {
	secretio.EnvOptions
	recursive bool
}

func envDiff(a *cmdutil.App) *cobra.Command {
	var o diffOptions
	cmd := a.Remote(&cobra.Command{
		Use: "diff [[OLD] FILE|ENVIRONMENT|NS:]", Short: "Name the variables that differ; no value is shown", Args: cmdutil.Args(0, 2),
		Long: `List the variables that FILE adds, changes or lacks, compared with OLD. Each
secret() is resolved first. Without OLD, FILE is compared with the secrets of
the namespace, or with itself at the time of --at. "removed" only means that
FILE lacks the variable: env encrypt deletes no secret.

In the place of either file, the name of an environment of the project stands
for its secrets, and NS: with a colon for a whole namespace.` + projectHelp + layersHelp + `

Exit codes: 0 no difference; 5 some difference.`,
		Example: "  dsvctl env diff prod staging\n  dsvctl env diff team-a/staging: team-a/prod:\n  dsvctl env diff -n team-a/app .env.dsv .env\n  dsvctl env diff -n team-a/app .env.dsv --at yesterday",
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
		changes := envplan.Changes(was.values, now.values)
		if !was.isLayered && !now.isLayered {
			clear(was.layers)
			clear(now.layers)
		}
		err = printChanges(a, changes, was.layers, now.layers)
		if err == nil && len(changes) > 0 {
			return exit.Error(exit.Conflict)
		}
		return err
	})
	cmd.Flags().BoolVarP(&o.recursive, "recursive", "r", false, "also compare the namespaces below an NS:")
	o.AtFlag(cmd, "read OLD as it was at this time")
	o.TakesLayers(a, cmd)
	o.AllowFlag(cmd)
	return cmd
}

// printChanges shows the changes, with the layers of the old and the new value if a side is a named environment.
func printChanges(a *cmdutil.App, changes, oldLayers, newLayers map[string]string) error {
	type layers struct {
		Old string `json:"old,omitempty"`
		New string `json:"new,omitempty"`
	}
	result := struct {
		Changes map[string]string `json:"changes"`
		Layers  map[string]layers `json:"layers,omitempty"`
	}{changes, map[string]layers{}}
	for name := range changes {
		if l := (layers{oldLayers[name], newLayers[name]}); l != (layers{}) {
			result.Layers[name] = l
		}
	}
	return a.Print(result, func(w io.Writer) {
		for _, name := range slices.Sorted(maps.Keys(changes)) {
			cells := []string{changes[name], name}
			if l := result.Layers[name]; len(result.Layers) > 0 {
				cells = append(cells, cmp.Or(l.Old, "-"), cmp.Or(l.New, "-"))
			}
			output.Row(w, cells...)
		}
	})
}

// diffSide is a file, an environment or a namespace to compare.
type diffSide struct {
	app       *cmdutil.App
	client    *client.Client
	file      *resolve.File // nil for an environment or a namespace
	ns        string
	fallbacks []dsv.Namespace // the earlier layers, unless an argument has named ns
	recursive bool            // The namespaces below ns are included.
}

// sideValues are the variables of a side.
type sideValues struct {
	values    map[string]dsv.Secret
	layers    map[string]string // where each comes from
	isLayered bool              // it is a named or recorded environment with several layers
	missed    []dsv.Fault       // as for [envplan.Values]
}

func (o *diffOptions) side(ctx context.Context, a *cmdutil.App, c *client.Client, arg string) (side diffSide, err error) {
	side = diffSide{app: a, client: c}
	if ns, ok := secretio.NamespaceForFile(arg); ok {
		side.ns = ns
		_, err = dsv.ParseNamespace(ns)
		return side, err
	}
	info, err := os.Stat(arg)
	isFile := err == nil && !info.IsDir()
	switch known := a.Settings.Environments().Names(); {
	case a.IsEnvironment(arg) && !isFile:
		return environmentSide(a, c, arg)
	case arg == "-" || !errors.Is(err, fs.ErrNotExist):
		side.file, err = o.ReadEnv(ctx, a, arg)
		if err != nil {
			return side, err
		}
		if faults := side.file.Parsed.ForeignFaults(o.Guard()); len(faults) > 0 {
			return side, secretio.WithOutcome(side.file.Refuse(faults), "nothing was compared")
		}
		return side, nil
	case len(known) > 0 && a.Flags.Namespace == "":
		return side, cmdutil.Usage(arg + " is neither a file nor one of the environments " + strings.Join(known, ", ") +
			". For a namespace, write " + arg + ": with the colon")
	}
	return side, cmdutil.Usage(arg + ": no such file. For a namespace, write " + arg + ": with the colon")
}

func environmentSide(a *cmdutil.App, c *client.Client, name string) (diffSide, error) {
	a, c, err := a.InEnvironment(c, name)
	if err != nil {
		return diffSide{}, err
	}
	var read secretio.ReadOptions
	err = read.UseLayers(a)
	return diffSide{app: a, client: c, ns: a.Settings.Namespace, fallbacks: read.Fallbacks}, err
}

// sides returns the old and the new values that the arguments stand for.
func (o *diffOptions) sides(ctx context.Context, a *cmdutil.App, c *client.Client, list []string) (was, now sideValues, err error) {
	next, err := o.side(ctx, a, c, list[len(list)-1])
	old := next
	earlier := !o.At.IsZero()
	switch {
	case err != nil:
	case len(list) == 2:
		old, err = o.side(ctx, a, c, list[0])
	case !earlier && next.file == nil:
		old = diffSide{app: a, client: c, ns: a.Settings.Namespace, fallbacks: o.Fallbacks}
	case !earlier:
		if err = a.Settings.CheckTemplate(next.file.Name); err == nil {
			old.file, err = o.NamespaceFile(ctx, a, c)
		}
	case next.file == nil:
	case len(next.file.Parsed.References()) == 0:
		err = cmdutil.Usage(next.file.Name + " has no secret(), so --at has no effect on it: give a template as the first argument")
	default:
		old.file, err = resolve.Parse(next.file.Name, next.file.Original, next.file.Options)
	}
	if err != nil {
		return was, now, err
	}
	old.recursive, next.recursive = o.recursive, o.recursive
	if was, err = old.read(ctx, o.At, func(dsv.Fault) bool { return earlier }); err != nil {
		return was, now, err
	}
	now, err = next.read(ctx, cmdutil.Instant{}, func(f dsv.Fault) bool { // It was deleted since; if it never existed, it is misspelt.
		return earlier && len(list) == 1 && !slices.ContainsFunc(was.missed, func(m dsv.Fault) bool { return m.Name == f.Name })
	})
	return was, now, err
}

// read returns the variables of a side, as of at. mayMiss is as for [envplan.Values].
func (side diffSide) read(ctx context.Context, at cmdutil.Instant, mayMiss func(dsv.Fault) bool) (got sideValues, err error) {
	a := side.app
	if side.file == nil {
		read := secretio.ReadOptions{At: at, Fallbacks: side.fallbacks}
		var all secretio.Snapshot
		all, err = read.ReadAll(ctx, a, side.client, secretio.Source{Namespace: side.ns, Recursive: side.recursive})
		got.values, got.layers = all.Values(), all.Origins()
	} else {
		side.file.At = at.Time
		got.values, got.missed, err = envplan.Values(ctx, side.client, a.Note, side.file, mayMiss)
		got.layers = secretio.OriginsOf(side.file)
	}
	own := cmp.Or(side.ns, a.Settings.Namespace)
	inherits := slices.ContainsFunc(slices.Collect(maps.Values(got.layers)), func(layer string) bool { return layer != own })
	isGiven := len(side.fallbacks) > 0 || side.file != nil && len(side.file.Fallbacks) > 0
	got.isLayered = isGiven && a.Settings.Environment != "" || !isGiven && inherits
	return got, err
}
