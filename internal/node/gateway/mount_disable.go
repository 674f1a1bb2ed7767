package gateway

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/erase"
)

const (
	// DisableTimeout is the time for one request that disables a mount or erases a namespace.
	// Vault's clients wait for a minute.
	DisableTimeout = 50 * time.Second

	purgeBatch   = 64 // namespaces between two checks of the mount
	purgeWorkers = 8  // namespaces at a time
)

// DisableMount purges the secrets of a mount with the caller's rights, and then marks it as disabled. That is not
// atomic, and a retry continues where it has failed. An adopted or unrecorded mount must be empty already.
// With keepSecrets, only the mark is set.
func (t *MountTable) DisableMount(ctx context.Context, s *Session, path dsv.Namespace, keepSecrets bool, m Meta) error {
	m = Meta{RequestID: m.RequestID} // One idempotency key cannot serve several transactions.
	_, err := t.setMount(ctx, s, path, m, func(old *metapb.Mount) (*metapb.Mount, error) {
		if !keepSecrets {
			if err := t.emptyMount(ctx, s, path, m); err != nil {
				return nil, err
			}
		}
		if !isEnabled(old) {
			return old, nil
		}
		row := proto.CloneOf(old)
		row.Disabled = true
		return row, nil
	})
	return err
}

// emptyMount returns nil once a path has no secrets. It purges them for as long as they belong to its mount.
func (t *MountTable) emptyMount(ctx context.Context, s *Session, path dsv.Namespace, m Meta) error {
	// Lists leave a protected prefix out, so the mount would seem empty once all its other secrets are purged.
	if all := OnWholeTree(auth.Destroy, auth.PrefixOf(path)); !s.Can(all) {
		return s.Authorize(all)
	}
	o := dsv.ListOptions{Prefix: path.String(), Limit: purgeBatch, Deleted: true}
	for {
		page, err := t.secrets.Namespaces(ctx, s, o)
		if err != nil {
			return err
		}
		row, err := t.readMount(ctx, s, path, meta.LookupMount)
		if err != nil {
			return err
		}
		ownsSecrets := isEnabled(row) && !row.GetAdopted()
		empty := len(page.Namespaces) == 0 && o.After == ""
		switch {
		case empty && ownsSecrets:
			return t.clearLimits(ctx, s, path, m)
		case empty:
			return nil
		case !isEnabled(row):
			return mountConflict("%s has secrets and is not an enabled mount, so disabling does not destroy them: purge them first", path)
		case !ownsSecrets:
			return mountConflict("the mount has adopted secrets that existed before it, so disabling does not destroy them. Purge them first, "+
				"or run: dsvctl mount delete %s --keep-secrets", path)
		}

		if o.After == "" {
			if err := t.checkPurges(ctx, s, path); err != nil {
				return err
			}
		}
		var group errgroup.Group
		group.SetLimit(purgeWorkers)
		for _, name := range page.Namespaces {
			ns, _ := dsv.ParseNamespace(name) // It comes from the store.
			group.Go(func() error { return t.purgeNamespace(ctx, s, ns, m) })
		}
		if err := group.Wait(); err != nil {
			e := *dsv.AsError(err)
			e.Detail += ". Some secrets of the mount may be purged already: disable it again"
			return &e
		}
		o.After = page.Next // After the last page, one more pass finds what was written meanwhile.
	}
}

// checkPurges refuses a mount in which any secret is locked or would leave its rotation record behind, so that the
// others are not purged either.
func (t *MountTable) checkPurges(ctx context.Context, s *Session, path dsv.Namespace) error {
	e := t.secrets.eraserFor(s, Meta{})
	for o := (dsv.ListOptions{Prefix: path.String(), Limit: dsv.MaxList, Deleted: true}); ; {
		page, err := t.secrets.Namespaces(ctx, s, o)
		if err != nil {
			return err
		}
		for _, name := range page.Namespaces {
			ns, _ := dsv.ParseNamespace(name) // It comes from the store.
			if err := t.db.CheckUnlocked(ns); err != nil {
				return err
			}
			err := erase.EachBatch(ctx, e, ns, func(purges []dsv.Op) error { return e.CheckPurges(ctx, ns, purges) })
			if err != nil {
				return err
			}
		}
		if page.Next == "" {
			return nil
		}
		o.After = page.Next
	}
}

func (t *MountTable) purgeNamespace(ctx context.Context, s *Session, ns dsv.Namespace, m Meta) error {
	e := t.secrets.eraserFor(s, m)
	return erase.EachBatch(ctx, e, ns, func(purges []dsv.Op) error { return e.Purge(ctx, ns, purges) })
}

// clearLimits removes what MOUNT/config has set, so that it expires and trims nothing in a later mount of that path.
func (t *MountTable) clearLimits(ctx context.Context, s *Session, path dsv.Namespace, m Meta) error {
	limits, err := t.secrets.Limits(ctx, s, path, dsv.ReadOptions{})
	if err != nil || limits.Limits == (dsv.Limits{}) {
		return err
	}
	_, err = t.secrets.SetLimits(ctx, s, path, erase.NoLimits(), m)
	return err
}
