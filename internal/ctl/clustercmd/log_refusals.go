package clustercmd

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// checkRefusals lists what the nodes of a cluster would begin to refuse at the level of format.SafeReads. Unless isMeant is set, it
// returns an error if there is any, or if it cannot look.
func checkRefusals(ctx context.Context, a *cmdutil.App, r *setup.Directory, isMeant bool) error {
	var lines []string
	err := Query(ctx, a, r, func(c *client.Client) (err error) {
		lines, err = findRefusals(ctx, c)
		return err
	})
	if err == nil && len(lines) > 0 {
		a.Note("%s", strings.Join(lines, "\n"))
	}
	switch {
	case err != nil && isMeant:
		a.Note("the secrets and bindings that the new level refuses cannot be listed: %v", err)
	case err != nil:
		return cmdutil.Usage("nothing was done, because the secrets and bindings that the new level refuses cannot be listed: " + err.Error() +
			". Set DSV_ADDR, DSV_CA and a token with the rights observe and list on all namespaces, or give --yes")
	case len(lines) > 0 && !isMeant:
		return cmdutil.Usage("nothing was done, because the new level would refuse what is listed above: " +
			"see docs/operate/upgrade.md, or give --yes if nothing depends on it")
	}
	return nil
}

// findRefusals returns the lines of the report. It leaves out protected prefixes, which Vault's clients cannot read.
func findRefusals(ctx context.Context, c *client.Client) ([]string, error) {
	rights, err := lookup.Rights(ctx, c)
	if err != nil {
		return nil, err
	}
	if rights.AllowTree(auth.List, auth.Everything) != nil { // Its lists would silently lack the others.
		return nil, errors.New("the token may not list all secrets")
	}
	items, err := lookup.PolicyItems(ctx, c)
	if err != nil {
		return nil, err
	}
	all := migrate.Cluster{Client: c, Below: true}
	ending, err := all.Survey(ctx, dsv.ListOptions{ExpiresBy: time.Now()})
	if err != nil {
		return nil, err
	}
	stored, err := all.Survey(ctx, dsv.ListOptions{Deleted: true})
	if err != nil {
		return nil, err
	}
	expired := lists.FilterMap(ending, func(s migrate.Listed) (string, bool) { return s.Path.String(), s.Deleted })
	loaders := lists.FilterMap(stored, func(s migrate.Listed) (string, bool) {
		return s.Path.String(), !s.Deleted && dotenv.MayBecomeLoader(s.Key) && !dotenv.AllowsLoader(s.Labels)
	})
	namesakes := lists.FilterMap(stored, func(s migrate.Listed) (string, bool) { return s.Path.String(), dsv.Unescape(s.Key) == "@all" })
	byEmail := lists.FilterMap(items, func(item policyfile.Item) (string, bool) {
		b, _ := item.Value.(dsv.Binding)
		return item.Path, auth.TrustsAnyEmail(b) && !item.Orphan && !item.IsTemporary()
	})
	return slices.Concat(
		section("@all would refuse the namespaces of these expired secrets. Renew or delete them:", expired),
		section("@all would refuse the namespaces of these loader variables. Delete them, or give them the label "+
			dotenv.AllowLoaderLabel+"=true:", loaders),
		section("@all would refuse the namespaces of these secrets, which have its name. Move or purge them:", namesakes),
		section("These bindings would refuse the events of GitHub that strangers can trigger. If a job needs one, "+
			"list all events of the binding with --claim event_name=EVENT:", policyfile.GitHubBindingsWithoutEvents(items)),
		section("These bindings would refuse people whose email address the provider does not mark as verified. "+
			"Verify the addresses there, or use another claim:", byEmail),
	), nil
}

func section(title string, names []string) []string {
	if len(names) == 0 {
		return nil
	}
	return append([]string{title}, lists.Map(names, func(name string) string { return "  " + name })...)
}
