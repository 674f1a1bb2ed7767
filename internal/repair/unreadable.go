package repair

import "github.com/dsvault/dsv/internal/state"

// maxNamed is how many unreadable versions of a partition are remembered by name.
const maxNamed = 100

// losses are the shards of one partition that a scan could not repair.
type losses struct {
	count int64
	first []state.ShardRef
}

func (l *losses) add(shards ...state.ShardRef) {
	l.count += int64(len(shards))
	l.first = append(l.first, shards[:min(len(shards), maxNamed-len(l.first))]...)
}

// Unreadable counts the shards that all holders which answer could not repair together. Nobody can read these
// versions now.
func (r *Repairer) Unreadable() (n int64) {
	for p := range r.unreadable {
		if l := r.unreadable[p].Load(); l != nil {
			n += l.count
		}
	}
	return n
}

// UnreadableVersions returns the versions that Unreadable counts, but at most maxNamed of each partition.
func (r *Repairer) UnreadableVersions() (versions []state.ShardRef) {
	for p := range r.unreadable {
		if l := r.unreadable[p].Load(); l != nil {
			versions = append(versions, l.first...)
		}
	}
	return versions
}
