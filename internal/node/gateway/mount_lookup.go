package gateway

import (
	"cmp"
	"context"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/store"
)

const (
	// maxCachedMounts is for how many namespaces AppliedMount keeps its answer.
	maxCachedMounts = 4096
	// mountBytes is roughly what a listed mount takes in memory, beside three copies of its texts.
	mountBytes = 2 << 10
)

// cachedMount is an answer of AppliedMount. It holds until the next change of a mount in its partition.
type cachedMount struct {
	lastChange int64
	mount      dsv.Mount
}

// InMount describes the use of a mount, for which any right to a secret in it is enough.
func InMount(path dsv.Namespace) Access {
	return Access{Scope: ScopeTree, Verbs: auth.SecretVerbs, Tree: auth.PrefixOf(path)}
}

// BesideMount describes the search for a namespace's mount, for which any right under its first segment is enough.
func BesideMount(ns dsv.Namespace) Access { return InMount(meta.MountHome(ns)) }

func mountOf(row *metapb.Mount) dsv.Mount {
	mount := dsv.Mount{
		Path:                row.GetPath(),
		Version:             row.GetVersion(),
		Description:         row.GetDescription(),
		DefaultLeaseSeconds: row.GetDefaultLeaseS(),
		MaxLeaseSeconds:     row.GetMaxLeaseS(),
		Adopted:             row.GetAdopted(),
		Disabled:            row.GetDisabled(),
		ImplicitVersion:     row.GetImplicitVersion(),
	}
	if row != nil {
		mount.PlainValues = row.PlainValues
	}
	return mount
}

func pathOfMount(row *metapb.Mount) dsv.Namespace {
	path, _ := dsv.ParseNamespace(row.GetPath()) // The log has checked it.
	return path
}

func (t *MountTable) mountPartition(ns dsv.Namespace) dsv.Partition {
	return t.partitions.PartitionOf(meta.MountHome(ns))
}

// AppliedMount returns the enabled mount in which a namespace lies as far as this node knows, or the zero Mount.
// It authorizes nobody, and asks no other node.
func (t *MountTable) AppliedMount(ns dsv.Namespace) (dsv.Mount, error) {
	p := t.mountPartition(ns)
	lastChange := t.notifier.LastMountChange(p) // This comes first, so that the snapshot is at least as new.
	if cached, ok := t.cache.Peek(ns); ok && cached.lastChange == lastChange {
		return cached.mount, nil
	}
	row, err := replica.Read(t.db, func(tx store.Txn) (*metapb.Mount, error) { return meta.EnabledMountOf(tx, p, ns) })
	if err == nil {
		t.cache.Add(ns, cachedMount{lastChange, mountOf(row)})
	}
	return mountOf(row), err
}

// MountBeside returns an enabled mount below the first segment of a namespace that lies in none, as far as this node
// knows. It names only a mount in which the caller has a right, and otherwise returns "".
func (t *MountTable) MountBeside(ctx context.Context, s *Session, ns dsv.Namespace) (string, error) {
	home := meta.MountHome(ns)
	p := t.mountPartition(ns)
	lastChange := t.notifier.LastMountChange(p) // This comes first, so that the snapshot is at least as new.
	if at, ok := t.withoutMounts.Peek(home); ok && at == lastChange {
		return "", nil
	}
	if mount, err := t.AppliedMount(ns); err != nil || mount.Path != "" {
		return "", err
	}
	first, err := replica.Read(t.db, func(tx store.Txn) (*metapb.Mount, error) { return meta.OverlappingMount(tx, p, home) })
	if err != nil {
		return "", err
	}
	if first == nil {
		t.withoutMounts.Add(home, lastChange)
		return "", nil
	}
	mounts, err := t.Mounts(ctx, s, home.String(), dsv.Local)
	if i := slices.IndexFunc(mounts, func(m dsv.Mount) bool { return !m.Disabled }); i >= 0 {
		return mounts[i].Path, nil
	}
	return "", err
}

// MountOf reads strictly the enabled mount in which a namespace lies, or else the longest disabled one. The caller
// needs a right in it. If there is none, the Mount is zero, and a right under the first segment is enough.
func (t *MountTable) MountOf(ctx context.Context, s *Session, ns dsv.Namespace) (dsv.Mount, error) {
	row, err := t.readMount(ctx, s, ns, meta.MountOf)
	if err == nil && row != nil {
		err = s.Authorize(InMount(pathOfMount(row)))
	}
	if err != nil {
		return dsv.Mount{}, request.WithOp(err, "mount", ns.String())
	}
	return mountOf(row), nil
}

// mountLookup is one of the lookups of package meta.
type mountLookup func(store.Txn, dsv.Partition, dsv.Namespace) (*metapb.Mount, error)

// readMount makes a lookup in a state that the holders have confirmed.
func (t *MountTable) readMount(ctx context.Context, s *Session, ns dsv.Namespace, find mountLookup) (row *metapb.Mount, err error) {
	home := meta.MountHome(ns)
	if err := s.Authorize(BesideMount(ns)); err != nil {
		return nil, err
	}
	ctx, cancel := t.rows.withTimeout(ctx)
	defer cancel()
	lookup := func(tx store.Txn) (_ match, err error) {
		row, err = find(tx, t.mountPartition(ns), ns)
		return match{}, err
	}
	_, err = t.rows.read(ctx, &query{path: dsv.Path{NS: home}, mounts: true, session: s, verb: auth.SecretVerbs, lookup: lookup})
	return row, err
}

// Mounts returns the recorded mounts at and below a namespace ("" for all) in which the caller has a right, also the
// disabled ones. They lie in all partitions, so unless the answer may be local, it waits for the end of each.
func (t *MountTable) Mounts(ctx context.Context, s *Session, below string, consistency dsv.Consistency) ([]dsv.Mount, error) {
	tree, err := auth.ParsePrefix(below)
	if err != nil {
		return nil, err
	}
	if err := t.freshness.CheckIsolation(); err != nil {
		return nil, err
	}
	ctx, cancel := t.rows.withTimeout(ctx)
	defer cancel()
	var ends map[dsv.Partition]int64
	if consistency != dsv.Local {
		ends = t.log.Ends(ctx)
	}
	mounts := []dsv.Mount{}
	add := func(row *metapb.Mount) error {
		if !s.Can(InMount(pathOfMount(row))) {
			return nil
		}
		mounts = append(mounts, mountOf(row))
		return s.Charge(mountBytes + 3*(len(row.GetPath())+len(row.GetDescription())))
	}
	for p := range dsv.Partition(t.partitions.Count()) {
		if tree != auth.Everything && p != t.mountPartition(tree.Namespace()) {
			continue
		}
		err := t.health.CanRead(p)
		if err == nil && consistency != dsv.Local {
			err = t.rows.waitLogEnd(ctx, p, ends)
		}
		if err == nil {
			const freeScans = 2 // one page each of enabled and of disabled mounts
			err = t.rows.throttledView(ctx, s.Caller.Account, freeScans, func(tx store.Txn) error { return meta.EachMount(tx, p, tree.String(), add) })
		}
		if err != nil {
			return nil, request.WithOp(err, "mounts", "")
		}
	}
	slices.SortFunc(mounts, func(a, b dsv.Mount) int { return cmp.Compare(a.Path, b.Path) })
	return mounts, nil
}

// FindUnmounted returns a namespace at or below root that lies in no enabled mount, and has a secret which the caller
// may list. It returns "" if this node knows none.
func (t *MountTable) FindUnmounted(ctx context.Context, s *Session, root dsv.Namespace) (string, error) {
	if !s.Can(Access{Scope: ScopeTree, Verbs: auth.List, Tree: auth.PrefixOf(root)}) {
		return "", nil
	}
	const pageSize = 64
	o := dsv.ListOptions{Prefix: root.String(), Limit: pageSize, Deleted: true, Consistency: dsv.Local}
	for {
		page, err := t.secrets.Namespaces(ctx, s, o)
		if err != nil {
			return "", err
		}
		for _, name := range page.Namespaces {
			ns, _ := dsv.ParseNamespace(name) // It comes from the store.
			mount, err := t.AppliedMount(ns)
			if err != nil || mount.Path == "" {
				return name, err
			}
			o.After = name
			if name != mount.Path {
				o.After = mount.Path + "/~" // The tilde sorts after every name in the mount.
			}
		}
		if page.Next == "" {
			return "", nil
		}
	}
}
