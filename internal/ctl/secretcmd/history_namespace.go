package secretcmd

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/secretio"
)

// orNamespace lets a command for one secret take NS: too, for which it calls run. Each form refuses the flags of the other.
func orNamespace(
	a *cmdutil.App, cmd *cobra.Command, secretFlags, namespaceFlags []string, run func(*cmdutil.App, *cobra.Command, *client.Client, dsv.Namespace) error,
) {
	onSecret := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, list []string) error {
		name, isNamespace := strings.CutSuffix(list[0], ":")
		if !isNamespace {
			if err := cmp.Or(secretio.NeedsColon(list[0]), cmdutil.RefuseFlags(cmd, "is for a whole namespace, which ends with a colon", namespaceFlags...)); err != nil {
				return err
			}
			return onSecret(cmd, list)
		}
		ns, err := dsv.ParseNamespace(name)
		if err = cmp.Or(err, cmdutil.RefuseFlags(cmd, "is for one secret, and "+list[0]+" is a namespace", secretFlags...)); err != nil {
			return err
		}
		c, err := a.Client()
		if err != nil {
			return err
		}
		return run(a, cmd, c, ns)
	}
}

func (o *historyOptions) ofNamespace(a *cmdutil.App, cmd *cobra.Command, c *client.Client, ns dsv.Namespace) error {
	h, err := o.readEntries(cmd, c, ns)
	if err != nil {
		return err
	}
	me, err := lookup.Rights(cmd.Context(), c)
	if err != nil {
		return err
	}
	if me.AllowNamespace(auth.List|auth.History, ns) != nil {
		a.Note("WARNING: this token may see the history of only a part of %s, and the rest is left out", ns)
	}
	if len(h.Entries) == 0 {
		a.Note("no change was found in %s; each namespace below it has its own history", ns)
	}
	if !h.Next.IsZero() {
		defer a.Note("older changes are not shown. Give --before %s for more, or --limit 0 for all", h.Next)
	}
	return a.Print(h, func(w io.Writer) {
		output.Row(w, "WHEN", "BY", "CHANGE", "UNDO WITH --at")
		for _, e := range h.Entries {
			change := summaryOf(e.Changes)
			undo := e.Before.String()
			if e.Inherits != nil { // A rollback leaves the layers alone.
				change = describeInherits(e.Inherits.Recorded, e.Inherits.Inherits)
				undo = "-"
			}
			output.Row(w, output.FormatTime(e.From), cmp.Or(e.AuthorName, e.Author, "-"), change, undo)
		}
	})
}

// readEntries joins as many pages as --limit asks for.
func (o *historyOptions) readEntries(cmd *cobra.Command, c *client.Client, ns dsv.Namespace) (dsv.NamespaceHistory, error) {
	all := dsv.NamespaceHistory{Namespace: ns.String(), Entries: []dsv.HistoryEntry{}}
	if cmd.Flags().Changed("before") {
		var before cmdutil.Instant
		if err := before.Set(o.page.before); err != nil {
			return all, cmdutil.Usage("for a namespace, --before takes a time: " + err.Error())
		}
		all.Next.Time = before.Time
	}
	limit := o.page.limit
	if !cmd.Flags().Changed("limit") {
		limit = dsv.DefaultHistory
	}
	for {
		q := dsv.HistoryOptions{Before: all.Next.Time, Since: o.since.Time, Limit: dsv.MaxList, Consistency: o.Consistency}
		if limit > 0 {
			q.Limit = int(min(limit-uint(len(all.Entries)), dsv.MaxList))
		}
		page, err := c.NamespaceHistory(cmd.Context(), ns, &q)
		if err != nil {
			return all, err
		}
		all.Entries = append(all.Entries, page.Entries...)
		all.Next = page.Next
		isEnough := !cmd.Flags().Changed("limit") || limit > 0 && uint(len(all.Entries)) >= limit
		if isEnough || page.Next.IsZero() || len(page.Entries) == 0 {
			return all, nil
		}
	}
}

// shownKeys is how many keys a row of the table names for each action.
const shownKeys = 10

// summaryOf returns a text such as "updated A, B; deleted C".
func summaryOf(changes []dsv.KeyChange) string {
	var actions []dsv.Action
	keys := map[dsv.Action][]string{}
	for _, c := range changes {
		if keys[c.Action] == nil {
			actions = append(actions, c.Action)
		}
		if c.Action == dsv.ActionDestroyed || c.Action == dsv.ActionHidden { // The secret may still be live.
			c.Key += fmt.Sprint("@", c.Version)
		}
		keys[c.Action] = append(keys[c.Action], c.Key)
	}
	var parts []string
	for _, action := range actions {
		all := keys[action]
		part := string(action) + " " + strings.Join(all[:min(len(all), shownKeys)], ", ")
		if len(all) > shownKeys {
			part += fmt.Sprintf(" and %d more", len(all)-shownKeys)
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, "; ")
}
