package transfer

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// restartTTLs returns attrs without the expiries that a TTL limit has set at the source, for each secret that has a TTL
// limit at the target too. The copy of such a secret gets the full TTL.
func (t Target) restartTTLs(ctx context.Context, attrs map[string]Attributes) (map[string]Attributes, error) {
	names := lists.FilterMap(slices.Collect(maps.Keys(attrs)), func(name string) (string, bool) { return name, attrs[name].TTLSeconds > 0 })
	paths := make([]dsv.Path, len(names))
	inNamespace := map[dsv.Namespace]bool{}
	for i, name := range names {
		p, err := ResolveName(t.Namespace, name)
		if err != nil {
			return nil, err
		}
		paths[i] = p
		if _, asked := inNamespace[p.NS]; asked {
			continue
		}
		limits, err := t.Client.Limits(ctx, p.NS, nil)
		if err != nil && dsv.KindOf(err) != dsv.KindDenied { // Check names the verbs that are missing.
			return nil, err
		}
		inNamespace[p.NS] = limits.Effective.TTLSeconds > 0
	}
	limited := make([]bool, len(names))
	err := forEach(ctx, t.Note, "checked the limits of", len(names), func(ctx context.Context, i int) error {
		if limited[i] = inNamespace[paths[i].NS]; limited[i] {
			return nil
		}
		live, err := t.Client.Head(ctx, paths[i], nil) // The secret may have a limit of its own.
		limited[i] = live.TTLSeconds > 0
		if kind := dsv.KindOf(err); kind == dsv.KindNotFound || kind == dsv.KindDenied {
			return nil
		}
		return err
	})
	attrs = maps.Clone(attrs)
	for i, name := range names {
		if with := attrs[name]; limited[i] {
			with.Expires = dsv.Time{}
			attrs[name] = with
		}
	}
	return attrs, err
}

// reportKeptExpiries prints how many of the stored values have kept their expiry from the source.
func (p *Plan) reportKeptExpiries() {
	var kept []time.Time
	row := 0
	for _, q := range p.requests {
		for _, op := range q.Values {
			if !op.Expires.IsZero() && p.Rows[row].State != dsv.RefSame {
				kept = append(kept, op.Expires.Time)
			}
			row++
		}
	}
	if len(kept) > 0 {
		first := dsv.Time{Time: slices.MinFunc(kept, time.Time.Compare)}
		p.target.Note("note: the expiry of the source was kept for %s; the earliest is at %s", output.Pluralize(len(kept), "secret"), output.FormatTime(first))
	}
}
