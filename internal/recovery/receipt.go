package recovery

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store/state"
)

// receipt is the frame with which a client confirms that it has stored a backup.
const receipt = "stored"

// receiptTimeout leaves a job the time to read a large backup back.
const receiptTimeout = time.Hour

// awaitReceipt ends the stream of a backup, and calls Source.Stored if the client confirms it.
func (s *Source) awaitReceipt(conn *tls.Conn, h Header) {
	if s.Stored == nil || conn.CloseWrite() != nil {
		return
	}
	_ = conn.SetReadDeadline(time.Now().Add(receiptTimeout))
	frame, err := readFrame(conn, maxRequest)
	if err == nil && string(frame) == receipt {
		s.Stored(h)
	}
}

// MembershipHash is equal for the CONFIGs of backups that can be restored together: those with the same log generation,
// members and holders.
func MembershipHash(conf meta.Config) uint64 {
	h := fnv.New64a()
	fmt.Fprint(h, conf.Generation, conf.Members, conf.Holders)
	return h.Sum64()
}

// ProtectionHash is equal for CONFIGs that protect the same prefixes.
func ProtectionHash(conf meta.Config) uint64 {
	h := fnv.New64a()
	fmt.Fprintf(h, "%q", []string(conf.Protected))
	return h.Sum64()
}

// KeysHash is equal for the backups of one node that have the same CONFIG, root key and key custodians. shares are
// those of Header.Shares. After any change of these, the node needs a new backup.
func KeysHash(conf meta.Config, shares []byte) uint64 {
	h := fnv.New64a()
	fmt.Fprintf(h, "%d %x", conf.Epoch, shares)
	return h.Sum64()
}

// CompleteBackup is what RestorableUntil needs to know of one complete backup.
type CompleteBackup struct {
	Time     time.Time
	Coverage []byte // see Header.Coverage
}

// RestorableUntil returns the latest time up to which a set of backups can restore all writes. For each partition, the
// set needs k backups that have the shards of the same snapshot. The time is zero if there is no such set.
//
// A backup of an earlier release does not record which shards it has. It counts only in a set that is newer than
// lastTrim, the time after which max_versions has destroyed nothing.
func RestorableUntil(complete map[dsv.NodeID]CompleteBackup, conf meta.Config, lastTrim time.Time) time.Time {
	newestFirst := func(a, b dsv.NodeID) int { return complete[b].Time.Compare(complete[a].Time) }
	nodes := slices.SortedFunc(maps.Keys(complete), newestFirst)
	coverage := map[dsv.NodeID][]state.Coverage{}
	for i, node := range nodes {
		if list, err := state.DecodeCoverage(complete[node].Coverage, len(conf.Holders)); err == nil {
			coverage[node] = list
		}
		if conf.MinHolders(nodes[:i+1]) < conf.Q.K {
			continue
		}
		began := complete[node].Time
		anyWithoutCoverage := len(coverage) <= i
		trimmedSince := lastTrim.After(began.Add(-clockMargin))
		if anyWithoutCoverage && !trimmedSince || coverAllPartitions(coverage, conf) {
			return began
		}
	}
	return time.Time{}
}

// clockMargin allows for the difference between the clocks of two machines.
const clockMargin = time.Duration(meta.MaxSkew) * time.Microsecond

// coverAllPartitions reports whether in each partition k holders have the shards for the snapshot of one of them, and
// whether these snapshots have the copy of each secret that one of them has purged as moved.
func coverAllPartitions(coverage map[dsv.NodeID][]state.Coverage, conf meta.Config) bool {
	// A restore takes the newest snapshot that k holders have reached, and goes back no further than to a covered one.
	reached := make([]int64, len(conf.Holders))
	covered := make([]int64, len(conf.Holders))
	for p, holders := range conf.Holders {
		held := lists.FilterMap(holders, func(node dsv.NodeID) (state.Coverage, bool) {
			if coverage[node] == nil {
				return state.Coverage{}, false
			}
			return coverage[node][p], true
		})
		slices.SortFunc(held, func(a, b state.Coverage) int { return cmp.Compare(b.Offset, a.Offset) })
		newest := slices.IndexFunc(held, func(of state.Coverage) bool {
			return lists.Count(held, func(c state.Coverage) bool { return c.Covers(of.Offset) }) >= conf.Q.K
		})
		if newest < 0 {
			return false
		}
		reached[p] = held[conf.Q.K-1].Offset
		covered[p] = held[newest].Offset
	}

	backups := slices.Collect(maps.Values(coverage))
	for p, offset := range reached {
		isRestorable := func(backup []state.Coverage) bool { return backup[p].Offset >= offset && hasCopies(covered, backup) }
		if !slices.ContainsFunc(backups, isRestorable) {
			return false
		}
	}
	return true
}

// hasCopies reports whether the snapshots at some offsets have the copies of all secrets that a backup has as moved.
func hasCopies(offsets []int64, backup []state.Coverage) bool {
	for p, c := range backup {
		if c.Needed > max(offsets[p], 0) {
			return false
		}
	}
	return true
}
