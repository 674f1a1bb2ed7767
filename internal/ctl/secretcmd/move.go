package secretcmd

import (
	"context"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/ctl/transfer"
)

type moveOptions struct {
	treeOptions
	dropDeleted bool
}

func secretMove(a *cmdutil.App) *cobra.Command {
	var o moveOptions
	cmd := a.Remote(&cobra.Command{
		Use: "move FROM TO", Short: "Rename a secret or a namespace, with history and labels", Args: cmdutil.Args(2, 2),
		ValidArgsFunction: lookup.CompleteKeys(a),
		Long: `Move a secret ([NS:]KEY), or every secret of a namespace (NS: with the colon),
with all versions, dates, labels and its own limits. If TO names no namespace,
the secret stays in the same one. The old name is purged once both sides are
compared, and only if nobody has changed it meanwhile. An interrupted run can be
repeated.

The command asks before it moves a whole namespace. It also warns and asks if
callers would gain access, if limits or mounts would change, or if a rotation is
affected. Rights, mounts and the limits of a namespace stay with the old name,
so the command lists who loses access. A namespace cannot be rolled back across a
move, although each of its secrets can.
Audit queries follow the secret, and so does its rotation record. An environment
keeps its layers, also if they move. Secrets cannot be moved out of a locked
namespace.

It needs the read and history rights on both names, destroy on the old one and
import on the new one, and list for a namespace. Without observe it cannot tell
who gains access, so it asks.`,
		Example: "  dsvctl secret move team-a/app:DB_PASS DB_PASSWORD\n  dsvctl secret move --recursive team-a: billing:",
	}, func(cmd *cobra.Command, c *client.Client, list []string) (err error) {
		if err := a.RefuseEnvironment(list[1]); err != nil {
			return err
		}
		m := &transfer.Move{Client: c, Below: o.recursive, DropDeleted: o.dropDeleted, Note: a.Note}
		if m.From, m.To, err = o.names(a, list[0], list[1]); err != nil {
			return err
		}
		if m.Rights, err = lookup.Rights(cmd.Context(), c); err != nil {
			return err
		}
		if m.Observer, err = a.AuditClient(c); err != nil {
			return err
		}
		return o.move(cmd.Context(), a, m)
	})
	o.register(a, cmd, "also the namespaces below")
	cmd.Flags().BoolVar(&o.dropDeleted, "drop-deleted-versions", false, "accept losing the values of versions that were deleted with secret delete --versions")
	return cmd
}

// names reads FROM and TO. Those of whole namespaces have no key.
func (o *moveOptions) names(a *cmdutil.App, fromText, toText string) (from, to dsv.Path, err error) {
	fromNS, whole := strings.CutSuffix(fromText, ":")
	toNS, sameKeys := strings.CutSuffix(toText, ":")
	switch {
	case whole && !sameKeys, o.recursive && !whole:
		err = cmdutil.Usage("for a whole namespace, end both FROM and TO with a colon, like team-a/app:")
	case whole:
		from.NS, err = dsv.ParseNamespace(fromNS)
	default:
		from, err = a.Path(fromText)
	}
	to = from
	switch {
	case err != nil:
	case sameKeys:
		to.NS, err = dsv.ParseNamespace(toNS)
	case strings.ContainsAny(toText, ":/"):
		to, err = a.Path(toText)
	default:
		to.Key, err = dsv.ParseKey(toText)
	}
	return from, to, err
}

func (o *moveOptions) move(ctx context.Context, a *cmdutil.App, m *transfer.Move) error {
	whole := m.From.Key.IsZero()
	source := m.From.String()
	if whole {
		source = m.From.NS.String()
		lookup.NoteLeftOut(ctx, a, m.Client, source, o.recursive)
	}
	if err := o.announce(ctx, a, m); err != nil {
		return err
	}
	if err := m.Plan(ctx); err != nil {
		return err
	}
	if err := addEffects(ctx, a, m); err != nil {
		return err
	}
	if err := printMove(a, m); err != nil {
		return err
	}
	for _, warning := range m.Warnings {
		a.Note("WARNING: %s", warning)
	}
	for _, cost := range m.Costs {
		a.Note("note: %s", cost)
	}
	if err := m.Records.Store(ctx, m.Client, a.Note, true); err != nil {
		return err
	}
	noteEmptiedLayers(a, m)
	count := output.Pluralize(len(m.Secrets), "secret")
	if o.dryRun {
		a.Note("would move %s", count)
		return nil
	}
	// Lost readers stop only a typed command, since a move back gives them the secret again.
	if whole || len(m.Warnings) > 0 || m.ReadersUnknown || m.LosesReaders && o.question.IsTyped() {
		if err := o.question.Ask(source, "this moves %s in %s", count, a.ClusterName()); err != nil {
			return err
		}
	}
	if err := m.Run(ctx); err != nil {
		return err
	}
	a.Note("moved %s", count)
	return nil
}

// announce announces the change on both sides.
func (o *moveOptions) announce(ctx context.Context, a *cmdutil.App, m *transfer.Move) (err error) {
	for _, ns := range []dsv.Namespace{m.From.NS, m.To.NS} {
		if o.recursive {
			err = a.AnnounceTreeChange(ctx, m.Client, ns.String())
		} else {
			err = a.AnnounceChange(ctx, m.Client, ns)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addEffects adds to a plan the values that it overrides, and the environments that it breaks.
func addEffects(ctx context.Context, a *cmdutil.App, m *transfer.Move) error {
	overrides, err := secretio.FindOverrides(ctx, a, m.Client, lists.Map(m.Secrets, func(s *transfer.MovedSecret) dsv.Path { return s.Path })...)
	if err != nil {
		return err
	}
	for _, s := range m.Secrets {
		if o, found := overrides[s.Path]; found && (dsv.Path{NS: o.Layer, Key: s.Path.Key}) != s.From {
			m.Warnings = append(m.Warnings, s.Path.String()+" will override the value of "+o.Layer.String())
		}
	}
	if m.From.Key.IsZero() { // The environments follow their layers.
		return nil
	}
	change := dsv.PlannedChange{Op: dsv.OpPurge}
	if m.From.Key == m.To.Key {
		change.MovedTo = m.To.NS
	}
	breaks, err := secretio.PlanRemoval(ctx, a, m.Client, change, m.From)
	m.Warnings = append(m.Warnings, breaks...)
	return err
}

// noteEmptiedLayers names the layers of the project that a move empties.
func noteEmptiedLayers(a *cmdutil.App, m *transfer.Move) {
	if !m.From.Key.IsZero() {
		return
	}
	var emptied []string
	for _, e := range a.Settings.Project.Stacks() {
		emptied = append(emptied, lists.FilterMap(e.Namespaces, func(layer string) (string, bool) {
			isSource := slices.ContainsFunc(m.Secrets, func(s *transfer.MovedSecret) bool { return s.From.NS.String() == layer })
			return layer, isSource && a.Settings.SharesCluster(e) && !slices.Contains(emptied, layer)
		})...)
	}
	if len(emptied) > 0 {
		a.Note("note: %s names %s: afterwards, give it the new names with dsvctl setup", a.Settings.Project.Path, strings.Join(emptied, ", "))
	}
}

func printMove(a *cmdutil.App, m *transfer.Move) error {
	type planned struct {
		From     string `json:"from"`
		To       string `json:"to"`
		Versions int    `json:"versions"`
	}
	plan := lists.Map(m.Secrets, func(s *transfer.MovedSecret) planned {
		return planned{s.From.String(), s.Path.String(), len(s.History.Versions)}
	})
	return a.Print(map[string]any{"secrets": append([]planned{}, plan...), "warnings": append([]string{}, m.Warnings...), "costs": append([]string{}, m.Costs...)}, func(w io.Writer) {
		output.Row(w, "FROM", "TO", "VERSIONS")
		for _, p := range plan {
			output.Row(w, p.From, p.To, strconv.Itoa(p.Versions))
		}
	})
}
