package secretio

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/ctl/transfer"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// NamespaceForFile accepts NS: in place of a file. An existing file of that name takes precedence.
func NamespaceForFile(arg string) (ns string, ok bool) {
	ns, ok = strings.CutSuffix(arg, ":")
	_, err := os.Stat(arg)
	return ns, ok && err != nil
}

// RunFile reads the named .env file. Without a name, it builds one from all secrets of the namespace.
func (o *EnvOptions) RunFile(ctx context.Context, a *cmdutil.App, c *client.Client, name string) (*resolve.File, error) {
	if name == "" {
		return o.NamespaceFile(ctx, a, c)
	}
	e, err := o.ReadEnv(ctx, a, name)
	if err != nil {
		return nil, err
	}
	return e, e.CheckStored()
}

// NamespaceFile builds a .env file with a secret() for each key of the namespace, or for those in only. A secret that
// has expired is among them unless Except names it, so a read of the file fails as that of any template does.
func (o *EnvOptions) NamespaceFile(ctx context.Context, a *cmdutil.App, c *client.Client, only ...string) (*resolve.File, error) {
	ns, err := a.Namespace()
	if err != nil {
		return nil, err
	}
	names := only
	if len(names) == 0 {
		if names, err = o.variableNames(ctx, a, c, ns); err != nil {
			return nil, err
		}
	}
	if len(names) > dotenv.MaxSecret {
		return nil, cmdutil.Usage(fmt.Sprintf("%s has %d secrets, but one command can read at most %d: "+
			"name those that you need, with --only or in a .env file", ns, len(names), dotenv.MaxSecret))
	}
	var text strings.Builder
	for _, n := range names {
		if _, err := dsv.ParseKey(n); err != nil {
			return nil, err
		}
		if strings.Contains(n, "%") {
			return nil, cmdutil.Usage(noVariable(n))
		}
		text.WriteString(n + "=secret(" + n + ")\n")
	}
	e, err := resolve.Parse(ns.String(), []byte(text.String()), o.lookup(a))
	if err != nil {
		return nil, err
	}
	e.Generated = true
	e.NS = ns
	return e, nil
}

func noVariable(key string) string {
	return fmt.Sprintf("%s is not a valid variable name; in a .env file, write NAME=secret(%[1]s)", key)
}

// variableNames lists the keys of a namespace and its layers that can name a variable.
func (o *EnvOptions) variableNames(ctx context.Context, a *cmdutil.App, c *client.Client, ns dsv.Namespace) ([]string, error) {
	layers, err := o.LayersOf(ctx, a, c, ns.String())
	if err != nil {
		return nil, err
	}
	l, err := o.list(ctx, a.WithStderr(io.Discard), c, layers, false, len(o.Except) > 0) // The read gives the same notes.
	if dsv.CodeOf(err) == dsv.CodeDenied {
		a.Note("a whole namespace needs the list right; with --only or --env-file, read is enough")
	}
	if err != nil {
		return nil, err
	}
	// A name without a value counts as a match, so that a program still starts after the secret that it leaves out is removed.
	listed, err := transfer.Selection{Except: o.Except}.Filter(ns.String(), slices.Sorted(maps.Keys(l.counts)))
	if err != nil {
		return nil, dotenv.Refusal(ns.String(), dsv.AsError(err).Faults)
	}
	var names []string
	for _, name := range listed {
		switch {
		case !l.counts[name]:
		case strings.Contains(name, "%"):
			a.Note("left out: %s", noVariable(name))
		default:
			names = append(names, name)
		}
	}
	if o.At.IsZero() || len(layers) > 1 || len(names) == 0 {
		return names, nil
	}
	if err := l.checkFaults(names); err != nil {
		return nil, err
	}
	return o.existingAtTime(ctx, a, c, ns, names)
}

// existingAtTime drops the keys that a namespace did not have at the time of --at.
func (o *EnvOptions) existingAtTime(ctx context.Context, a *cmdutil.App, c *client.Client, ns dsv.Namespace, names []string) ([]string, error) {
	keys := KeysAmong(names)
	found, err := o.lookup(a).Locate(ctx, c, a.WithStderr(io.Discard).Note, ns, keys)
	if err != nil {
		return nil, err
	}
	var existing []string
	for _, key := range keys {
		switch at := found.Keys[key]; {
		case at.Fault.Code == dsv.CodeNotFound: // It has got its name later.
		case at.IsLost() && !o.Pinned: // A pinned read refuses it itself, unless it is rotated.
			return nil, dotenv.Refusal(ns.String(), []dsv.Fault{at.Fault})
		case !at.Layer.IsZero():
			existing = append(existing, key.String())
		}
	}
	return existing, nil
}
