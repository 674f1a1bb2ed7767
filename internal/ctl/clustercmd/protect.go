package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/contexts"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/preflight"
	"github.com/dsvault/dsv/internal/operator/protect"
	"github.com/dsvault/dsv/internal/operator/setup"
)

const whatProtectionStops = `  - all ordinary tokens and ordinary logins, except for audit queries
  - Vault's clients, curl and the console that nodes serve
  - clients that cannot reach each node, directly or by a TCP load balancer
In the namespaces above it, ordinary tokens can no longer change limits or purge
a mount, and their lists and watches leave out the protected secrets.`

type protectOptions struct {
	app      *cmdutil.App
	with     string
	dryRun   bool
	question cmdutil.Question
}

// NewProtect returns the command dsvctl protect.
func NewProtect(a *cmdutil.App) *cobra.Command {
	o := &protectOptions{app: a}
	cmd := &cobra.Command{
		Use:   "protect [PREFIX…] --dir DIR [--with FILE]",
		Short: "Turn on end-to-end mode for a prefix, or show the fingerprint",
		Long: `Under a protected prefix, clients split and combine values themselves, so no
node sees a value or a token. They need the fingerprint that this command
prints, and a token from dsvctl token create --end-to-end.

THIS CANNOT BE UNDONE. In and below the prefix, these stop working:
` + whatProtectionStops + `

The command first lists the tokens and bindings that lose access. For that it
uses the directory's first token, or else yours, which needs the observe right.

A prefix is a namespace, or / for all. Without one, the command only shows the
protected prefixes and the current fingerprint. See docs/operate/protect.md.`,
		Example: `  dsvctl protect payments --dir prod --dry-run
  dsvctl protect payments --dir prod --with /media/safe/operator-1.key
  dsvctl protect --dir prod`,
		Args: cmdutil.Args(0, math.MaxInt),
	}
	cmd.Flags().StringVar(&o.with, "with", "", "file with the operator key that signs the change")
	o.question.Register(a, cmd)
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "list who would lose access, and change nothing; it needs no key")
	return dirCommand(a, cmd, func(r *setup.Directory, list []string) error {
		r.Out = a.Stderr
		if o.dryRun {
			return o.plan(cmd.Context(), r, list)
		}
		p, err := o.run(cmd.Context(), r, list)
		if p.Fingerprint == "" {
			return err
		}
		printErr := a.Print(p, func(w io.Writer) {
			output.Row(w, "protected", cmp.Or(p.Prefixes.String(), "(nothing)"))
			output.Row(w, "fingerprint", p.Fingerprint)
		})
		return cmp.Or(printErr, err)
	})
}

// run protects the prefixes, and returns all that the log protects. It also returns an error if the change is not
// active yet.
func (o *protectOptions) run(ctx context.Context, r *setup.Directory, list []string) (none protect.Status, _ error) {
	if len(list) == 0 && (o.question.IsWaived() || o.with != "") {
		return none, cmdutil.Usage("PREFIX is missing. To only show what is protected, leave out --with and --yes")
	}
	if len(list) == 0 {
		return protect.Current(ctx, r)
	}
	prefixes, err := setup.ParseProtected(lists.Map(list, cmdutil.BareNamespace))
	if err != nil {
		return none, err
	}
	key, err := OperatorKey(o.with)
	if err != nil {
		return none, err
	}
	defer clear(key)
	p, err := protect.Add(ctx, r, key, prefixes, func(added dsv.Protected) error {
		losses, err := o.losses(ctx, r, added)
		o.app.Waiting.Stop()
		if err := o.checkRotationRecords(ctx, r, added); err != nil {
			return err
		}
		fmt.Fprintf(o.app.Stderr, "In and below %v, these stop working for good:\n%s\n", added, whatProtectionStops)
		o.noteNamesakes(added)
		if err != nil {
			o.app.Note("WARNING: %v", err)
		} else {
			o.app.Note("%s", lossesText(losses))
		}
		return o.question.Ask(added.String(), "protecting a prefix in the cluster of %s cannot be undone", r.Dir)
	})
	if err != nil {
		return none, err
	}
	memory := preflight.ProtectionCache{File: contexts.For(o.app.Getenv), Addr: r.Endpoints()}
	memory.Learn(p.Prefixes)
	o.app.Note("Give each client the fingerprint, and a token from dsvctl token create --end-to-end.")
	o.noteSeenValues(prefixes)
	return p, awaitActive(ctx, o.app, r, key, "")
}

// plan prints what run would do.
func (o *protectOptions) plan(ctx context.Context, r *setup.Directory, list []string) error {
	if len(list) == 0 {
		return cmdutil.Usage("PREFIX is missing. To only show what is protected, leave out --dry-run")
	}
	prefixes, err := setup.ParseProtected(lists.Map(list, cmdutil.BareNamespace))
	if err != nil {
		return err
	}
	added, err := protect.Plan(ctx, r, prefixes)
	if err != nil {
		return err
	}
	losses, err := o.losses(ctx, r, added)
	if err != nil {
		return err
	}
	if err := o.checkRotationRecords(ctx, r, added); err != nil {
		return err
	}
	o.noteNamesakes(added)
	return o.app.Print(map[string]any{"dry_run": true, "would_protect": added, "losses": losses}, func(w io.Writer) {
		output.Row(w, "would protect "+cmp.Or(added.String(), "nothing new"))
		for line := range strings.SplitSeq(lossesText(losses), "\n") {
			output.Row(w, line)
		}
	})
}

func (o *protectOptions) losses(ctx context.Context, r *setup.Directory, added dsv.Protected) ([]preflight.Loss, error) {
	listing, err := listAccessOf(ctx, o.app, r)
	if err != nil {
		return nil, fmt.Errorf("cannot list who loses access, because that needs a token of this cluster with the observe right: %v", err)
	}
	return preflight.Losses(listing, added), nil
}

func (o *protectOptions) noteSeenValues(prefixes dsv.Protected) {
	o.app.Note("Replace the existing values, because nodes have seen them. To list those that you have not replaced yet, run this in an end-to-end context:")
	now := dsv.Time{Time: time.Now()}
	for _, prefix := range prefixes {
		o.app.Note("  dsvctl secret list -r -n %s --deleted --written-before %v", setup.ShellWord(cmp.Or(prefix, "/")), now)
	}
}

// noteNamesakes names the secrets that are spelled like a prefix in Vault's paths, and lie outside it.
func (o *protectOptions) noteNamesakes(prefixes dsv.Protected) {
	for _, prefix := range prefixes {
		if strings.Contains(prefix, "/") {
			o.app.Note("A prefix is a namespace. A secret %s:%s, which Vault's clients call %s, stays unprotected.",
				path.Dir(prefix), path.Base(prefix), prefix)
		}
	}
}
