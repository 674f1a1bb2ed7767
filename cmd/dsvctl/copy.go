package main

import (
	"cmp"
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/cli/outfile"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/cli/protection"
	"github.com/dsvault/dsv/internal/cli/resolve"
	"github.com/dsvault/dsv/internal/cli/transfer"
)

// readAll reads the secrets of a namespace, as they are or were at o.at; with below also those below it.
func (o *readOptions) readAll(
	ctx context.Context, a *app, c *client.Client, ns string, below bool,
) (_ transfer.Secrets, attrs map[string]transfer.Attributes, _ error) {
	layers := append(lists.Map(o.fallbacks, dsv.Namespace.String), strings.Trim(ns, "/"))
	if below {
		if err := protection.CheckWhole(ctx, c, layers...); err != nil {
			return nil, nil, err
		}
	}
	names, err := o.namesIn(ctx, a, c, layers, below)
	if err != nil {
		return nil, nil, err
	}
	var mu sync.Mutex
	attrs = map[string]transfer.Attributes{}
	all, err := transfer.Gather(ctx, a.note, names, func(ctx context.Context, name string) (dsv.Secret, error) {
		p, found, err := o.getFrom(ctx, a, c, layers, name)
		mu.Lock()
		defer mu.Unlock()
		if dsv.CodeOf(err) == dsv.CodeDeleted {
			a.note("WARNING: %s is left out: its version of that time was deleted", p)
		}
		if dsv.CodeOf(err) == dsv.CodeExpired && len(layers) > 1 { // It fails dsvctl run too.
			return dsv.Secret{}, err
		}
		if dsv.KindOf(err) == dsv.KindNotFound { // not at that time, or not any more
			err = nil
		}
		attrs[name] = transfer.AttributesOf(found)
		return found.Value, err
	})
	if err == nil && len(all) == 0 {
		err = dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "there is no secret in "+cmp.Or(strings.Join(layers, ","), "/")+": check the namespace, and the time if you gave one")
	}
	return all, attrs, err
}

// namesIn returns the names that any of the layers has, as KEY or sub/namespace:KEY.
func (o *readOptions) namesIn(ctx context.Context, a *app, c *client.Client, layers []string, below bool) (names []string, _ error) {
	for _, ns := range layers {
		// At an earlier time, the names that were purged or moved since may have had values.
		options := dsv.ListOptions{Deleted: true, SyncMarks: !o.at.IsZero(), Consistency: o.how}
		list, err := a.names(ctx, c, ns, below, options)
		if err == nil && !below { // With below, names has warned.
			err = a.warnOfUnlisted(ctx, c, ns, false)
		}
		if err != nil {
			return nil, err
		}
		if o.at.IsZero() {
			list = a.onlyLive(list)
		}
		if len(list) == 0 && len(layers) > 1 {
			a.note("WARNING: there is no secret in %s: check the namespace", ns)
		}
		for _, n := range list {
			names = append(names, strings.TrimLeft(strings.TrimPrefix(n.Namespace, ns)+":"+n.Key, "/:"))
		}
		a.noteLeftOut(ctx, c, ns, below)
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// getFrom reads a name from the last layer that has it. As in dsvctl run, only a secret that does not exist gives way
// to an earlier layer, and not one that has expired or may not be read.
func (o *readOptions) getFrom(ctx context.Context, a *app, c *client.Client, layers []string, name string) (p dsv.Path, found dsv.Found, err error) {
	var overrides []resolve.Override
	for _, layer := range slices.Backward(layers) {
		if p, err = transfer.Under(layer, name); err == nil {
			found, err = o.get(ctx, a, c, p, 0)
		}
		if dsv.CodeOf(err) != dsv.CodeNotFound {
			break
		}
		e := dsv.AsError(err)
		overrides = append(overrides, resolve.Override{Path: p, Gone: e.Gone, MovedTo: e.MovedTo})
	}
	switch {
	case err == nil:
		err = resolve.GiveWay(a.note, overrides, p.NS)
	case dsv.CodeOf(err) == dsv.CodeNotFound:
		resolve.TellLeftOut(a.note, overrides...)
	}
	return p, found, err
}

// storeOptions are the flags of the commands that store many secrets.
type storeOptions struct {
	update, dry bool
	copiedFrom  string // see transfer.Target
}

func (o *storeOptions) register(cmd *cobra.Command) {
	updateFlag(cmd, &o.update)
	cmd.Flags().BoolVar(&o.dry, "dry-run", false, "store nothing, and list what would be new, changed or the same")
}

// storeAll stores secrets below ns, or prints what that would do.
func (o *storeOptions) storeAll(
	ctx context.Context, a *app, c *client.Client, from, ns string, all transfer.Secrets, attrs map[string]transfer.Attributes,
) error {
	plan, err := transfer.Target{Client: c, Namespace: ns, CopiedFrom: o.copiedFrom, Update: o.update, Note: a.note}.Check(ctx, from, all, attrs)
	if err != nil {
		return err
	}
	if !o.dry {
		return plan.Store(ctx)
	}
	return a.print(map[string]any{"secrets": plan.Rows}, func(w io.Writer) {
		for _, r := range plan.Rows {
			output.Row(w, r.State, r.Reference)
		}
	})
}

type copyOptions struct {
	readOptions
	storeOptions
	below bool
}

func secretCopy(a *app) *cobra.Command {
	var o copyOptions
	cmd := a.remote(&cobra.Command{
		Use: "copy FROM TO", Short: "Copy a secret, or all of a namespace", Args: args(2, 2), ValidArgsFunction: a.completeKeys,
		Long: `Copy the current value of a secret ([NS:]KEY), or of every secret of a namespace
(NS: with the colon). The history is not copied: dsvctl secret move takes it
along. An interrupted run can be repeated.`,
		Example: "  dsvctl secret copy team-a/app:DB_PASSWORD team-a/jobs:\n  dsvctl secret copy --recursive team-a/staging: team-a/test:",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		ctx := cmd.Context()
		from, whole := strings.CutSuffix(list[0], ":")
		to, sameKeys := strings.CutSuffix(list[1], ":")
		if whole && !sameKeys || o.below && !whole || from == "" || to == "" {
			return usage("a whole namespace is written with a colon at its end, in FROM and in TO: team-a/app:")
		}
		if o.below && copiesIntoItself(from, to) {
			return usage(to + " lies below " + from + ", so each run would copy the copy: take another namespace")
		}
		if whole {
			all, attrs, err := o.readAll(ctx, a, c, from, o.below)
			if err != nil {
				return err
			}
			o.copiedFrom = from
			return o.storeAll(ctx, a, c, from, to, all, attrs)
		}
		source, err := a.path(from)
		if err != nil {
			return err
		}
		if sameKeys {
			to += ":" + source.Key.String()
		}
		target, err := a.path(to)
		if err != nil {
			return err
		}
		found, err := o.get(ctx, a, c, source, 0)
		if err != nil {
			return err
		}
		a.note("copying %s to %s", source, target)
		o.copiedFrom = source.NS.String()
		key := target.Key.String()
		attrs := map[string]transfer.Attributes{key: transfer.AttributesOf(found)}
		return o.storeAll(ctx, a, c, from, target.NS.String(), transfer.Secrets{key: found.Value}, attrs)
	})
	cmd.Flags().BoolVarP(&o.below, "recursive", "r", false, "also the namespaces below")
	o.atFlag(cmd, "the values of that time")
	o.storeOptions.register(cmd)
	return cmd
}

// copiesIntoItself reports whether a recursive copy would find its own copies the next time. The namespaces are as the
// user has typed them. A copy onto the source itself adds no name, and with --at it brings back earlier values.
func copiesIntoItself(from, to string) bool {
	from = strings.Trim(from, "/")
	to = strings.Trim(to, "/")
	return to != from && dsv.LiesUnder(to, from)
}

type exportOptions struct {
	readOptions
	below        bool
	withMetadata bool
}

func secretExport(a *app) *cobra.Command {
	var o exportOptions
	cmd := a.remote(&cobra.Command{
		Use: "export FILE.json|FILE.yaml|FOLDER/|-", Short: "Write the values of a namespace in plaintext to a new file or folder", Args: args(1, 1),
		Long: `Write the values of a namespace in a form that dsvctl secret import reads: a
JSON or YAML object, or a folder with a file for each secret. In an object, a
secret of a sub-namespace is named sub/namespace:KEY. - writes JSON to standard
output, or YAML with -o yaml. JSON can hold only text.

With -n A,B, each secret comes from the last namespace that has it.

An export is no backup: it has no history and is not encrypted. For a .env file,
use dsvctl env render.`,
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		to, ext := list[0], strings.ToLower(filepath.Ext(list[0]))
		isFolder := strings.HasSuffix(filepath.ToSlash(to), "/")
		asYAML := ext == ".yaml" || ext == ".yml" || to == "-" && a.set.Output == "yaml"
		if _, err := os.Lstat(filepath.Clean(to)); to != "-" && (err == nil || !asYAML && ext != ".json" && !isFolder) {
			return usage("name a file or folder that is not there yet, and ends with .json, .yaml or /")
		}
		if o.withMetadata && !asYAML {
			return usage("--with-metadata needs YAML: name a file that ends with .yaml, or give -o yaml with -")
		}
		all, attrs, err := o.readAll(cmd.Context(), a, c, a.set.Namespace, o.below)
		if err != nil {
			return err
		}
		if dated := all.Dated(attrs); dated > 0 && !o.withMetadata {
			a.note("note: the expiry or due date of %s is left out; --with-metadata keeps it in a YAML file", output.Some(dated, "secret"))
		}
		if objects := all.Objects(attrs); objects > 0 && !o.withMetadata {
			a.note("note: after an import, Vault's clients would not see the fields of %s; --with-metadata keeps them in a YAML file",
				output.Some(objects, "secret"))
		}
		if isFolder {
			return all.WriteFolder(filepath.Clean(to), a.note)
		}
		var text []byte
		if o.withMetadata {
			text = all.EncodeWith(attrs)
		} else if text, err = all.Encode(asYAML); err != nil {
			return err
		}
		file, err := outfile.Prepare(cmd.Context(), to, len(text), 0)
		if err != nil {
			return err
		}
		a.warnOfOutput(file)
		a.note("exporting %s", output.Some(len(all), "secret"))
		return file.Commit(text)
	})
	cmd.Flags().BoolVar(&o.withMetadata, "with-metadata", false, "also write expiries, due dates, labels and JSON marks, as YAML that only dsvctl reads")
	cmd.Flags().BoolVarP(&o.below, "recursive", "r", false, "also the namespaces below")
	o.atFlag(cmd, "the values of that time")
	o.consistencyFlag(cmd)
	o.takesLayers(a, cmd)
	return cmd
}
