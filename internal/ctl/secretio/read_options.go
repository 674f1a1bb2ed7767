package secretio

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/resolve"
)

// ReadOptions are the flags of the commands that read secrets. Each command adds those that it takes.
type ReadOptions struct {
	At          cmdutil.Instant
	Consistency dsv.Consistency
	Fallbacks   []dsv.Namespace // see TakesLayers
	Pinned      bool            // as in resolve.Options
	warned      sync.Once       // see Get
}

// ConsistencyFlag adds --consistency to a command that reads.
func (o *ReadOptions) ConsistencyFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar((*string)(&o.Consistency), "consistency", "", "strict (default), index or local")
	lookup.CompleteWords(cmd, "consistency", "strict", "index", "local")
}

// AtFlag adds --at to a command that reads.
func (o *ReadOptions) AtFlag(cmd *cobra.Command, usage string) {
	cmd.Flags().Var(&o.At, "at", usage+": "+cmdutil.InstantForms)
}

// Get reads a secret as --at and --consistency say, or a version of it. It warns once if an answer for an instant is not final.
func (o *ReadOptions) Get(ctx context.Context, a *cmdutil.App, c *client.Client, p dsv.Path, version uint64) (dsv.Found, error) {
	found, err := c.Get(ctx, p, &dsv.ReadOptions{Version: version, At: o.At.Time, Consistency: o.Consistency})
	o.warnIfNotFinal(a, found.NotFinal)
	if e, ok := errors.AsType[*dsv.Error](err); ok && e.Code == dsv.CodeNotFound && !o.At.IsZero() {
		dated := *e // The secret may well exist now, so the message names the time that --at stood for.
		dated.Detail = "the secret had no readable version at " + output.FormatTime(dsv.Time{Time: o.At.Time})
		if e.Gone != "" {
			dated.Detail = "the secret that had this name at " + output.FormatTime(dsv.Time{Time: o.At.Time}) + " " + e.Gone.Phrase(e.MovedTo)
		}
		return found, &dated
	}
	return found, err
}

func (o *ReadOptions) warnIfNotFinal(a *cmdutil.App, isNotFinal bool) {
	if isNotFinal {
		o.warned.Do(func() { a.Note(resolve.NotFinalWarning) })
	}
}

// SplayUsage is the usage of --splay.
const SplayUsage = "with --watch: wait a random time up to this long after a change, so that instances take turns"

// CheckWatch refuses flags that do not go with --watch, or that need it.
func (o *ReadOptions) CheckWatch(watch bool, splay time.Duration) error {
	switch {
	case splay < 0, splay > 0 && !watch:
		return cmdutil.Usage("--splay takes a time like 30s, and needs --watch")
	case watch && !o.At.IsZero():
		return cmdutil.Usage("the values of --at never change: leave out --watch")
	case watch && o.Consistency == dsv.Local:
		return cmdutil.Usage("--watch could miss a change with --consistency local")
	}
	return nil
}

// lookup returns the namespaces, the time and the consistency with which the references of a template are resolved.
func (o *ReadOptions) lookup(a *cmdutil.App) resolve.Options {
	return resolve.Options{Namespace: a.Namespace, Fallbacks: o.Fallbacks, At: o.At.Time, Consistency: o.Consistency, Pinned: o.Pinned}
}

// LookupFor is like lookup, for the template in a file. It refuses this project's namespace if the file belongs to
// another project.
func (o *ReadOptions) LookupFor(a *cmdutil.App, template string) resolve.Options {
	options := o.lookup(a)
	options.Check = a.CheckCluster
	options.Namespace = func() (dsv.Namespace, error) {
		if err := a.Settings.CheckTemplate(template); err != nil {
			return dsv.Namespace{}, err
		}
		return a.Namespace()
	}
	return options
}
