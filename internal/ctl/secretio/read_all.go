package secretio

import (
	"cmp"
	"context"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/preflight"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/ctl/secretfile"
	"github.com/dsvault/dsv/internal/ctl/transfer"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// Source says which secrets to read. No other value is read.
type Source struct {
	Namespace string
	OwnOnly   bool // without what the namespace inherits
	Recursive bool // also the namespaces below
	Chosen    transfer.Selection

	// Narrow is nil, or returns those of the chosen names that are needed. It may be called again with other names.
	Narrow func(names []string) ([]string, error)
}

// Snapshot has secrets by name, as KEY or sub/namespace:KEY. Those of one namespace are as of one offset of the log.
type Snapshot map[string]dsv.Found

// Values returns the value of each name.
func (s Snapshot) Values() transfer.Secrets {
	all := transfer.Secrets{}
	for name, found := range s {
		all[name] = found.Value
	}
	return all
}

// Attributes returns what each name has beside its value.
func (s Snapshot) Attributes() map[string]transfer.Attributes {
	all := map[string]transfer.Attributes{}
	for name, found := range s {
		all[name] = transfer.AttributesOf(found)
	}
	return all
}

// Origins returns the layer of each name.
func (s Snapshot) Origins() map[string]string {
	all := map[string]string{}
	for name, found := range s {
		all[name] = found.Namespace
		if sub, _, isBelow := strings.Cut(name, ":"); isBelow {
			all[name] = strings.TrimSuffix(strings.TrimSuffix(found.Namespace, sub), "/")
		}
	}
	return all
}

// detachInherited keeps an export of an environment from being applied over the Kubernetes Secret of a lower layer.
func (s Snapshot) detachInherited(lower []string) {
	for name, layer := range s.Origins() {
		if found := s[name]; slices.Contains(lower, layer) {
			found.Labels = secretfile.WithoutManifest(found.Labels)
			s[name] = found
		}
	}
}

// WrappedFaults returns each [dotenv.WrappedFault].
func (s Snapshot) WrappedFaults() []dsv.Fault {
	return lists.FilterMap(slices.Sorted(maps.Keys(s)), func(name string) (dsv.Fault, bool) { return dotenv.WrappedFault(s[name]) })
}

// ReadAll reads the secrets of a source through its layers, as they are now or were at o.At. It gives all or none, and
// so fails if one has expired. The result is empty only if Narrow has left no name.
func (o *ReadOptions) ReadAll(ctx context.Context, a *cmdutil.App, c *client.Client, from Source) (Snapshot, error) {
	layers := []string{strings.Trim(from.Namespace, "/")}
	if !from.OwnOnly {
		var err error
		if layers, err = o.LayersOf(ctx, a, c, from.Namespace); err != nil {
			return nil, err
		}
	}
	if from.Recursive {
		if err := preflight.CheckNoneHidden(ctx, c, layers...); err != nil {
			return nil, err
		}
	}
	for attempt := 1; ; attempt++ {
		l, err := o.list(ctx, a, c, layers, from.Recursive, false)
		if err == nil && attempt == 1 {
			err = o.noteUnlisted(ctx, a, c, l, from.Recursive)
		}
		if err != nil {
			return nil, err
		}
		all, hasChanged, err := o.readListed(ctx, a, c, l, from)
		if !hasChanged || attempt == resolve.MaxAttempts {
			all.detachInherited(layers[:len(layers)-1])
			return all, err
		}
		a = a.WithStderr(io.Discard) // The notes would be the same.
	}
}

// noteUnlisted says what a listing may lack.
func (o *ReadOptions) noteUnlisted(ctx context.Context, a *cmdutil.App, c *client.Client, l *listing, recursive bool) error {
	if recursive { // lookup.Listed has warned.
		return nil
	}
	for _, layer := range l.layers {
		if err := lookup.WarnOfUnlisted(ctx, a, c, layer, false); err != nil {
			return err
		}
		lookup.NoteLeftOut(ctx, a, c, layer, false)
	}
	return nil
}

// readListed is one attempt of ReadAll. hasChanged says that it has failed for a reason that another may not meet.
func (o *ReadOptions) readListed(
	ctx context.Context, a *cmdutil.App, c *client.Client, l *listing, from Source,
) (_ Snapshot, hasChanged bool, _ error) {
	names, err := o.choose(l, from)
	if err != nil || len(names) == 0 {
		return nil, false, err
	}
	pins, err := o.pinVersions(ctx, a, c, l, names)
	if err != nil {
		return nil, err == resolve.ErrChanged, err
	}
	if len(pins) == 0 {
		return nil, false, o.NothingIn(from.Namespace)
	}
	all, err := o.readPins(ctx, a, c, pins)
	if err != nil { // A write destroys a listed version if max_versions has no room for it.
		return nil, dsv.KindOf(err) == dsv.KindGone || dsv.KindOf(err) == dsv.KindNotFound, err
	}
	return all, false, nil
}

// choose returns the names to read.
func (o *ReadOptions) choose(l *listing, from Source) ([]string, error) {
	names := l.names()
	if len(names) == 0 {
		return nil, o.NothingIn(from.Namespace)
	}
	names, err := from.Chosen.Filter(strings.Trim(from.Namespace, "/"), names)
	if err == nil && len(names) == 0 {
		err = cmdutil.Usage("--except leaves out every secret")
	}
	if err == nil && from.Narrow != nil {
		names, err = from.Narrow(names)
	}
	return names, cmp.Or(err, l.checkFaults(names))
}

func (o *ReadOptions) givenLayers(ns string) []string {
	return append(lists.Map(o.Fallbacks, dsv.Namespace.String), strings.Trim(ns, "/"))
}

// NothingIn returns the error for a namespace that has no secret in any layer.
func (o *ReadOptions) NothingIn(ns string) error {
	where := cmp.Or(strings.Join(o.givenLayers(ns), ","), "/")
	return dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "there is no secret in "+where+": check the namespace, and the time if you gave one")
}

// SelectionFlags adds --only and --except to a command that reads a namespace.
func SelectionFlags(cmd *cobra.Command, chosen *transfer.Selection) {
	cmd.Flags().StringSliceVar(&chosen.Only, "only", nil, "only these keys or patterns, like 'MAIL_*'")
	cmd.Flags().StringSliceVar(&chosen.Except, "except", nil, "leave out these keys or patterns")
}

// RefuseEmptyLists keeps a variable that is not set from selecting every secret.
func RefuseEmptyLists(cmd *cobra.Command) error {
	for _, flag := range []string{"only", "except"} {
		if list, _ := cmd.Flags().GetStringSlice(flag); cmd.Flags().Changed(flag) && len(list) == 0 {
			return cmdutil.Usage("--" + flag + " is empty: is a variable not set?")
		}
	}
	return nil
}
