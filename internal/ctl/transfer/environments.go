package transfer

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// renaming gives the namespaces of a source their names at a target.
type renaming struct {
	source migrate.Cluster
	to     string
}

// of returns the new name of a namespace. One outside of the source keeps its name.
func (r renaming) of(ns dsv.Namespace) (dsv.Namespace, error) {
	if !r.source.Covers(ns) {
		return ns, nil
	}
	return dsv.ParseNamespace(strings.TrimPrefix(path.Join(r.to, strings.TrimPrefix(ns.String(), r.source.Namespace)), "/"))
}

// apply returns an environment with the new names. It leaves out a layer that would then be there twice.
func (r renaming) apply(e dsv.Inheritance) (dsv.Inheritance, error) {
	own, err := r.of(e.Namespace)
	if err != nil {
		return e, err
	}
	renamed := dsv.Inheritance{Namespace: own, Recorded: true}
	for _, layer := range e.Inherits {
		if layer, err = r.of(layer); err != nil {
			return e, err
		}
		renamed.Inherits = slices.DeleteFunc(renamed.Inherits, func(ns dsv.Namespace) bool { return ns == layer })
		if layer != own {
			renamed.Inherits = append(renamed.Inherits, layer)
		}
	}
	return renamed, nil
}

// environments returns the recorded environments in the source. Those that inherit nothing come first, since a layer
// without secrets must be recorded before its heirs.
func (r renaming) environments(ctx context.Context) ([]dsv.Inheritance, error) {
	all, err := r.source.Client.Environments(ctx, dsv.EnvironmentsOptions{Below: r.source.Namespace})
	slices.SortStableFunc(all.Environments, func(a, b dsv.Inheritance) int { return min(len(a.Inherits), 1) - min(len(b.Inherits), 1) })
	return slices.DeleteFunc(all.Environments, func(e dsv.Inheritance) bool { return !r.source.Covers(e.Namespace) }), err
}

// Records are the lists of layers that a transfer gives to namespaces of one cluster.
type Records []dsv.Inheritance

// check returns what the cluster would refuse.
func (all Records) check(ctx context.Context, c *client.Client) error {
	for _, e := range all {
		if _, err := c.SetInherits(ctx, e.Namespace, dsv.InheritsRequest{Inherits: e.Inherits, DryRun: true}, nil); err != nil {
			explained := *dsv.AsError(err)
			explained.Op = "record that " + describeRecord(e)
			explained.Path = ""
			return &explained
		}
	}
	return nil
}

// Store records the lists, or in a dry run says so.
func (all Records) Store(ctx context.Context, c *client.Client, note output.NoteFunc, dryRun bool) error {
	for _, e := range all {
		if dryRun {
			note("would record that %s", describeRecord(e))
			continue
		}
		if _, err := c.SetInherits(ctx, e.Namespace, dsv.InheritsRequest{Inherits: e.Inherits}, nil); err != nil {
			return err
		}
		note("recorded that %s", describeRecord(e))
	}
	return nil
}

func describeRecord(e dsv.Inheritance) string {
	return fmt.Sprintf("%s inherits from [%s]", e.Namespace, strings.Join(lists.Map(e.Inherits, dsv.Namespace.String), ", "))
}

// RecordsOfCopy returns the records for a copy of namespaces within a cluster, and refuses those that cannot be stored.
// Only a new namespace gets one, since a copy must not change the layers of programs that run already.
func RecordsOfCopy(ctx context.Context, source migrate.Cluster, to string, note output.NoteFunc) (records Records, _ error) {
	c := source.Client
	r := renaming{source, to}
	environments, err := r.environments(ctx)
	if err != nil {
		return nil, err
	}
	for _, e := range environments {
		want, err := r.apply(e)
		if err != nil {
			return nil, err
		}
		got, err := c.Inheritance(ctx, want.Namespace, nil)
		if err != nil {
			return nil, err
		}
		used, err := c.List(ctx, want.Namespace, &dsv.ListOptions{Limit: 1, Deleted: true})
		switch {
		case err != nil && dsv.CodeOf(err) != dsv.CodeDenied:
			return nil, err
		case err == nil && !got.Recorded && len(used.Names) == 0:
			records = append(records, want)
		case !slices.Equal(got.Inherits, want.Inherits):
			note("note: %s keeps its own layers, so it does not get what %s inherits", want.Namespace, e.Namespace)
		}
	}
	return records, records.check(ctx, c)
}

// syncEnvironments imports the records of the source's environments.
func (s *Sync) syncEnvironments(ctx context.Context) (faults []dsv.Fault, _ error) {
	r := renaming{s.source.Cluster, s.To}
	environments, err := r.environments(ctx)
	if err != nil {
		return nil, sourceError(err)
	}
	for _, e := range environments {
		if s.except.matchTree(strings.TrimPrefix(strings.TrimPrefix(e.Namespace.String(), s.From), "/")) {
			continue
		}
		if faults, err = appendSettingFault(faults, "the layers of "+e.Namespace.String(), s.syncEnvironment(ctx, r, e)); err != nil {
			return nil, err
		}
	}
	return faults, nil
}

func (s *Sync) syncEnvironment(ctx context.Context, r renaming, e dsv.Inheritance) error {
	want, err := r.apply(e)
	if err != nil {
		return err
	}
	got, err := s.Target.Inheritance(ctx, want.Namespace, nil)
	refuse := func(why string) error {
		return dsv.E(dsv.KindConflict, dsv.CodeExists, why+". If it is right that "+describeRecord(want)+", record that with dsvctl ns inherit")
	}
	switch {
	case err != nil:
		return err
	case got.Recorded && slices.Equal(got.Inherits, want.Inherits):
		return nil
	case got.Recorded:
		return refuse(describeRecord(got) + " here")
	case slices.ContainsFunc(e.Inherits, func(layer dsv.Namespace) bool { return !r.source.Covers(layer) }):
		return refuse("one of them is outside of this import, so its name may mean something else here")
	case s.hasLocalSecrets(want.Namespace):
		return refuse("they would also count for secrets that were written here")
	}
	return Records{want}.Store(ctx, s.Target, s.Note, s.DryRun)
}
