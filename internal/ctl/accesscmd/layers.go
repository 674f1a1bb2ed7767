package accesscmd

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
)

// changeVerbs are those with which a caller can change what an environment takes from a layer.
const changeVerbs = auth.Create | auth.Update | auth.Delete | auth.Undelete | auth.Destroy | auth.Import

// layerRights are somebody's rights in one layer of an environment.
type layerRights struct {
	dsv.Rights
	Layer string `json:"layer,omitempty"` // "" for the namespace that was asked about
}

func inLayer(layer string, all []dsv.Rights) []layerRights {
	return lists.Map(all, func(r dsv.Rights) layerRights { return layerRights{r, layer} })
}

// rightsToValue returns who can read or change the value that the environment p.NS uses. Whoever may write the key in
// any layer counts as a writer.
func rightsToValue(ctx context.Context, a *cmdutil.App, c *client.Client, p dsv.Path) ([]layerRights, error) {
	own, err := c.Who(ctx, p)
	if err != nil {
		return nil, err
	}
	origin, err := lookup.OriginOf(ctx, a, c, p)
	if err != nil {
		return nil, err
	}
	all := inLayer("", own)
	for _, layer := range slices.Backward(origin.Layers[:len(origin.Layers)-1]) {
		rights, err := c.Who(ctx, dsv.Path{NS: layer, Key: p.Key})
		if err != nil {
			return nil, err
		}
		if layer != origin.InUse && !origin.InUse.IsZero() {
			rights = withOnly(rights, changeVerbs)
		}
		all = append(all, inLayer(layer.String(), rights)...)
	}
	return withoutRepeats(all), nil
}

// withOnly keeps of each right only the given verbs, and drops those who have none of them and cannot give any.
func withOnly(all []dsv.Rights, kept auth.Verb) []dsv.Rights {
	narrow := func(names []string) []string {
		verbs, err := auth.ParseVerbs(names)
		if err != nil || verbs.SignsOnly() {
			return names
		}
		return (verbs & kept).Names()
	}
	all = withVerbs(all, kept)
	for i, r := range all {
		all[i].Verbs = narrow(r.Verbs)
		for n, rule := range r.Rules {
			r.Rules[n].Verbs = narrow(rule.Verbs)
		}
	}
	return all
}

// withoutRepeats drops the rights in a layer that come only from rules which an earlier row of that caller shows.
func withoutRepeats(all []layerRights) (rows []layerRights) {
	type rule struct{ kind, id, name, rule, detail string }
	shown := map[rule]bool{}
	for _, r := range all {
		isNew := false
		for _, e := range r.Rules {
			key := rule{r.Kind, r.ID, r.Name, ruleText(e), e.Detail}
			isNew = isNew || !shown[key]
			shown[key] = true
		}
		if isNew || r.Layer == "" {
			rows = append(rows, r)
		}
	}
	return rows
}

// explainValue is Client.Explain for the value that the environment p.NS uses. It also returns the path of that value.
func explainValue(ctx context.Context, a *cmdutil.App, c *client.Client, p dsv.Path, who dsv.Subject) (dsv.Rights, dsv.Path, error) {
	origin, err := lookup.OriginOf(ctx, a, c, p)
	if err != nil {
		return dsv.Rights{}, p, err
	}
	used := dsv.Path{NS: cmp.Or(origin.InUse, p.NS), Key: p.Key}
	rights, err := c.Explain(ctx, used, who)
	if err != nil {
		return rights, used, err
	}
	for _, layer := range origin.Layers {
		if layer == used.NS {
			continue
		}
		other, err := c.Explain(ctx, dsv.Path{NS: layer, Key: p.Key}, who)
		if err != nil {
			return rights, used, err
		}
		note := "in the layer " + layer.String() + ", it may: " + cmp.Or(strings.Join(other.Verbs, ", "), "nothing")
		if !slices.Contains(other.Verbs, "read") {
			note += ". A read through " + p.NS.String() + " needs the read right there too"
			if origin.InUse.IsZero() { // The value may be in that layer.
				rights.Verbs = slices.DeleteFunc(rights.Verbs, func(verb string) bool { return verb == "read" })
			}
		}
		rights.Notes = append(rights.Notes, note)
		for _, verb := range changeVerbs.Names() {
			if slices.Contains(other.Verbs, verb) && !slices.Contains(rights.Verbs, verb) {
				rights.Verbs = append(rights.Verbs, verb)
			}
		}
	}
	return rights, used, nil
}
