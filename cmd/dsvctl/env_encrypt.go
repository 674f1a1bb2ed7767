package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/cli/outfile"
	"github.com/dsvault/dsv/internal/cli/terminal"
	"github.com/dsvault/dsv/internal/dotenv"
	"github.com/dsvault/dsv/internal/lists"
)

func envEncrypt(a *app) *cobra.Command {
	s := storing{plain: true}
	var names, except []string
	var all bool
	cmd := a.remote(&cobra.Command{
		Use: "encrypt FILE|-", Short: "Store the secrets of a .env file, and leave their names in it", Args: args(1, 1),
		Long: `Store the value of every enc(NAME) as a secret, all or none, and turn the file
into a template: enc(NAME) becomes secret(NAME). With --all or --names, plain
lines NAME=value are stored too. The template goes where --in-place or
--template-out say, or else to standard output if that is no terminal.

A secret that exists with the same value is skipped, so an interrupted run can
be repeated. A secret that exists with another value is an error, unless
--update is given. dsvctl env diff shows the differences first.

Nothing is stored or changed if:
  - a name or pattern of --names matches no value;
  - .env parsers disagree about a value, as for p@ss$word#1 (see --literal);
  - a secret's value is not safe beside the text around it;
  - sops or a similar tool has encrypted the file or a value.

A warning lists the comments and values that stay readable. Check that none of
them is secret. To store only a part of a value, write enc(NAME) in its place.`,
		Example: "  dsvctl env encrypt -n team-a/app .env.dsv --all --in-place",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		names, err1 := trimNames("--names", names)
		except, err2 := trimNames("--except", except)
		if err := cmp.Or(err1, err2); err != nil {
			return err
		}
		e, values, err := a.marked(cmd.Context(), list[0], &s, all, names, except)
		if err != nil {
			return err
		}
		if e.stores() && !s.keepsTemplate() && e.name != "-" && terminal.Is(a.stdout) { // a user who only wants a preview would store the values and leave them in the file
			return usage("nothing is stored yet: give --in-place to put the template in the place of " + e.name + ", or --template-out FILE")
		}
		return a.encrypt(cmd, c, e, &s, values)
	})
	s.register(a, cmd)
	cmd.Flags().BoolVar(&all, "all", false, "store all plain values")
	cmd.Flags().StringSliceVar(&names, "names", nil, "store the plain values of these names; a pattern like 'DB_*' stands for all that match")
	cmd.Flags().StringSliceVar(&except, "except", nil, "with --all or --names: the values of these names or patterns are no secrets, and stay readable")
	cmd.MarkFlagsMutuallyExclusive("all", "names")
	return cmd
}

// marked reads the file and, where asked, takes its plain values as enc().
func (a *app) marked(ctx context.Context, name string, s *storing, all bool, names, except []string) (*envFile, map[string]dsv.Secret, error) {
	if !all && len(names) == 0 && len(except) > 0 {
		return nil, nil, usage("--except needs --all or --names, so nothing was stored or written")
	}
	values, err := s.read(ctx, a)
	if err != nil {
		return nil, nil, err
	}
	read := a.readEnv
	if s.plain {
		read = a.readEnvToStore
	}
	e, err := read(ctx, name)
	if err != nil || !all && len(names) == 0 {
		return e, values, err
	}
	found, faults := e.named("--names", names)
	except, more := e.named("--except", except)
	if faults = append(faults, more...); len(faults) > 0 {
		return nil, nil, dotenv.Refusal(name, faults)
	}
	found = slices.DeleteFunc(found, func(n string) bool { return slices.Contains(except, n) })
	var pick func(string) bool
	if !all && len(found) == 0 {
		return nil, nil, usage("--except leaves nothing of --names, so nothing was stored or written")
	} else if !all {
		pick = func(n string) bool { return slices.Contains(found, n) }
	}
	m, faults := e.file.Mark(pick, s.literal, except...)
	if len(faults) == 0 {
		faults = e.notStored(names, found, m.Left)
	}
	if len(faults) > 0 {
		return nil, nil, dotenv.Refusal(name, a.blameCiphertext(e.file, faults))
	}
	a.tellLines("left as it is", m.Left)
	a.tellLines("note", m.Settled)
	a.tellRequoted(m.Requoted)
	for n, v := range m.Values {
		if _, twice := values[n]; twice {
			return nil, nil, usage("value of " + n + " is given and stands in the file too")
		}
		values[n] = v
	}
	was := e.was
	if e, err = a.parseEnv(name, m.Text); err == nil {
		e.was = was
	}
	return e, values, err
}

// trimNames reads the list of a flag, in which blanks may stand beside commas.
func trimNames(flag string, names []string) ([]string, error) {
	out := lists.Map(names, strings.TrimSpace)
	if slices.Contains(out, "") {
		return nil, usage(flag + " has an empty name: write " + flag + " A,B")
	}
	return out, nil
}

// named lists the names in e that have a value and match one of names, which may be patterns. A name
// or pattern without a match is a fault.
func (e *envFile) named(flag string, names []string) (found []string, faults []dsv.Fault) {
	for _, n := range names {
		before := len(found)
		for _, x := range e.file.Assignments() {
			match, err := path.Match(strings.ReplaceAll(n, "[", `\[`), x.Name)
			if err != nil {
				return nil, []dsv.Fault{{Name: n, Code: dsv.CodeInvalid, Detail: "is no pattern: write it like DB_*"}}
			}
			if match && !x.Alone {
				found = append(found, x.Name)
			}
		}
		if len(found) == before {
			faults = append(faults, dsv.Fault{Name: n, Code: dsv.CodeInvalid, Detail: "has no value in " + e.name + ": check how the name is written" + withoutIt + flag})
		}
	}
	return found, faults
}

const withoutIt = "; to go on without it, leave it out of "

// notStored returns a fault for each found name whose value would stay in the file, whole or in part.
// left lists the plain values that cannot be stored; they are no fault if only a pattern matched them, and others too.
// NAME=secret(NAME) is no fault either, so that a command can be run again.
func (e *envFile) notStored(names, found []string, left []dsv.Fault) []dsv.Fault {
	var faults []dsv.Fault
	storable := slices.ContainsFunc(found, func(n string) bool {
		return !slices.ContainsFunc(left, func(f dsv.Fault) bool { return f.Name == n })
	})
	for _, f := range left {
		if slices.Contains(names, f.Name) || len(names) > 0 && !storable {
			f.Detail += withoutIt + "--names"
			faults = append(faults, f)
		}
	}
	for _, x := range e.file.Assignments() {
		if slices.Contains(found, x.Name) && !x.Alone && !x.Plain && !x.Own {
			faults = append(faults, dsv.Fault{Line: x.Line, Name: x.Name, Code: dsv.CodeInvalid, Detail: "has a reference in its value: only a plain value can be stored" + withoutIt + "--names"})
		}
	}
	return faults
}

// unfit has a fault for each line that run would refuse with the values that are to be stored. every
// is true with --all.
func (e *envFile) unfit(template []byte, every bool) []dsv.Fault {
	file, faults := dotenv.Parse(template)
	was, _ := dotenv.Parse(e.was)
	if len(faults) > 0 || was == nil {
		return faults
	}
	full := file.WithVariables(func(r dotenv.Ref) (dsv.Secret, bool) {
		if v, ok := e.lookup(r); ok && !r.HasDefault {
			return v, true
		}
		return dsv.SecretOf([]byte("x")), true
	}, func(string) (string, bool) { return "", false })
	_, faults = full.Variables()
	for i, f := range faults {
		n := slices.IndexFunc(file.Assignments(), func(x dotenv.Assignment) bool { return x.Line == f.Line })
		faults[i].Line = was.Assignments()[n].Line // a key above may have had many lines
		if f.Code == dsv.CodeInvalid {
			create := "dsvctl secret create -n " + cmp.Or(e.ns.String(), "NAMESPACE") + " " + f.Name
			faults[i].Detail += " (" + create + ")"
			used := was.Needs([]string{f.Name})[1:]
			if len(used) > 0 && every {
				faults[i].Detail = fmt.Sprintf("is made of %s: if none of that is secret, give --except %[1]s. "+
					"Else run %s, and write %s=secret(%[3]s)", strings.Join(used, ","), create, f.Name)
			}
		}
	}
	return faults
}

// tellRest lists what can still be read in a template.
func (a *app) tellRest(name string, template []byte, stored []dotenv.Store) {
	file, faults := dotenv.Parse(template)
	if len(faults) > 0 {
		return
	}
	texts := file.PlainValues()
	for _, x := range file.Assignments() {
		for _, s := range stored {
			if s.Value.Len() >= 6 && bytes.Contains(texts[x.Name], s.Value.Reveal()) { // shorter ones meet by chance
				a.note("WARNING: line %d: %s still holds the value of %s", x.Line, x.Name, s.Key)
			}
		}
	}
	if len(stored) > 0 && strings.HasPrefix(filepath.Base(name), ".env") && !slices.Contains([]string{".dsv", ".template", ".tpl", ".example"}, filepath.Ext(name)) {
		a.note("WARNING: a program that reads %s by itself takes the text secret(NAME) for the value. Give the file a name that no program reads: mv %[1]s %[1]s.dsv", name)
	}
	if plain := file.Plain(); len(plain) > 0 {
		a.note("WARNING: check that none of this is secret, which stays readable in %s: %s. Store values with --names NAME, and remove secrets from comments", name, strings.Join(plain, ", "))
	}
}

func (a *app) encrypt(cmd *cobra.Command, c *client.Client, e *envFile, s *storing, values map[string]dsv.Secret) error {
	plan, err := a.plan(cmd.Context(), e, s, values)
	if err != nil {
		return err
	}
	defer plan.Wipe()
	switch {
	case len(plan.Stores) > 0:
	case len(e.file.References()) == 0 && cmd.Flags().Changed("all"):
		a.note("nothing is stored: %s has no value to store", e.name)
	case cmd.Flags().Changed("all") || cmd.Flags().Changed("names"):
		a.note("nothing is left to store: what was asked for is secret() already")
	default:
		a.note("nothing is stored: %s has no enc(), and plain values are stored only with --all or --names", e.name)
	}
	if faults := e.unfit(plan.Template, cmd.Flags().Changed("all")); len(faults) > 0 {
		return dotenv.Refusal(e.name, faults)
	}
	file, err := s.prepare(cmd.Context(), e, plan.Template)
	if err != nil {
		return err
	}
	defer file.Drop()
	if err := a.store(cmd.Context(), c, e, plan); err != nil {
		return err
	}
	name := "the template"
	if file != nil {
		name = file.Name()
	}
	a.tellRest(name, plan.Template, plan.Stores)
	if e.name != "-" && !outfile.Same(name, e.name) && !bytes.Equal(plan.Template, e.was) {
		a.note("%s was not changed, and the values in it can still be read: --in-place changes it", e.name)
	}
	if file == nil {
		return a.data(plan.Template)
	}
	return a.commitTemplate(file, plan.Template)
}
