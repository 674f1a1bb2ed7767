package repair

import (
	"sync"

	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// maxListed is how many unreadable versions of a partition are remembered by name.
const maxListed = 100

// unreadableShards are the shards of one partition that a scan could not repair.
type unreadableShards struct {
	mu    sync.Mutex // guards add; nothing changes once the scan has ended
	count int64
	first []state.ShardRef
}

func (l *unreadableShards) add(shards ...state.ShardRef) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count += int64(len(shards))
	l.first = append(l.first, shards[:min(len(shards), maxListed-len(l.first))]...)
}

// Unreadable counts the shards that could not be repaired even with all reachable holders. Nobody can read these
// versions now.
func (r *Repairer) Unreadable() (n int64) {
	for p := range r.unreadable {
		if l := r.unreadable[p].Load(); l != nil {
			n += l.count
		}
	}
	return n
}

// UnreadableVersions returns the versions that Unreadable counts, but at most maxListed of each partition. It leaves
// out those that were destroyed since the last scan.
func (r *Repairer) UnreadableVersions() (versions []meta.Version) {
	for p := range r.unreadable {
		l := r.unreadable[p].Load()
		if l == nil {
			continue
		}
		for _, ref := range l.first {
			if v := r.versionOf(ref); v.Number != 0 && !v.Destroyed {
				versions = append(versions, v)
			}
		}
	}
	return versions
}

// versionOf returns the version of a shard, or the zero Version if the lookup fails. Messages need it because a
// ShardRef has the stored number, and after a purge callers know the version by another one.
func (r *Repairer) versionOf(ref state.ShardRef) meta.Version {
	v, _ := replica.Read(r.db, func(tx store.Txn) (meta.Version, error) {
		v, _, err := meta.LookupVersion(tx, r.partitions.PartitionOf(ref.Path.NS), ref.Path, ref.Version)
		return v, err
	})
	return v
}
