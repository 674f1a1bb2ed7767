package secretcmd

import (
	"context"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/secretio"
)

// overrideRules say when the write of one secret may hide a value that its environment takes from a lower layer.
type overrideRules struct {
	onlyNew  string // if the command is for new keys only: how to override a value
	setsPart bool   // the command sets one field, and would hide the others
}

// check returns the layer whose value a write will hide, or zero if none is known. It refuses what the rules forbid.
func (r overrideRules) check(ctx context.Context, a *cmdutil.App, c *client.Client, p dsv.Path) (hidden dsv.Namespace, _ error) {
	all, err := secretio.FindOverrides(ctx, a, c, p)
	o, found := all[p]
	switch {
	case err != nil || !found:
		return hidden, err
	case r.setsPart && !o.Unknown:
		return hidden, cmdutil.Usage(fmt.Sprintf("%s comes from %s, and an override with one field would hide the others. "+
			"First run dsvctl secret copy %[2]s:%[1]s %[3]s --update", p.Key, o.Layer, p))
	case r.onlyNew != "" && o.Unknown:
		return hidden, dsv.E(dsv.KindConflict, dsv.CodeExists, p.Key.String()+" "+o.Fault(p, r.onlyNew).Detail)
	case r.onlyNew != "":
		return hidden, dsv.E(dsv.KindConflict, dsv.CodeExists, fmt.Sprintf("%s has %s already, from %s: %s", p.NS, p.Key, o.Layer, r.onlyNew))
	}
	all.Note(a, "overrides")
	if o.Unknown {
		return hidden, nil
	}
	return o.Layer, nil
}
