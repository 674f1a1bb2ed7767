package gateway

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// ErrNoMount says that no enabled mount has a path.
var ErrNoMount = dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "no such mount: see dsvctl mount list")

// BuiltInMounts are the mounts that every Vault has. None of them is a KV engine.
var BuiltInMounts = []string{"sys", "auth", "identity", "cubbyhole"}

// OnMount describes a change of a mount. Whoever may make it can already read and replace all its secrets.
func OnMount(path dsv.Namespace) Access { return OnWholeTree(auth.MountVerbs, auth.PrefixOf(path)) }

func isEnabled(row *metapb.Mount) bool { return row != nil && !row.GetDisabled() }

func mountConflict(format string, args ...any) error {
	return dsv.E(dsv.KindConflict, dsv.CodeExists, fmt.Sprintf(format, args...))
}

// EnableMount records a mount. If it is enabled with that version already, the change applies to it.
func (t *MountTable) EnableMount(ctx context.Context, s *Session, path dsv.Namespace, change dsv.MountChange, m Meta) (dsv.Mount, error) {
	if slices.Contains(BuiltInMounts, path.String()) {
		return dsv.Mount{}, dsv.Invalid("mount", "has a name that Vault's API uses for itself: choose another")
	}
	change.Version = cmp.Or(change.Version, 2)
	mount, err := t.setMount(ctx, s, path, m, func(old *metapb.Mount) (*metapb.Mount, error) {
		if isEnabled(old) && old.GetVersion() == change.Version {
			return applyMountChange(old, change)
		}
		return t.newMount(ctx, s, path, change)
	})
	if err != nil {
		return mount, err
	}
	home := meta.MountHome(path)
	if home == path {
		return mount, nil
	}
	// The mount is recorded, so the search for a warning must not fail the request.
	if outside, err := t.FindUnmounted(ctx, s, home); err == nil && outside != "" {
		mount.Warnings = []string{fmt.Sprintf("The namespace %s has secrets outside this mount. "+
			"What clients wrote with -mount=%s before it was recorded lies under %s/, and stays there.", outside, path, home)}
	}
	return mount, nil
}

// newMount returns the row of a mount that is not enabled yet.
func (t *MountTable) newMount(ctx context.Context, s *Session, path dsv.Namespace, change dsv.MountChange) (*metapb.Mount, error) {
	row, err := applyMountChange(&metapb.Mount{Path: path.String()}, change)
	if err != nil {
		return nil, err
	}
	other, err := t.readMount(ctx, s, path, meta.OverlappingMount)
	if err != nil {
		return nil, err
	}
	// If the same mount was enabled just now, the log refuses this revision, and the next try finds it.
	same := other.GetPath() == row.GetPath() && other.GetVersion() == row.GetVersion()
	if other != nil && !same {
		return nil, mountConflict("path is already in use at %s/", other.GetPath())
	}
	used, err := t.hasSecrets(ctx, s, path)
	if err != nil {
		return nil, err
	}
	if used && !same && row.GetVersion() == 1 && !change.Adopt {
		return nil, mountConflict("%s has secrets, which clients of KV version 2 would no longer find. "+
			"If no such client reads them, run: dsvctl mount create %[1]s --kv-version 1 --adopt", path)
	}
	row.Adopted = used || change.Adopt
	return row, nil
}

// hasSecrets reports whether there is a secret in or below a namespace, even a deleted one.
func (t *MountTable) hasSecrets(ctx context.Context, s *Session, path dsv.Namespace) (bool, error) {
	page, err := t.secrets.Namespaces(ctx, s, dsv.ListOptions{Prefix: path.String(), Limit: 1, Deleted: true})
	return len(page.Namespaces) > 0, err
}

// TuneMount changes an enabled mount. No data moves.
func (t *MountTable) TuneMount(ctx context.Context, s *Session, path dsv.Namespace, change dsv.MountChange, m Meta) (dsv.Mount, error) {
	return t.setMount(ctx, s, path, m, func(old *metapb.Mount) (*metapb.Mount, error) {
		if !isEnabled(old) {
			return nil, cmp.Or[error](meta.CheckMount(&metapb.Mount{Path: path.String(), Version: 2}), ErrNoMount)
		}
		return applyMountChange(old, change)
	})
}

// applyMountChange returns a copy of old with a change applied.
func applyMountChange(old *metapb.Mount, change dsv.MountChange) (*metapb.Mount, error) {
	row := proto.CloneOf(old)
	row.Version = cmp.Or(change.Version, old.Version)
	row.Description = *cmp.Or(change.Description, &old.Description)
	row.DefaultLeaseS = *cmp.Or(change.DefaultLeaseSeconds, &old.DefaultLeaseS)
	row.MaxLeaseS = *cmp.Or(change.MaxLeaseSeconds, &old.MaxLeaseS)
	row.PlainValues = cmp.Or(change.PlainValues, old.PlainValues)
	row.Adopted = old.Adopted || change.Adopt
	if change.Version != 0 {
		row.ImplicitVersion = change.ImplicitVersion && row.Version == 1
	}
	if err := meta.CheckMount(row); err != nil {
		return nil, err
	}
	if row.Version < old.Version {
		return nil, dsv.Invalid("", fmt.Sprintf("cannot downgrade mount from version %d", old.Version))
	}
	return row, nil
}

// setMount replaces the row of a mount by the result of update, and retries if another change comes in between. update
// gets nil if there is no row, and returns its argument to change nothing.
func (t *MountTable) setMount(
	ctx context.Context, s *Session, path dsv.Namespace, m Meta, update func(old *metapb.Mount) (*metapb.Mount, error),
) (dsv.Mount, error) {
	if err := s.Authorize(OnMount(path)); err != nil {
		return dsv.Mount{}, err
	}
	for ctx.Err() == nil {
		old, err := t.readMount(ctx, s, path, meta.LookupMount)
		if err != nil {
			return dsv.Mount{}, err
		}
		row, err := update(old)
		if err == nil && row != nil && row.PlainValues != nil {
			err = t.partitions.ConfigOf(t.mountPartition(path)).Level.Require(format.PlainValues, "plain_values")
		}
		if err == nil && !proto.Equal(row, old) {
			row.Revision = old.GetRevision() + 1
			err = t.writeMount(ctx, s, row, m)
			if code := dsv.CodeOf(err); code == dsv.CodeRevisionMismatch || code == dsv.CodeExists {
				continue
			}
		}
		if err != nil {
			return dsv.Mount{}, request.WithOp(err, "mount", path.String())
		}
		t.awaitMembers(ctx, t.mountPartition(path)) // A repeated request waits too, since the first may have been cut off.
		return mountOf(row), nil
	}
	return dsv.Mount{}, request.ErrTimeout
}

func (t *MountTable) writeMount(ctx context.Context, s *Session, row *metapb.Mount, m Meta) error {
	req := t.rows.newRequest(s, meta.MountHome(pathOfMount(row)), nil, Meta{RequestID: m.RequestID})
	req.Ops = []request.Op{{Kind: metapb.OpKind_SET_MOUNT, Options: &metapb.OpOptions{Mount: row}}}
	out, err := t.rows.transact(ctx, s, req)
	if err != nil {
		return err
	}
	return t.rows.waitApplied(ctx, out.Position)
}

// awaitMembers waits a moment until all reachable members have applied as much of a partition as this node.
// A gateway that lacks a mount of version 1 would take some of its paths for routes of version 2.
func (t *MountTable) awaitMembers(ctx context.Context, p dsv.Partition) {
	const pollInterval = 10 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, propagationTimeout)
	defer cancel()
	applied := dsv.Position{Partition: p, Offset: t.partitions.Applied(p)}
	lists.Parallel(t.partitions.Config().Members, func(_ int, member dsv.NodeID) {
		for member != t.member.Node && ctx.Err() == nil && t.isBehind(ctx, member, applied) {
			sleep.For(ctx, pollInterval)
		}
	})
}

// isBehind reports whether a member answers, and has not applied an offset.
func (t *MountTable) isBehind(ctx context.Context, member dsv.NodeID, pos dsv.Position) bool {
	info, err := t.peers.Info(ctx, member)
	if err != nil {
		return false
	}
	for _, at := range info.GetPartitions() {
		if at.GetPartition() == uint32(pos.Partition) {
			return at.GetOffset() < pos.Offset
		}
	}
	return false
}
