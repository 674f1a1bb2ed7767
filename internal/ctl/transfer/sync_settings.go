package transfer

import (
	"context"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/migrate"
)

// syncSettings imports the limits of namespaces, and the mounts.
func (s *Sync) syncSettings(ctx context.Context) (faults []dsv.Fault, _ error) {
	mounts, err := s.Source.Mounts(ctx, s.From)
	if err != nil {
		return nil, sourceError(err)
	}
	wanted := slices.DeleteFunc(slices.Clone(mounts), func(m dsv.Mount) bool {
		return s.except.matchTree(strings.TrimPrefix(strings.TrimPrefix(m.Path, s.From), "/"))
	})
	for _, from := range s.namespaces(wanted) {
		if faults, err = appendSettingFault(faults, "the limits of "+from, s.syncLimits(ctx, from)); err != nil {
			return nil, err
		}
	}
	for _, mount := range wanted {
		if s.Target.EndToEnd() {
			s.Note("note: the mount %s is not imported in end-to-end mode, since it serves only Vault's clients", mount.Path)
			continue
		}
		if faults, err = appendSettingFault(faults, "the mount "+mount.Path, s.syncMount(ctx, mount)); err != nil {
			return nil, err
		}
	}
	return faults, s.warnOfMounts(ctx, mounts)
}

// appendSettingFault appends err to faults if it concerns only one limit or mount. It returns any other error.
func appendSettingFault(faults []dsv.Fault, name string, err error) ([]dsv.Fault, error) {
	switch dsv.KindOf(err) {
	case dsv.KindDenied, dsv.KindConflict, dsv.KindInvalid:
		return append(faults, dsv.Fault{Name: name, Code: dsv.CodeOf(err), Detail: "cannot come: " + err.Error()}), nil
	}
	return faults, err
}

// namespaces returns the source's namespaces that have a secret or a mount in or below them, parents first.
func (s *Sync) namespaces(mounts []dsv.Mount) []string {
	found := map[string]bool{}
	add := func(ns string) {
		for ; ns != "." && !found[ns] && s.source.tree.Covers(namespaceOf(ns)); ns = path.Dir(ns) {
			found[ns] = true
		}
	}
	for name, l := range s.source.secrets {
		if !s.except.match(name) {
			add(l.Namespace)
		}
	}
	for _, mount := range mounts {
		add(mount.Path)
	}
	return slices.Sorted(maps.Keys(found))
}

// renamed returns the target's name for a namespace of the source.
func (s *Sync) renamed(from string) string {
	return strings.TrimPrefix(path.Join(s.To, strings.TrimPrefix(from, s.From)), "/")
}

func (s *Sync) syncLimits(ctx context.Context, name string) error {
	if s.renamed(name) == "" { // The root has no limits. The namespaces below it warn of what they do not inherit.
		return nil
	}
	from, err := dsv.ParseNamespace(name)
	if err != nil {
		return err
	}
	to, err := dsv.ParseNamespace(s.renamed(name))
	if err != nil {
		return err
	}
	want, err := s.Source.Limits(ctx, from, nil)
	if dsv.KindOf(err) == dsv.KindDenied { // It lies above what the token reaches.
		return nil
	}
	if err != nil {
		return sourceError(err)
	}
	got, err := s.Target.Limits(ctx, to, nil)
	mark := migrate.MarkOf(s.source.id, migrate.Listed{Path: dsv.Path{NS: from}}).String()
	setHere := got.Limits != dsv.Limits{NoDestroy: got.Limits.NoDestroy} && got.SyncMark != mark
	if setHere || got.Limits.NoDestroy { // In these cases the target decides whether the copies are locked.
		want.Limits.NoDestroy = got.Limits.NoDestroy
	}
	switch {
	case err != nil:
		return err
	case got.Limits == want.Limits:
	case setHere:
		return dsv.E(dsv.KindConflict, dsv.CodeExists, to.String()+" has different limits, which were not changed. "+
			"Use dsvctl ns limits to make both sides match, or to remove the limits here so that later imports set them")
	case s.hasLocalSecrets(to):
		return dsv.E(dsv.KindConflict, dsv.CodeExists, "they would also apply to secrets that were written here. Set them with dsvctl ns limits")
	case s.DryRun:
		s.Note("would set the limits of %s", to)
	default:
		change := migrate.LimitsChange(got.Limits, want.Limits)
		change.SyncMark = mark // A later run may change limits that have this mark.
		if got, err = s.Target.SetLimits(ctx, to, change, nil); err != nil {
			return err
		}
		s.Note("set the limits of %s", to)
		if got.Limits.NoDestroy {
			s.Note("note: %s is locked against destroys", to)
		}
	}
	want.Effective.NoDestroy = want.Effective.NoDestroy || got.Effective.NoDestroy
	if !s.DryRun && got.Effective != want.Effective {
		s.Note("WARNING: %s inherits other limits here than at the source: compare dsvctl ns limits on both sides", to)
	}
	return nil
}

// hasLocalSecrets reports whether the target has, or may hide, secrets in or below a namespace that are not copies.
func (s *Sync) hasLocalSecrets(ns dsv.Namespace) bool {
	for _, l := range s.target.secrets {
		if l.SyncMark == "" && auth.PrefixOf(ns).Covers(l.Path.NS) {
			return true
		}
	}
	return requireListAll(s.target.rights, ns, true) != nil
}

// settingsOf returns the settings that create a mount like m. The new mount is adopted, so disabling it destroys no copy.
func settingsOf(m dsv.Mount) dsv.MountChange {
	return dsv.MountChange{
		Version:             m.Version,
		Description:         &m.Description,
		DefaultLeaseSeconds: &m.DefaultLeaseSeconds,
		MaxLeaseSeconds:     &m.MaxLeaseSeconds,
		ImplicitVersion:     m.ImplicitVersion,
		PlainValues:         m.PlainValues,
		Adopt:               true,
	}
}

func (s *Sync) syncMount(ctx context.Context, want dsv.Mount) error {
	to, err := dsv.ParseNamespace(s.renamed(want.Path))
	if err != nil {
		return err
	}
	got, err := s.Target.Mount(ctx, to)
	if err != nil && dsv.KindOf(err) != dsv.KindNotFound {
		return err
	}
	exists := got.Path == to.String()
	if exists && want.PlainValues == nil && got.PlainValues != nil { // A setting cannot be removed, only switched off.
		want.PlainValues = new(false)
	}
	changesRoutes := (want.Version == 1) != (got.Version == 1)
	switch {
	case exists && reflect.DeepEqual(settingsOf(got), settingsOf(want)):
		return nil
	case changesRoutes && s.hasLocalSecrets(to):
		return dsv.E(dsv.KindConflict, dsv.CodeExists, "it would change the KV version of secrets that were written here. Record it with dsvctl mount")
	case s.DryRun:
		s.Note("would record the mount %s, of KV version %d", to, want.Version)
		return nil
	case exists:
		_, err = s.Target.UpdateMount(ctx, to, settingsOf(want))
	default:
		_, err = s.Target.CreateMount(ctx, to, settingsOf(want))
	}
	if err == nil {
		s.Note("recorded the mount %s, of KV version %d", to, want.Version)
	}
	return err
}

// warnOfMounts names the mounts that only one side has after the import.
func (s *Sync) warnOfMounts(ctx context.Context, brought []dsv.Mount) error {
	if from, err := dsv.ParseNamespace(s.From); err == nil {
		if above, err := s.Source.Mount(ctx, from); err == nil && above.Path != s.From {
			s.Note("WARNING: %s is inside the mount %s, which is recorded only if you import the whole mount", from, above.Path)
		}
	}
	here, err := s.Target.Mounts(ctx, s.To)
	for _, mount := range here {
		if !slices.ContainsFunc(brought, func(m dsv.Mount) bool { return s.renamed(m.Path) == mount.Path }) {
			s.Note("WARNING: the mount %s stays, although the source shows none there: see dsvctl mount", mount.Path)
		}
	}
	return err
}
