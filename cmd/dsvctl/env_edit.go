package main

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/dotenv"
)

func envEdit(a *app) *cobra.Command {
	var dir string
	cmd := a.remote(&cobra.Command{
		Use: "edit [FILE]", Short: "Change the secrets of a template, or of the namespace, in $EDITOR", Args: args(0, 1),
		Long: `Open a template in $VISUAL or $EDITOR, with the value in each line NAME=secret(NAME). When the editor ends,
changed values get new versions and new lines become secrets, all or none, and FILE is a template again.
Lines that were readable stay so. A line that you remove leaves its secret as it is. If somebody else has changed
one of the same secrets meanwhile, nothing is stored. Without FILE it opens all secrets of the namespace.
The values lie in a folder in memory, which is removed at the end. An editor may keep copies elsewhere: for vim,
set EDITOR='vim -i NONE'.`,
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
		if dir = cmp.Or(dir, memoryDir(a.getenv("XDG_RUNTIME_DIR"), "/dev/shm")); dir == "" {
			return usage("this machine has no folder in memory for the values: make a RAM disk, and name it with --temp-dir")
		}
		signal.Notify(make(chan os.Signal, 1), os.Interrupt, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGTERM) // the folder must go
		if dir, err = os.MkdirTemp(dir, "dsv-"); err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		opened, names := e.file.Opened(e.lookup)
		path := filepath.Join(dir, "secrets.env")
		if err := os.WriteFile(path, opened, 0o600); err != nil {
			return err
		}
		for {
			editor := exec.Command("sh", "-c", cmp.Or(a.getenv("VISUAL"), a.getenv("EDITOR"), "vi")+` "$1"`, "sh", path)
			editor.Stdin, editor.Stdout, editor.Stderr = a.stdin, a.stdout, a.stderr
			err := editor.Run()
			text, unread := os.ReadFile(path)
			if err = cmp.Or(err, unread, ctx.Err()); err != nil {
				return usage("the editor has failed (" + err.Error() + "); nothing was stored")
			}
			if bytes.Equal(text, opened) {
				a.note("nothing was changed. An editor with a window must wait: set EDITOR='code --wait'")
				return nil
			}
			if err = a.saveEdit(ctx, c, e, got.References, names, text); err == nil || !terminal(a.stdin) || ctx.Err() != nil {
				return err
			}
			code := a.report(ctx, err)
			if answer, err := a.line(ctx, "Edit again? If not, your changes are gone. [Y/n] "); err != nil || answer != "" && answer[0]|' ' != 'y' {
				return exitError(code)
			}
		}
	})
	cmd.Flags().StringVar(&dir, "temp-dir", "", "folder for the values, which should be in memory (default $XDG_RUNTIME_DIR or /dev/shm)")
	return cmd
}

// saveEdit stores what the text of old has become. read answers the references of old, and opened are
// the names whose values were shown.
func (a *app) saveEdit(ctx context.Context, c *client.Client, old *envFile, read []dsv.Reference, opened []string, text []byte) error {
	e, err := a.parseEnv(old.name, text)
	if err != nil {
		return err
	}
	m, faults := e.file.Mark(func(name string) bool {
		return !slices.ContainsFunc(old.file.Assignments(), func(x dotenv.Assignment) bool { return x.Name == name && x.Plain })
	}, false)
	if faults = append(faults, m.Left...); len(faults) > 0 {
		return faulty(old.name, faults)
	}
	if e, err = a.parseEnv(old.name, m.Text); err != nil {
		return err
	}
	plan, err := a.plan(ctx, e, &sources{}, m.Values)
	if err != nil {
		return err
	}
	if e.was = text; len(e.unfit(plan.Template, false)) > 0 {
		return faulty(old.name, e.unfit(plan.Template, false))
	}
	var ops []dsv.Op
	for _, st := range plan.Stores {
		op := dsv.Op{Kind: dsv.OpCreate, Key: st.Key, Value: st.Value}
		if i := slices.IndexFunc(read, func(r dsv.Reference) bool { return r.Reference == "secret("+st.Key.String()+")" }); i >= 0 {
			op.Kind, op.IfVersion = dsv.OpUpdate, &read[i].Version
		}
		if was, _ := old.lookup(dotenv.Ref{Key: st.Key}); op.Kind == dsv.OpCreate || !was.Equal(st.Value) {
			ops = append(ops, op)
		}
	}
	t := targets{inPlace: !old.made}
	file, err := t.prepare(ctx, old, plan.Template)
	if err != nil {
		return err
	}
	defer file.drop()
	if len(ops) > 0 {
		if _, err := c.Batch(ctx, e.ns, ops, nil); err != nil {
			if failed := dsv.AsError(err); failed.Index > 0 && failed.Index <= len(ops) {
				failed.Path += ":" + ops[failed.Index-1].Key.String()
			}
			return err
		}
	}
	for _, op := range ops {
		a.note("%sd %s:%s", op.Kind, e.ns, op.Key)
	}
	for _, name := range opened {
		if _, kept := e.file.PlainValues()[name]; !kept {
			a.note("%s stays in %s: dsvctl secret delete removes it", name, old.ns)
		}
	}
	if file == nil {
		return nil
	}
	a.tellRest(file.name, plan.Template, plan.Stores)
	return t.commit(a, file, plan.Template)
}
