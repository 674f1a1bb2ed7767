package keeper

import "sync/atomic"

// Stats is what a keeper holds, and what it has done since its start. It names no node.
type Stats struct {
	Shares   int  // nodes whose share it holds
	Capacity int  // nodes that it has room for
	Locked   bool // the shares cannot be swapped out

	Requests uint64 // that came past the TLS handshake
	Refused  uint64 // of those, answered with an error
	Stored   uint64 // shares that it has taken
	Served   uint64 // shares that it has handed out
}

type counters struct{ requests, refused, stored, served atomic.Uint64 }

// Stats returns the keeper's counts.
func (s *Server) Stats() Stats {
	stats := Stats{
		Capacity: maxNodes,
		Requests: s.counters.requests.Load(),
		Refused:  s.counters.refused.Load(),
		Stored:   s.counters.stored.Load(),
		Served:   s.counters.served.Load(),
	}
	stats.Shares, stats.Locked = s.table.usage()
	return stats
}

func (t *table) usage() (shares int, locked bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.rows {
		if r.generation > 0 {
			shares++
		}
	}
	return shares, t.mem != nil && t.mem.locked
}
