package envcmd

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/envplan"
	"github.com/dsvault/dsv/internal/ctl/outfile"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/ctl/terminal"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// storeOptions are the flags of a command that stores the enc() values of a file. They say where plaintexts come from
// besides the file, and where the template goes.
type storeOptions struct {
	secretio.EnvOptions
	values   []string // NAME=@FILE or NAME=-
	fromEnv  bool
	literal  bool // a value is meant as it is written
	update   bool
	question cmdutil.Question
	template envplan.Destination
}

func (s *storeOptions) register(a *cmdutil.App, cmd *cobra.Command) {
	s.AllowEmptyFlag(cmd)
	s.AllowEncryptedFlag(cmd)
	s.ExactFlag(cmd)
	secretio.UpdateFlag(cmd, &s.update)
	s.question.Register(a, cmd)
	cmd.Flags().StringArrayVar(&s.values, "value", nil, "plaintext of enc(NAME): NAME=@FILE, or NAME=- for standard input; repeat for more")
	cmd.Flags().BoolVar(&s.literal, "literal", false, "store ambiguous values as they are written, without expanding $VARIABLES or cutting at #, and list them")
	cmd.Flags().BoolVar(&s.fromEnv, "values-from-env", false, "take missing values of enc() from the environment")
	cmd.Flags().BoolVar(&s.template.InPlace, "in-place", false, "replace FILE by its template, in which enc() has become secret()")
	cmd.Flags().StringVar(&s.template.Out, "template-out", "", "write the template to this file")
	cmd.Flags().BoolVar(&s.template.Overwrite, "overwrite", false, "replace an output .env file even if it has values that the new one lacks")
	cmd.MarkFlagsMutuallyExclusive("in-place", "template-out")
}

// planner takes the plaintexts that a file lacks from the environment, where that was asked for, or from a prompt on a terminal.
func (s *storeOptions) planner(a *cmdutil.App) *envplan.Planner {
	missing := func(ctx context.Context, key string) (dsv.Secret, bool, error) {
		switch {
		case s.fromEnv && a.Getenv(key) != "":
			return dsv.SecretOf([]byte(a.Getenv(key))), true, nil
		case terminal.Is(a.Stdin):
			value, err := s.Prompt(ctx, a, key, "--value "+key+"=@FILE")
			return value, true, err
		}
		return dsv.Secret{}, false, nil
	}
	return &envplan.Planner{
		Literal: s.literal, AllowEmpty: s.AllowEmpty, Guard: s.Guard(), Note: a.Note, Missing: missing,
	}
}

// approve makes the last checks before a plan is stored, and asks the user before it replaces several values.
func (s *storeOptions) approve(ctx context.Context, a *cmdutil.App, c *client.Client, e *resolve.File, plan dotenv.Plan) error {
	if len(plan.Stores) == 0 {
		return nil
	}
	if err := cmp.Or(a.Settings.CheckTemplate(s.template.Out), a.Settings.CheckNotPersonal(e.Name)); err != nil {
		return err
	}
	values := map[dsv.Key]dsv.Secret{}
	for _, st := range plan.Stores {
		values[st.Key] = st.Value
	}
	if err := checkOverrides(ctx, a, c, e, values, func(dsv.Key) bool { return s.update }, "--update overrides it"); err != nil {
		return err
	}
	if !s.update || !s.question.IsTyped() {
		return nil
	}
	replaced, err := e.Preview(ctx, c, plan)
	if err != nil || len(replaced) < 2 {
		return err
	}
	return s.question.Ask(e.NS.String(), "this replaces %d values in %s of %s: %s", len(replaced), e.NS, a.ClusterName(), strings.Join(replaced, ", "))
}

// checkOverrides names the values that will hide those of lower layers. It refuses one that differs, unless isMeant allows it.
func checkOverrides(
	ctx context.Context, a *cmdutil.App, c *client.Client, e *resolve.File, values map[dsv.Key]dsv.Secret, isMeant func(dsv.Key) bool, advice string,
) error {
	paths := lists.Map(slices.Collect(maps.Keys(values)), func(key dsv.Key) dsv.Path { return dsv.Path{NS: e.NS, Key: key} })
	overrides, err := secretio.FindOverrides(ctx, a.WithLayers(e.Fallbacks, e.NS), c, paths...)
	if err != nil {
		return err
	}
	unmeant := maps.Clone(overrides)
	maps.DeleteFunc(unmeant, func(p dsv.Path, _ secretio.Override) bool { return isMeant(p.Key) })
	equal, err := unmeant.Equal(ctx, c, func(p dsv.Path) dsv.Secret { return values[p.Key] })
	if err != nil {
		return err
	}
	faults := lists.FilterMap(unmeant.Paths(), func(p dsv.Path) (dsv.Fault, bool) {
		_, isEqual := equal[p]
		return unmeant[p].Fault(p, "to keep it, write secret("+p.Key.String()+"); "+advice), !isEqual
	})
	if len(faults) > 0 {
		return dotenv.Refusal(e.Name, faults)
	}
	overrides.Note(a, "overrides")
	return nil
}

// printWrites prints the result for -o json and yaml. Otherwise the notes have shown it.
func (s *storeOptions) printWrites(a *cmdutil.App, writes []resolve.Write) error {
	if a.Settings.Output == "table" {
		return nil
	}
	return a.Print(map[string]any{"secrets": append([]resolve.Write{}, writes...)}, nil)
}

// commitTemplate writes the template of what was stored. Where that fails it goes to standard
// output: it must not be lost.
func commitTemplate(a *cmdutil.App, file *outfile.File, template []byte) error {
	changed, err := file.CommitUnlessChanged(template)
	if changed {
		err = cmdutil.Usage(file.Name() + " was changed meanwhile: copy the new text into it yourself")
	}
	if err != nil {
		a.Note("the secrets are stored, but %s could not be written: its new text is on standard output", file.Name())
		_ = a.Write(template)
	}
	return err
}

// read reads what --value names.
func (s *storeOptions) read(ctx context.Context, a *cmdutil.App) (map[string]dsv.Secret, error) {
	out := map[string]dsv.Secret{}
	for _, v := range s.values {
		name, source, ok := strings.Cut(v, "=")
		if !ok || source == "" {
			return nil, cmdutil.Usage("value must be NAME=@FILE or NAME=-")
		}
		if _, twice := out[name]; twice {
			return nil, cmdutil.Usage("value of " + name + " is given twice")
		}
		value, err := s.Value(ctx, a, source, name)
		if err != nil {
			return nil, err
		}
		out[name] = value
	}
	return out, nil
}
