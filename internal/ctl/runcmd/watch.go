package runcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/preflight"
	"github.com/dsvault/dsv/internal/ctl/run"
)

type watchOptions struct {
	recursive bool
	command   string
}

// NewWatch returns the command dsvctl watch.
func NewWatch(a *cmdutil.App) *cobra.Command {
	var o watchOptions
	cmd := a.Remote(&cobra.Command{
		Use: "watch [NS]", Short: "Print each change of a secret, or run a command for it", Args: cmdutil.Args(0, 1),
		ValidArgsFunction: lookup.CompleteNamespaces(a),
		Long: `Print a line for each secret that changes from now on, or with -o json an object
on each line. No value is read: the watch right is enough. With --recursive, /
stands for all namespaces. After an outage, it continues where it stopped.
Without NS and --recursive, it watches all layers of the environment.

The events are changed, deleted, expired and purged. Quick changes of one secret
may give one event. A "missed" event has no key, and means that any secret may
have changed. With the history right, a line ends with the author, except for an
expiry or a change of labels or limits.

--exec runs a shell command for each event, one at a time, with DSV_WATCH_EVENT,
DSV_WATCH_NAMESPACE, DSV_WATCH_KEY, DSV_WATCH_VERSION, DSV_WATCH_AUTHOR and
DSV_WATCH_AUTHOR_NAME. It does not get dsvctl's token. If it fails, dsvctl warns
and continues.`,
		Example: "  dsvctl watch -r team-a\n  dsvctl watch -r team-a --exec 'logger \"$DSV_WATCH_KEY $DSV_WATCH_EVENT\"'",
	}, func(cmd *cobra.Command, c *client.Client, list []string) (err error) {
		if len(list) > 0 {
			a.Settings.Namespace = cmdutil.BareNamespace(list[0])
		}
		w := run.Watcher{Client: c, Below: o.recursive, Note: a.Note}
		w.OnHidden = func(view preflight.Protection, tree string) { lookup.WarnOfHidden(a, view, tree) }
		everything := o.recursive && (a.Settings.Namespace == "/" || a.Settings.Namespace == "" && len(list) == 0)
		if !everything {
			if w.Namespace, err = a.Namespace(); err != nil {
				return err
			}
		}
		if len(list) == 0 && !o.recursive {
			layers, err := a.Inherits(cmd.Context(), c, w.Namespace)
			if err != nil {
				return err
			}
			w.IsEnvironment = len(layers) > 0
			if a.Settings.Layers != nil {
				w.Inherits = a.Settings.LayersBelow(w.Namespace.String())
			}
		}
		return o.watch(cmd.Context(), a, &w)
	})
	cmd.Flags().BoolVarP(&o.recursive, "recursive", "r", false, "also the namespaces below, including new ones")
	cmd.Flags().StringVar(&o.command, "exec", "", "run this shell command for each change, and print nothing")
	return cmd
}

func (o *watchOptions) watch(ctx context.Context, a *cmdutil.App, w *run.Watcher) error {
	if err := w.Start(ctx); err != nil {
		return err
	}
	a.Waiting.Stop()
	a.Credentials(w.Client).Withhold(nil)
	lookup.NoteLeftOut(ctx, a, w.Client, w.Namespace.String(), o.recursive)
	a.Note("dsvctl: watching %s", cmp.Or(w.Namespace.String(), "/"))
	return w.Each(ctx, func(change run.Change) error {
		if o.command == "" {
			return printChange(a, change)
		}
		if err := change.Exec(ctx, o.command, a.Stdout, a.Stderr); err != nil && ctx.Err() == nil {
			a.Note("WARNING: the command of --exec has failed for %s:%s: %v", change.Namespace, change.Key, err)
		}
		return nil
	})
}

func printChange(a *cmdutil.App, change run.Change) error {
	switch a.Settings.Output {
	case "json":
		line, err := json.Marshal(change)
		if err != nil {
			return err
		}
		return a.Write(append(line, '\n'))
	case "yaml":
		document, err := output.YAML(change)
		if err != nil {
			return err
		}
		return a.Write(append([]byte("---\n"), document...))
	}
	line := fmt.Sprintf("%s %s %s:%s", output.FormatTime(change.Time), change.Event, cmp.Or(change.Namespace, "/"), change.Key)
	if change.Version > 0 {
		line += fmt.Sprintf(" version %d", change.Version)
	}
	if change.Author != "" { // It comes last, so that the other fields stay where scripts expect them.
		line += " by " + lookup.FormatCaller(change.Author, change.AuthorName)
	}
	return a.Write([]byte(line + "\n"))
}
