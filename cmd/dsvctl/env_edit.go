package main

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/cli/terminal"
	"github.com/dsvault/dsv/internal/dotenv"
	"github.com/dsvault/dsv/internal/textfile"
)

func envEdit(a *app) *cobra.Command {
	var dir string
	var literal bool
	cmd := a.remote(&cobra.Command{
		Use: "edit [FILE]", Short: "Change the secrets of a template, or of the namespace, in $EDITOR", Args: args(0, 1),
		Long: `Open a template in $VISUAL or $EDITOR, with each NAME=secret(NAME) showing its
value. Without FILE, open all secrets of the namespace.

When the editor exits, changed values get new versions and new lines become
secrets, all or none. FILE is then a template again. Comments and plain values
stay readable. Removing a line does not delete its secret. If someone else has
changed one of the same secrets meanwhile, nothing is stored.

The values are kept in a folder in memory, which is removed at the end. An
editor may keep copies elsewhere: for vim, set EDITOR='vim -i NONE'.`,
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		ctx := cmd.Context()
		e, err := a.runFile(ctx, c, cmp.Or(list...), nil)
		if err != nil {
			return err
		}
		got, err := a.resolve(ctx, c, e, dotenv.Plan{}, dsv.EnvRequest{Answer: dsv.AnswerValues})
		if err != nil {
			return err
		}
		a.waiting.End()
		signal.Notify(make(chan os.Signal, 1), os.Interrupt, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGTERM) // the folder must go
		if dir, err = a.privateDir(dir, "dsv-"); err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		opened, names := e.file.Opened(e.lookup)
		ed := edit{a: a, c: c, old: e, read: got.References, opened: names, literal: literal}
		path := filepath.Join(dir, "secrets.env")
		if err := os.WriteFile(path, opened, 0o600); err != nil {
			return err
		}
		for {
			editor := exec.Command("sh", "-c", "trap : INT; "+cmp.Or(a.getenv("VISUAL"), a.getenv("EDITOR"), "vi")+` "$1"`, "sh", path)
			editor.Stdin, editor.Stdout, editor.Stderr = a.stdin, a.stdout, a.stderr
			err := editor.Run()
			text, unread := textfile.Read(path)
			ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM) // an earlier Ctrl-C was meant for the editor
			defer stop()
			switch err = cmp.Or(err, unread); {
			case err != nil:
				return exitError(a.report(ctx, usage("the editor has failed ("+err.Error()+"); nothing was stored")))
			case bytes.Equal(text, textfile.Decode(opened)) || len(bytes.TrimSpace(text)) == 0:
				a.note("nothing was changed. An editor with a window must wait: set EDITOR='code --wait'")
				return nil
			}
			code := a.report(ctx, ed.save(ctx, text))
			if code == exitOK || !terminal.Is(a.stdin) || ctx.Err() != nil {
				return exitError(code)
			}
			if answer, err := a.line(ctx, "Edit again? If not, the changes that are not stored are gone. [Y/n] "); err != nil || answer != "" && answer[0]|' ' != 'y' {
				return exitError(code)
			}
		}
	})
	cmd.Flags().StringVar(&dir, "temp-dir", "", "folder for the values, which should be in memory (default $XDG_RUNTIME_DIR or /dev/shm)")
	cmd.Flags().BoolVar(&literal, "literal", false, "store ambiguous values as they are written; single quotes do that too")
	return cmd
}

// edit is a file in the editor.
type edit struct {
	a       *app
	c       *client.Client
	old     *envFile
	read    []dsv.Reference // of old
	opened  []string        // names whose values were shown
	literal bool
}

// own returns what was read for the line name=secret(name), nil if old has no such line.
func (ed *edit) own(name string) *dsv.Reference {
	for _, x := range ed.old.file.Assignments() {
		for i, r := range ed.read {
			if x.Name == name && x.Own && r.Line == x.Line && r.Reference == "secret("+name+")" {
				return &ed.read[i]
			}
		}
	}
	return nil
}

// plan turns the editor's text into a file with enc() for each value that is secret.
func (ed *edit) plan(ctx context.Context, text []byte) (e *envFile, plan dotenv.Plan, err error) {
	if e, err = ed.a.parseEnv(ed.old.name, text); err != nil {
		return nil, plan, err
	}
	was, now := ed.old.file.PlainValues(), e.file.PlainValues()
	readable := func(name string) bool { // or empty, and still so
		return slices.ContainsFunc(ed.old.file.Assignments(), func(x dotenv.Assignment) bool { return x.Name == name && x.Plain }) && (len(was[name]) > 0 || len(now[name]) == 0)
	}
	m, faults := e.file.Mark(func(name string) bool { return !readable(name) }, ed.literal)
	for _, x := range e.file.Assignments() {
		f := dsv.Fault{Line: x.Line, Name: x.Name, Code: dsv.CodeInvalid}
		if refs := ed.old.file.Only([]string{x.Name}).References(); x.Plain && len(refs) > 0 && ed.own(x.Name) == nil {
			f.Detail = "had " + refs[0].String() + ", which is not changed from here: put that back, and use dsvctl secret update"
		} else if ed.old.made && !x.Plain && (!x.Own || ed.own(x.Name) == nil) {
			f.Detail = "has no plain value, and there is no file to keep such a line in"
		}
		if f.Detail != "" {
			faults = append(faults, f)
		}
	}
	if faults = append(faults, m.Left...); len(faults) > 0 {
		return nil, plan, dotenv.Refusal(e.name, faults)
	}
	ed.a.tellLines("note", m.Settled)
	if e, err = ed.a.parseEnv(e.name, m.Text); err == nil {
		plan, err = ed.a.plan(ctx, e, &storing{literal: ed.literal, typed: true}, m.Values)
	}
	if err != nil {
		return nil, plan, err
	}
	e.was = text
	if faults = append(e.unfit(plan.Template, false), ed.leaks(plan.Template, ed.old.known, e.known)...); len(faults) > 0 {
		err = dotenv.Refusal(e.name, faults)
	}
	return e, plan, err
}

// leaks has a fault for each of the secrets that the new template shows more often than the old one, as in
// a line that was made a comment. A short value counts where it stands like one.
func (ed *edit) leaks(template []byte, secrets ...map[string]dsv.Secret) (faults []dsv.Fault) {
	for _, known := range secrets {
		for id, v := range known {
			if !ed.old.made && slices.ContainsFunc(strings.FieldsFunc(string(v.Reveal()), func(r rune) bool { return strings.ContainsRune("\r\n\"'\\$`", r) }), func(piece string) bool {
				pattern := regexp.QuoteMeta(strings.ToValidUTF8(piece, "?"))
				if len(piece) < 6 {
					pattern = `(?m)(=["']?|#.* )` + pattern + `["']?\s*$`
				}
				shows := regexp.MustCompile(pattern)
				return len(shows.FindAll(template, -1)) > len(shows.FindAll(ed.old.was, -1))
			}) {
				faults = append(faults, dsv.Fault{Name: id, Code: dsv.CodeInvalid, Detail: "would be readable in " + ed.old.name + ": take its value out of the comment or plain line. History keeps old values"})
			}
		}
	}
	return faults
}

// keepsMark reports whether an update puts a JSON object in the place of one that is marked as such.
func (ed *edit) keepsMark(ctx context.Context, update dsv.Op) (bool, error) {
	if !dotenv.IsObject(update.Value) {
		return false, nil
	}
	old, err := ed.c.Get(ctx, dsv.Path{NS: ed.old.ns, Key: update.Key}, nil)
	old.Value.Wipe()
	return old.JSON, err
}

// save stores what the editor's text has changed, and writes the template.
func (ed *edit) save(ctx context.Context, text []byte) error {
	a := ed.a
	e, plan, err := ed.plan(ctx, text)
	if err != nil {
		return err
	}
	a.update = true
	now, err := a.resolve(ctx, ed.c, e, plan, dsv.EnvRequest{Answer: dsv.AnswerNothing, DryRun: true})
	if err != nil && (now.References == nil || slices.ContainsFunc(now.Faults, func(f dsv.Fault) bool { return f.Code != dsv.CodeDenied })) { // rights count for what has changed
		return err
	}
	var ops []dsv.Op
	var faults []dsv.Fault
	for _, st := range plan.Stores {
		op, own := dsv.Op{Kind: dsv.OpCreate, Key: st.Key, Value: st.Value, IfVersion: new(uint64)}, ed.own(st.Key.String())
		if was, _ := ed.old.lookup(dotenv.Ref{Key: st.Key}); own != nil && was.Equal(st.Value) {
			continue
		}
		i := slices.IndexFunc(e.file.References(), func(r dotenv.Ref) bool { return r.Kind != dotenv.Secret && r.Key == st.Key })
		switch f := (dsv.Fault{Line: st.Line, Name: st.Key.String(), Code: dsv.CodeVersionMismatch}); {
		case own == nil && now.References[i].Version > 0:
			f.Detail = "exists already: write secret(" + f.Name + "), or take another name"
			faults = append(faults, f)
		case own != nil && own.Version != now.References[i].Version:
			f.Detail, own.Version = "was changed by somebody else meanwhile: if you save it again, your value replaces theirs", now.References[i].Version
			faults = append(faults, f)
		case own != nil && own.Version > 0:
			op.Kind, op.IfVersion = dsv.OpUpdate, &own.Version
			if op.JSON, err = ed.keepsMark(ctx, op); err != nil {
				return err
			}
		}
		ops = append(ops, op)
	}
	if len(faults) > 0 {
		return dotenv.Refusal(e.name, faults)
	}
	s := storing{inPlace: !ed.old.made}
	file, err := s.prepare(ctx, ed.old, plan.Template)
	if err != nil {
		return err
	}
	defer file.Drop()
	if len(ops) > 0 {
		if _, err := ed.c.Batch(ctx, e.ns, ops, nil); err != nil {
			return err
		}
	}
	for _, op := range ops {
		a.note("%sd %s:%s", op.Kind, e.ns, op.Key)
	}
	for _, name := range ed.opened {
		if _, kept := e.file.PlainValues()[name]; !kept {
			a.note("%s stays in %s: dsvctl secret delete removes it", name, ed.old.ns)
		}
	}
	if file == nil {
		a.tellCutOff(plan.Template)
		return nil
	}
	a.tellRest(file.Name(), plan.Template, plan.Stores)
	return a.commitTemplate(file, plan.Template)
}
