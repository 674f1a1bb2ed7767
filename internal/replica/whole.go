package replica

import (
	"bytes"
	"cmp"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
)

// Whole reports whether this node has all its shards, as far as it knows: it keeps up with the
// log, has ended the check after an unclean close, and has no holes. If a part of the log is
// damaged, no node is whole: a replacement node could not read that part again.
func (r *Replica) Whole() bool {
	return r.audited() && r.stats.holes.Load() == 0 && cmp.Or(r.Ready(), r.CheckPartitions()) == nil && !slices.ContainsFunc(r.all(), (*part).doubtful)
}

// audited reports whether this node knows which shards it lacks.
func (r *Replica) audited() bool { return r.checked.Load() && r.settled() }

// Filling reports whether this store is new and does not have its shards yet.
func (r *Replica) Filling() bool { return !r.filled.Load() }

// EndFilling notes that this store had its shards once, except for the shards that could not be
// made then. It does nothing before this node knows which it lacks.
func (r *Replica) EndFilling() error {
	if !r.Filling() || !r.audited() {
		return nil
	}
	if err := r.change(r.tasks.Ctx, store.ReadWriteReserve, func(tx store.Txn) error { return tx.Put(state.FilledKey(), nil) }); err != nil {
		return err
	}
	r.filled.Store(true)
	return nil
}

// EmptyDisk tells what to do about nodes that began with an empty directory in place of one with shards. If
// their disks are only not mounted, what is written to them meanwhile would be lost with the next start. So
// they begin anew by themselves only while k others have their shards: then the newest state is read
// without them.
func EmptyDisk(k int, nodes ...dsv.NodeID) string {
	list := lists.Map(nodes, func(n dsv.NodeID) string { return string(n) })
	return fmt.Sprintf("empty disk on %s: is it mounted? Are node.data_dir and DSV_DATA_DIR as before? If not, see \"A disk was not mounted\" in docs/OPERATIONS.md. It takes no part until %d others are open and have their shards. "+
		"After `dsvctl keys rotate` its shards are still in the directory retired: see \"A new root key\" in docs/OPERATIONS.md. "+
		"Else, if fewer are left for good, secrets may be lost: \"Empty disks\" there says when to restore a backup, and how the node begins anew with `dsvctl nodes new-key`", strings.Join(list, ", "), k)
}

// Waits reports whether this node has an empty disk and waits for k others.
func (r *Replica) Waits() bool { return r.waits.Load() }

// mayFollow reports whether this store may take the place of the one that the node had before.
func (r *Replica) mayFollow(before meta.Store) bool {
	may := r.cfg.Filled == nil || before.Number == 0 || r.rekeyed || !r.Filling() || r.stats.shards.Load() > 0 ||
		r.wasOwn(before.ID) ||
		r.Config().Fewest(r.cfg.Filled()) >= r.cfg.Quorum.K
	if was := r.waits.Swap(!may); !may && !was {
		r.cfg.Logger.Error("this node waits: " + EmptyDisk(r.cfg.Quorum.K, r.cfg.Node))
	}
	return may
}

// compareKeys finds out whether the operator has given this node another key. A store that is still
// filling remembers that over any number of starts: see mayFollow.
func (r *Replica) compareKeys(tx store.Txn) error {
	own := r.member.Public().(ed25519.PublicKey)
	last, err1 := store.Value(tx, state.MemberKey())
	filled, err2 := store.Value(tx, state.FilledKey())
	r.rekeyed = last != nil && !bytes.Equal(last, own)
	if err := errors.Join(err1, err2); err != nil || last != nil && (!r.rekeyed || filled == nil) {
		return err
	}
	return tx.Put(state.MemberKey(), own)
}

// due is when a shard that did not come with its COMMIT is made again. While this node reads what
// it missed, none is on its way.
func (r *Replica) due(p dsv.Partition) time.Time {
	if !r.part(p).complete.Load() {
		return time.Now()
	}
	return time.Now().Add(holeGrace)
}
