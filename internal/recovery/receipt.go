package recovery

import (
	"crypto/tls"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
)

// receipt is the frame with which a client confirms that it has stored a backup. Earlier versions send none, and
// ignore it.
const receipt = "stored"

// awaitReceipt ends the stream of a backup, and tells Source.Stored if the client confirms it.
func (s *Source) awaitReceipt(conn *tls.Conn, h Header) {
	if s.Stored == nil || conn.CloseWrite() != nil {
		return
	}
	_ = conn.SetReadDeadline(time.Now().Add(transferTimeout))
	frame, err := readFrame(conn, maxRequest)
	if err == nil && string(frame) == receipt {
		s.Stored(h)
	}
}

// Era is the same for the CONFIGs of backups that can be restored together: they have one log, and the same members
// and holders.
func Era(conf meta.Config) uint64 {
	h := fnv.New64a()
	fmt.Fprint(h, conf.Generation, conf.Members, conf.Owners)
	return h.Sum64()
}

// RestorableUntil returns the latest time up to which k backups of each partition have all writes, or zero if there
// are too few. complete has the time of each node's complete backup.
func RestorableUntil(complete map[dsv.NodeID]time.Time, conf meta.Config) time.Time {
	newestFirst := func(a, b dsv.NodeID) int { return complete[b].Compare(complete[a]) }
	nodes := slices.SortedFunc(maps.Keys(complete), newestFirst)
	for i, node := range nodes {
		if conf.Fewest(nodes[:i+1]) >= conf.Q.K {
			return complete[node]
		}
	}
	return time.Time{}
}
