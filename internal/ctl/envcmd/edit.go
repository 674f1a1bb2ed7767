package envcmd

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/outfile"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/ctl/run"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/ctl/terminal"
)

type editOptions struct {
	storeOptions
	tempDir string
}

func envEdit(a *cmdutil.App) *cobra.Command {
	var o editOptions
	cmd := a.Remote(&cobra.Command{
		Use: "edit [FILE|NS:]", Short: "Change the secrets of a template, or of the namespace, in $EDITOR", Args: cmdutil.Args(0, 1),
		Long: `Open a template in $VISUAL or $EDITOR, with each NAME=secret(NAME) showing its
value. Without FILE, open all secrets of the namespace, or those of NS.

When the editor exits, changed values get new versions and new lines become
secrets, all or none. FILE is then a template again. Comments and plain values
stay readable. Removing a line does not delete its secret. If someone else has
changed one of the same secrets meanwhile, nothing is stored.

The values are kept in a folder in memory, which is removed at the end. Vim and
Neovim start without history, swap, backup and undo files, and nano and Emacs
without your settings. Any other editor may keep copies of its own.` + storingLayersHelp,
		Example: "  dsvctl env edit .env.dsv\n  dsvctl env edit team-a/app:",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		ctx := cmd.Context()
		e, err := o.open(ctx, a, c, cmp.Or(list...))
		if err != nil {
			return err
		}
		ed, err := o.planner(a).Edit(ctx, c, e)
		if err != nil {
			return err
		}
		ed.Approve = func(ctx context.Context, e *resolve.File, values map[dsv.Key]dsv.Secret, isShown func(dsv.Key) bool) error {
			return checkOverrides(ctx, a, c, e, values, isShown, "dsvctl secret put overrides it")
		}
		secretio.NoteOrigins(a, &o.ReadOptions, secretio.OriginsOf(e))
		a.Waiting.Stop()
		a.Credentials(c).Withhold(nil)
		run.SurviveSignals() // The folder must be removed in any case.
		dir, err := run.PrivateDir(a.Getenv, o.tempDir, "dsv-")
		if err != nil {
			return err
		}
		defer disk.RemoveAll(dir)
		path := filepath.Join(dir, "secrets.env")
		if err := os.WriteFile(path, ed.Text, 0o600); err != nil {
			return err
		}
		commit := func(file *outfile.File, template []byte) error { return commitTemplate(a, file, template) }
		for {
			err := run.OpenEditor(a.Getenv, path, a.Streams())
			text, unread := textfile.Read(path)
			ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM) // an earlier Ctrl-C was meant for the editor
			defer stop()
			switch err = cmp.Or(err, unread); {
			case err != nil:
				return exit.Error(a.Report(ctx, cmdutil.Usage("the editor has failed ("+err.Error()+"); nothing was stored")))
			case bytes.Equal(text, textfile.Decode(ed.Text)) || len(bytes.TrimSpace(text)) == 0:
				a.Note("nothing was changed. A graphical editor must wait until you close the file: for example, set EDITOR='code --wait'")
				return o.printWrites(a, nil)
			}
			code := a.Report(ctx, ed.Save(ctx, text, commit))
			if code == exit.OK {
				return o.printWrites(a, ed.Written)
			}
			if !terminal.Is(a.Stdin) || ctx.Err() != nil {
				return exit.Error(code)
			}
			if answer, err := cmdutil.AskLine(ctx, a, "Edit again? If not, your unsaved changes "+
				"are lost. [Y/n] "); err != nil || answer != "" && answer[0]|' ' != 'y' {
				return exit.Error(code)
			}
		}
	})
	cmd.Flags().StringVar(&o.tempDir, "temp-dir", "", "folder for the values, which should be in memory (default $XDG_RUNTIME_DIR or /dev/shm)")
	cmd.Flags().BoolVar(&o.literal, "literal", false, "store ambiguous values as they are written; single quotes do that too")
	o.TakesLayers(a, cmd)
	return cmd
}

// open returns the file that an argument stands for. Any line that is added to it becomes a secret.
func (o *editOptions) open(ctx context.Context, a *cmdutil.App, c *client.Client, arg string) (*resolve.File, error) {
	if ns, ok := secretio.NamespaceForFile(arg); ok {
		if err := a.RefuseEnvironment(arg); err != nil {
			return nil, err
		}
		a.Settings.Namespace = ns
		o.Fallbacks = nil
		arg = ""
	}
	if err := a.Settings.CheckNotPersonal(arg); err != nil {
		return nil, err
	}
	e, err := o.RunFile(ctx, a, c, arg)
	if err == nil && len(e.Parsed.References()) == 0 { // Nobody should type values in vain.
		err = cmp.Or(a.Settings.CheckTemplate(arg), a.Settings.CheckNamespace(a.Settings.Namespace))
	}
	return e, err
}
