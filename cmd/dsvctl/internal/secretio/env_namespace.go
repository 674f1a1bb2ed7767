package secretio

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/cmd/dsvctl/internal/cmdutil"
	"github.com/dsvault/dsv/cmd/dsvctl/internal/lookup"
	"github.com/dsvault/dsv/internal/cli/resolve"
	"github.com/dsvault/dsv/internal/dotenv"
)

// NamespaceForFile accepts NS: in place of a file. An existing file of that name takes precedence.
func NamespaceForFile(arg string) (ns string, ok bool) {
	ns, ok = strings.CutSuffix(arg, ":")
	_, err := os.Stat(arg)
	return ns, ok && err != nil
}

// RunFile reads the named .env file. Without a name, it builds one from all secrets of the namespace. If only is not
// empty, it keeps just those variables.
func (o *EnvOptions) RunFile(ctx context.Context, a *cmdutil.App, c *client.Client, name string, only []string) (*resolve.File, error) {
	if name == "" {
		return o.NamespaceFile(ctx, a, c, only)
	}
	e, err := o.ReadEnv(ctx, a, name)
	if err == nil && len(only) > 0 {
		err = e.Keep(only)
	}
	if err != nil {
		return nil, err
	}
	return e, e.CheckStored()
}

// NamespaceFile builds a .env file with a secret() for each key in only, or for all keys of the namespace if only is
// empty.
func (o *EnvOptions) NamespaceFile(ctx context.Context, a *cmdutil.App, c *client.Client, only []string) (*resolve.File, error) {
	return o.NamespaceFileAfter(ctx, a, c, only, nil)
}

// NamespaceFileAfter is NamespaceFile for a program that runs with the values of an earlier such file. Those of its
// secrets that have expired stay in the file, whose read then fails, so that the program is not restarted without them.
func (o *EnvOptions) NamespaceFileAfter(
	ctx context.Context, a *cmdutil.App, c *client.Client, only []string, before *resolve.File,
) (*resolve.File, error) {
	inUse := map[string]bool{}
	if before != nil {
		for _, r := range before.Parsed.References() {
			inUse[r.Key.String()] = true
		}
	}
	ns, err := a.Namespace()
	if err != nil {
		return nil, err
	}
	names := only
	if len(names) == 0 {
		if names, err = o.variableNames(ctx, a, c, append(slices.Clip(o.Fallbacks), ns), inUse); err != nil {
			return nil, err
		}
	}
	if len(names) > dotenv.MaxSecret {
		return nil, cmdutil.Usage(fmt.Sprintf("%s gives %d secrets, and one command reads %d at most: name those that are needed, "+
			"with --only or in a .env file", ns, len(names), dotenv.MaxSecret))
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
	e.Generated, e.NS, e.Only = true, ns, only
	return e, nil
}

func noVariable(key string) string {
	return fmt.Sprintf("no variable can be named %s; in a .env file, write NAME=secret(%[1]s)", key)
}

// variableNames lists the keys of the namespaces that can name a variable. Of expired secrets, it lists those in inUse.
func (o *EnvOptions) variableNames(
	ctx context.Context, a *cmdutil.App, c *client.Client, spaces []dsv.Namespace, inUse map[string]bool,
) ([]string, error) {
	var names []string
	for _, ns := range spaces {
		all, err := lookup.Names(ctx, a, c, ns.String(), false, dsv.ListOptions{Deleted: true, Consistency: o.Consistency})
		if dsv.CodeOf(err) == dsv.CodeDenied {
			a.Note("a whole namespace needs the list right; with --only or --env-file, read is enough")
		}
		if err != nil {
			return nil, err
		}
		for i, n := range all {
			all[i].Deleted = n.Deleted && (n.Expires.IsZero() || !inUse[n.Key])
		}
		all = lookup.OnlyLive(a, all)
		if len(all) == 0 && len(spaces) > 1 {
			a.Note("WARNING: there is no secret in %s: check the namespace", ns)
		}
		for _, n := range all {
			if strings.Contains(n.Key, "%") {
				a.Note("left out: %s", noVariable(n.Key))
				continue
			}
			names = append(names, n.Key)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}
