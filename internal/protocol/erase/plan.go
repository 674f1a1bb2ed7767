package erase

import (
	"context"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
)

// plan has the namespaces in which something is left to erase.
type plan struct {
	root      dsv.Namespace
	recursive bool

	withSecrets  []dsv.Namespace
	withLimits   []dsv.Namespace
	environments []dsv.Namespace
}

// newPlan finds what is left of a namespace, and refuses unless the caller can erase all of it.
func newPlan(ctx context.Context, c Cluster, ns dsv.Namespace, o dsv.EraseOptions) (plan, error) {
	p := plan{root: ns, recursive: o.Recursive}
	if err := c.AllowTree(ctx, ns, "list", "destroy"); err != nil {
		return p, err
	}
	steps := []func(context.Context, Cluster) error{
		p.findSecrets, p.findLimits, p.findEnvironments, p.checkSettings, p.checkHeirs, p.checkRecords,
	}
	for _, step := range steps {
		if err := step(ctx, c); err != nil {
			return p, err
		}
	}
	return p, nil
}

func (p plan) isEmpty() bool { return len(p.withSecrets) == 0 && !p.hasSettings() }

func (p plan) hasSettings() bool { return len(p.withLimits) > 0 || len(p.environments) > 0 }

// covers reports whether a namespace is to be erased.
func (p plan) covers(ns dsv.Namespace) bool {
	return ns == p.root || p.recursive && dsv.LiesUnder(ns.String(), p.root.String())
}

func (p *plan) findSecrets(ctx context.Context, c Cluster) error {
	return p.eachNamespace(ctx, c, dsv.ListOptions{Deleted: true}, func(ns dsv.Namespace) error {
		switch {
		case !p.covers(ns):
			return dsv.E(dsv.KindConflict, dsv.CodeNotEmpty, fmt.Sprintf(
				"there are secrets below %s, as in %s: erase those first, or all with recursive=true", p.root, ns))
		case len(p.withSecrets) == dsv.MaxErased:
			return dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge, fmt.Sprintf(
				"%s has more than %d namespaces with secrets: erase them in parts", p.root, dsv.MaxErased))
		}
		p.withSecrets = append(p.withSecrets, ns)
		return nil
	})
}

// findLimits also refuses a lock. It includes the namespaces that have no secrets.
func (p *plan) findLimits(ctx context.Context, c Cluster) error {
	visit := func(ns dsv.Namespace) error {
		limits, err := c.Limits(ctx, ns)
		switch {
		case err != nil:
			return err
		case limits.Effective.NoDestroy:
			return dsv.E(dsv.KindDenied, dsv.CodeLocked, fmt.Sprintf(
				"%[1]s is locked: unlock it with dsvctl ns limits %[1]s --no-destroy=false", limits.LockedBy))
		case limits.Limits != dsv.Limits{}:
			p.withLimits = append(p.withLimits, ns)
		}
		return nil
	}
	if err := visit(p.root); err != nil || !p.recursive {
		return err
	}
	return p.eachNamespace(ctx, c, dsv.ListOptions{Deleted: true, SyncMarks: true, After: p.root.String()}, visit)
}

func (p *plan) findEnvironments(ctx context.Context, c Cluster) error {
	list, err := c.Environments(ctx, dsv.EnvironmentsOptions{Below: p.root.String()})
	for _, e := range list.Environments {
		if p.covers(e.Namespace) {
			p.environments = append(p.environments, e.Namespace)
		}
	}
	return err
}

// checkSettings refuses a caller who could purge the secrets, but would have to leave limits or layers behind.
func (p *plan) checkSettings(ctx context.Context, c Cluster) error {
	if !p.hasSettings() {
		return nil
	}
	return c.AllowTree(ctx, p.root, "update")
}

// checkHeirs refuses to take secrets from an environment that stays.
func (p *plan) checkHeirs(ctx context.Context, c Cluster) error {
	for _, layer := range p.withSecrets {
		heirs, err := c.Environments(ctx, dsv.EnvironmentsOptions{Layer: layer})
		if err != nil {
			return err
		}
		heir := "an environment that this token may not list"
		i := slices.IndexFunc(heirs.Environments, func(e dsv.Inheritance) bool { return !p.covers(e.Namespace) })
		if i >= 0 {
			heir = heirs.Environments[i].Namespace.String()
		}
		if i >= 0 || heirs.Hidden > 0 {
			return dsv.E(dsv.KindConflict, dsv.CodeInherited, fmt.Sprintf(
				"%s inherits from %s: first take that layer out with dsvctl ns inherit", heir, layer))
		}
	}
	return nil
}

// checkRecords refuses if any secret would leave its rotation record behind.
func (p *plan) checkRecords(ctx context.Context, c Cluster) error {
	for _, ns := range p.withSecrets {
		err := EachBatch(ctx, c, ns, func(purges []dsv.Op) error { return c.CheckPurges(ctx, ns, purges) })
		if err != nil {
			return err
		}
	}
	return nil
}

// eachNamespace visits the namespaces in and below the root that o selects.
func (p plan) eachNamespace(ctx context.Context, c Cluster, o dsv.ListOptions, visit func(dsv.Namespace) error) error {
	o.Prefix = p.root.String()
	o.Limit = dsv.MaxList
	for {
		page, err := c.Namespaces(ctx, o)
		if err != nil {
			return err
		}
		for _, name := range page.Namespaces {
			ns, _ := dsv.ParseNamespace(name) // It comes from the store.
			if err := visit(ns); err != nil {
				return err
			}
		}
		if page.Next == "" {
			return nil
		}
		o.After = page.Next
	}
}
