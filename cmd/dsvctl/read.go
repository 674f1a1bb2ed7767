package main

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// consistencyFlag adds --consistency to a command that reads.
func consistencyFlag(cmd *cobra.Command, how *dsv.Consistency) {
	cmd.Flags().StringVar((*string)(how), "consistency", "", "strict (default), index or local")
}

func secretGet(a *app) *cobra.Command {
	var o dsv.ReadOptions
	var at string
	cmd := a.remote(&cobra.Command{
		Use: "get [NS:]KEY", Short: "Print the value of a secret", Args: args(1, 1), ValidArgsFunction: a.completeKeys,
		Long: "Print the value of a secret, byte for byte. On a terminal a line end is added\nwhere the value has none. With -o json or yaml the value is base64, beside its\nversion and times.",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		p, err := a.path(list[0])
		if err != nil {
			return err
		}
		if cmd.Flags().Changed("version") && o.Version == 0 {
			return usage("version must be a whole number from 1")
		}
		if at != "" {
			if o.At, err = time.Parse(time.RFC3339Nano, at); err != nil {
				return usage("at is not a time like 2026-01-31T00:00:00Z")
			}
		}
		found, err := c.Get(cmd.Context(), p, &o)
		if err != nil {
			return err
		}
		defer found.Value.Wipe()
		if found.NotFinal {
			a.note("warning: the log's time has not passed the instant asked for; the answer may still change")
		}
		return a.printFound(found)
	})
	cmd.Flags().Uint64Var(&o.Version, "version", 0, "this version instead of the latest")
	cmd.Flags().StringVar(&at, "at", "", "the version valid at a time like 2026-01-31T00:00:00Z")
	cmd.MarkFlagsMutuallyExclusive("version", "at")
	consistencyFlag(cmd, &o.Consistency)
	return cmd
}

func (a *app) printFound(f dsv.Found) error {
	if a.set.output != "table" {
		return a.print(struct {
			dsv.Found
			Value []byte `json:"value"`
		}{f, f.Value.Reveal()}, nil)
	}
	if err := a.data(f.Value.Reveal()); err != nil {
		return err
	}
	if terminal(a.stdout) && !bytes.HasSuffix(f.Value.Reveal(), []byte("\n")) {
		return a.data([]byte("\n"))
	}
	return nil
}

func secretHistory(a *app) *cobra.Command {
	var o dsv.ReadOptions
	cmd := a.remote(&cobra.Command{
		Use: "history [NS:]KEY", Short: "List the versions of a secret and when each was valid", Args: args(1, 1), ValidArgsFunction: a.completeKeys,
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		p, err := a.path(list[0])
		if err != nil {
			return err
		}
		h, err := c.History(cmd.Context(), p, &o)
		if err != nil {
			return err
		}
		return a.print(h, func(w io.Writer) {
			names := map[string]string{}
			if tokens, err := c.ListTokens(cmd.Context()); err == nil { // a caller who may not list tokens sees only their ids
				for _, t := range tokens {
					names["token:"+t.ID] = " (" + t.Name + ")"
				}
			}
			row(w, "VERSION", "STATE", "VALID FROM", "VALID TO", "REQUESTED", "AUTHOR", "SIZE")
			for _, v := range h.Versions {
				for _, iv := range v.Intervals {
					row(w, strconv.FormatUint(v.Version, 10), v.State, iv.From.String(), cmp.Or(iv.To.String(), "-"), when(v.RequestedAt), v.Author+names[v.Author], "<="+strconv.Itoa(v.PaddedSize))
				}
			}
		})
	})
	consistencyFlag(cmd, &o.Consistency)
	return cmd
}

func secretList(a *app) *cobra.Command {
	var o dsv.ListOptions
	var stolen bool
	cmd := a.remote(&cobra.Command{Use: "list", Short: "List the names in a namespace", Args: args(0, 0)},
		func(cmd *cobra.Command, c *client.Client, _ []string) error {
			ns, err := a.namespace()
			if err != nil {
				return err
			}
			o.Deleted = o.Deleted || stolen
			names, err := allNames(cmd.Context(), c, ns, o)
			if err != nil {
				return err
			}
			if stolen {
				names.Names = slices.DeleteFunc(names.Names, func(n dsv.Name) bool { return !n.Stolen })
			} else if len(names.Names) == 0 {
				a.note("nothing is found in %s: check how it is written. Namespaces below it are not included", ns)
			}
			return a.print(names, func(w io.Writer) {
				row(w, "KEY", "VERSION", "STATE")
				for _, n := range names.Names {
					state := "live"
					if n.Deleted {
						state = "deleted"
					}
					row(w, n.Key, strconv.FormatUint(n.Version, 10), state)
				}
			})
		})
	cmd.Flags().StringVar(&o.Prefix, "prefix", "", "of the keys")
	cmd.Flags().BoolVar(&o.Deleted, "deleted", false, "also deleted secrets")
	cmd.Flags().BoolVar(&stolen, "stolen", false, "only secrets that need a new value after thefts of machines, also deleted ones")
	consistencyFlag(cmd, &o.Consistency)
	return cmd
}

// allNames reads all pages.
func allNames(ctx context.Context, c *client.Client, ns dsv.Namespace, o dsv.ListOptions) (dsv.Names, error) {
	o.Limit = dsv.MaxList
	out := dsv.Names{Namespace: ns.String(), Names: []dsv.Name{}}
	for {
		page, err := c.List(ctx, ns, &o)
		if err != nil {
			return out, err
		}
		out.Names = append(out.Names, page.Names...)
		if o.After = page.Next; o.After == "" {
			return out, nil
		}
	}
}

// completeKeys completes names from the server, within a second and silently.
func (a *app) completeKeys(cmd *cobra.Command, list []string, start string) ([]string, cobra.ShellCompDirective) {
	if len(list) > 0 {
		return nil, cobra.ShellCompDirectiveDefault
	}
	if a.load(cmd) != nil || strings.Contains(start, ":") {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	ns, err := a.namespace()
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	c, err := a.client()
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), time.Second)
	defer cancel()
	names, _ := c.List(ctx, ns, &dsv.ListOptions{Prefix: start, Consistency: dsv.Local})
	var out []string
	for _, n := range names.Names {
		out = append(out, n.Key)
	}
	return out, cobra.ShellCompDirectiveNoFileComp
}
