package envcmd

import (
	"bytes"
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/envplan"
	"github.com/dsvault/dsv/internal/ctl/outfile"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/ctl/terminal"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

type encryptOptions struct {
	storeOptions
	chosen envplan.Selection
}

func envEncrypt(a *cmdutil.App) *cobra.Command {
	var o encryptOptions
	cmd := a.Remote(&cobra.Command{
		Use: "encrypt [FILE|-]", Short: "Store the secrets of a .env file, and leave their names in it", Args: cmdutil.Args(0, 1),
		Long: `Store the value of every enc(NAME) as a secret, all or none, and turn the file
into a template: enc(NAME) becomes secret(NAME). With --all or --only, plain
lines NAME=value are stored too. The template goes where --in-place or
--template-out say, or else to standard output if that is not a terminal.

A secret that exists with the same value is skipped, so an interrupted run can
be repeated. A secret that exists with another value is an error, unless
--update is given. dsvctl env diff shows the differences first.

Nothing is stored or changed if:
  - a name or pattern of --only matches no value;
  - .env parsers disagree about a value, as for p@ss$word#1 (see --literal);
  - a secret's value is not safe beside the text around it;
  - a stored value would stay readable in another line or in a comment, unless
    it is as ordinary as true, 8080 or shop;
  - sops or a similar tool has encrypted the file or a value.

A warning lists the comments and values that stay readable. Check that none of
them is secret. To store only a part of a value, write enc(NAME) in its place.` + projectHelp + storingLayersHelp,
		Example: "  dsvctl env encrypt -n team-a/app .env.dsv --all --in-place",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		name, err := a.Settings.TemplateOf(list)
		if err != nil {
			return err
		}
		e, values, err := o.marked(cmd.Context(), a, name)
		if err != nil {
			return err
		}
		if e.Stores() && !o.template.KeepsTemplate() && e.Name != "-" && terminal.Is(a.Stdout) {
			// A user who only wants a preview would store the values and leave them in the file.
			return cmdutil.Usage("nothing is stored yet: give --in-place to write the template over " + e.Name + ", or --template-out FILE")
		}
		return o.encrypt(cmd, a, c, e, values)
	})
	o.register(a, cmd)
	o.TakesLayers(a, cmd)
	cmd.Flags().BoolVar(&o.chosen.All, "all", false, "store all plain values")
	cmd.Flags().StringSliceVar(&o.chosen.Names, "only", nil, "store the plain values of these names; a pattern like 'DB_*' stands for all that match")
	cmd.Flags().StringSliceVar(&o.chosen.Except, "except", nil, "with --all or --only: the values of these names or patterns are not secret, and stay readable")
	cmd.MarkFlagsMutuallyExclusive("all", "only")
	return cmd
}

// marked reads the file and, where asked, takes its plain values as enc().
func (o *encryptOptions) marked(ctx context.Context, a *cmdutil.App, name string) (*resolve.File, map[string]dsv.Secret, error) {
	chosen := o.chosen
	if err := cmp.Or(cmdutil.CheckNames("--only", chosen.Names), cmdutil.CheckNames("--except", chosen.Except)); err != nil {
		return nil, nil, err
	}
	if chosen.IsEmpty() && len(chosen.Except) > 0 {
		return nil, nil, cmdutil.Usage("--except needs --all or --only, so nothing was stored or written")
	}
	values, err := o.read(ctx, a)
	if err != nil {
		return nil, nil, err
	}
	e, err := o.ReadEnvToStore(ctx, a, name)
	if err != nil {
		return nil, nil, err
	}
	e.Update = o.update
	marked, err := terminal.Await(ctx, func() (*resolve.File, error) { return o.planner(a).Mark(e, chosen, values) })
	return marked, values, err
}

func (o *encryptOptions) encrypt(cmd *cobra.Command, a *cmdutil.App, c *client.Client, e *resolve.File, values map[string]dsv.Secret) error {
	plan, err := o.planner(a).Plan(cmd.Context(), e, values)
	if err != nil {
		return err
	}
	defer plan.Wipe()
	switch {
	case len(plan.Stores) > 0:
	case len(e.Parsed.References()) == 0 && cmd.Flags().Changed("all"):
		a.Note("nothing is stored: %s has no value to store", e.Name)
	case cmd.Flags().Changed("all") || cmd.Flags().Changed("only"):
		a.Note("nothing is left to store: these lines already use secret()")
	default:
		a.Note("nothing is stored: %s has no enc(), and plain values are stored only with --all or --only", e.Name)
	}
	if faults := envplan.RunFaults(e, plan.Template, cmd.Flags().Changed("all")); len(faults) > 0 {
		return dotenv.Refusal(e.Name, faults)
	}
	if err := envplan.CheckUnreadable(e, plan.Template, plan.Stores); err != nil {
		return err
	}
	if err := o.approve(cmd.Context(), a, c, e, plan); err != nil {
		return err
	}
	file, err := o.template.Prepare(cmd.Context(), e, plan.Template)
	if err != nil {
		return err
	}
	defer file.Discard()
	writes, err := e.Store(cmd.Context(), c, a.Note, plan)
	if err != nil {
		return err
	}
	name := "the template"
	if file != nil {
		name = file.Name()
	}
	envplan.WarnOfReadable(a.Note, name, plan.Template, plan.Stores)
	if e.Name != "-" && !outfile.Same(name, e.Name) && !bytes.Equal(plan.Template, e.Original) {
		a.Note("%s was not changed, and the values in it can still be read: --in-place changes it", e.Name)
	}
	if file == nil {
		return a.Write(plan.Template)
	}
	isStream := file.Stream() != nil // It may be standard output.
	if err := commitTemplate(a, file, plan.Template); err != nil || isStream {
		return err
	}
	return o.printWrites(a, writes)
}
