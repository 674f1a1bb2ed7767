package main

import (
	"bytes"
	"context"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/cli/outfile"
	"github.com/dsvault/dsv/internal/dotenv"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/textfile"
)

// maxEnvFile bounds a .env file.
const maxEnvFile = 16 << 20

// envFile is a .env file that was read without a fault.
type envFile struct {
	scope
	was  []byte // the text that was read
	file *dotenv.File
	only []string // names to pass, if not all; file has those they need too
}

// readEnv reads FILE or - and refuses it with all its faults.
func (a *app) readEnv(ctx context.Context, name string) (*envFile, error) {
	text, err := a.inputText(ctx, name, "a .env file", maxEnvFile)
	if err != nil {
		return nil, err
	}
	return a.parseEnv(name, text.Reveal())
}

func (a *app) parseEnv(name string, text []byte) (*envFile, error) {
	file, faults := dotenv.Parse(text)
	if len(faults) > 0 {
		return nil, dotenv.Refusal(name, faults)
	}
	s, err := a.newScope(name, file.References())
	if err != nil {
		return nil, err
	}
	return &envFile{scope: s, was: text, file: file}, nil
}

// stores reports whether the file asks to store anything.
func (e *envFile) stores() bool {
	return slices.ContainsFunc(e.file.References(), func(r dotenv.Ref) bool { return r.Kind != dotenv.Secret })
}

// storing are the flags of a command that stores enc()s: where plaintexts come from besides the file, and where the template goes.
type storing struct {
	values  []string // NAME=@FILE or NAME=-
	fromEnv bool
	literal bool // a value is meant as it is written
	typed   bool // the values come from the user's editor, so ciphertext among them is meant
	plain   bool // the command can store the file's plain values

	overwrite   bool
	inPlace     bool
	templateOut string
}

func (s *storing) register(a *app, cmd *cobra.Command) {
	a.allowEmptyFlag(cmd)
	a.allowEncryptedFlag(cmd)
	a.exactFlag(cmd)
	a.updateFlag(cmd)
	cmd.Flags().StringArrayVar(&s.values, "value", nil, "plaintext of enc(NAME): NAME=@FILE, or NAME=- for standard input; repeat for more")
	cmd.Flags().BoolVar(&s.literal, "literal", false, "store ambiguous values as they are written, without expanding $VARIABLES or cutting at #, and name each")
	cmd.Flags().BoolVar(&s.fromEnv, "values-from-env", false, "take missing values of enc() from the environment")
	cmd.Flags().BoolVar(&s.inPlace, "in-place", false, "replace FILE by its template, in which enc() has become secret()")
	cmd.Flags().StringVar(&s.templateOut, "template-out", "", "write the template to this file")
	cmd.Flags().BoolVar(&s.overwrite, "overwrite", false, "replace an output .env file even if it has values that the new one lacks")
	cmd.MarkFlagsMutuallyExclusive("in-place", "template-out")
}

// deliberate reports whether the user has handed in the value of name by itself.
func (s *storing) deliberate(name string) bool {
	return s.typed || slices.ContainsFunc(s.values, func(v string) bool { return strings.HasPrefix(v, name+"=") })
}

func (s *storing) keepsTemplate() bool { return s.inPlace || s.templateOut != "" }

// prepare makes the template's file ready; nil where none was asked for. A file that is to
// be replaced must be as it was read: somebody may have saved it while a prompt waited.
func (s *storing) prepare(ctx context.Context, e *envFile, template []byte) (*outfile.File, error) {
	name := e.name
	switch {
	case s.inPlace && name == "-":
		return nil, usage("standard input cannot be replaced in place: use --template-out")
	case s.inPlace:
		if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
			if now, err := textfile.Read(name); err != nil || !bytes.Equal(now, textfile.Decode(e.was)) {
				return nil, usage(name + " was changed meanwhile: nothing was stored; run it again")
			}
		}
		file, err := outfile.Prepare(ctx, name, len(template), 0)
		if err == nil && file.Stream() != nil {
			file.Drop()
			return nil, usage(name + " is no file that can be replaced in place: use --template-out")
		}
		return file, err
	case s.templateOut != "":
		if err := s.mayReplace(e.was, template); err != nil {
			return nil, err
		}
		return outfile.Prepare(ctx, s.templateOut, len(template), 0)
	}
	return nil, nil
}

// mayReplace refuses to put readable values into the file of --template-out where that has references now. It also refuses
// to put a reference in the place of a plain value there, unless the template's source has that value too.
func (s *storing) mayReplace(source, template []byte) error {
	name := s.templateOut
	old := peek(name)
	was, _ := dotenv.Parse(source) // readEnv has found no fault in it
	next, _ := dotenv.Parse(template)
	if old == nil || next == nil {
		return s.losesNothing(name, template, template)
	}
	references := func(f *dotenv.File, variable string) int { return len(f.Only([]string{variable}).References()) }
	open := lists.Pick(next.Assignments(), func(x dotenv.Assignment) (string, bool) {
		return x.Name, references(next, x.Name) < references(old, x.Name)
	})
	if len(open) > 0 {
		return usage(name + " has secret() for " + strings.Join(open, ", ") + ", and would get readable values there: make your changes in " + name + ", and encrypt that with --in-place")
	}
	there, stored := old.PlainValues(), was.PlainValues()
	replaced := lists.Pick(old.Assignments(), func(x dotenv.Assignment) (string, bool) {
		return x.Name, x.Plain && len(there[x.Name]) > 0 && !bytes.Equal(there[x.Name], stored[x.Name]) && references(next, x.Name) > 0
	})
	return s.losesNothing(name, template, template, replaced...)
}

// losesNothing refuses to replace a .env file that has values which its new text lacks or leaves empty, or those in more.
// Somebody may have added them by hand, and have no other copy.
func (s *storing) losesNothing(name string, text, template []byte, more ...string) error {
	if lost := append(dotenv.Dropped(peekText(name), text, template), more...); len(lost) > 0 && !s.overwrite {
		return usage(name + " has values that would be lost: " + strings.Join(lost, ", ") + ". Move what you need into the template, and store the secrets among it; then give --overwrite")
	}
	return nil
}

// commitTemplate writes the template of what was stored. Where that fails it goes to standard
// output: it must not be lost.
func (a *app) commitTemplate(file *outfile.File, template []byte) error {
	changed, err := file.CommitUnlessChanged(template)
	if changed {
		err = usage(file.Name() + " was changed meanwhile: put the new text into it by hand")
	}
	if err != nil {
		a.note("the secrets are stored, but %s could not be written: its new text is on standard output", file.Name())
		_ = a.data(template)
	}
	return err
}

// read reads what --value names.
func (s *storing) read(ctx context.Context, a *app) (map[string]dsv.Secret, error) {
	out := map[string]dsv.Secret{}
	for _, v := range s.values {
		name, source, ok := strings.Cut(v, "=")
		if !ok || source == "" {
			return nil, usage("value must be NAME=@FILE or NAME=-")
		}
		if _, twice := out[name]; twice {
			return nil, usage("value of " + name + " is given twice")
		}
		value, err := a.value(ctx, source, name)
		if err != nil {
			return nil, err
		}
		out[name] = value
	}
	return out, nil
}
