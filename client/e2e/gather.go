package e2e

import (
	"cmp"
	"context"
	"slices"
	"time"
)

const (
	// A round sends to all members once it has taken four times the average latency, within these bounds.
	minHedge = 25 * time.Millisecond
	maxHedge = 500 * time.Millisecond

	// extraWait is how long a round waits for more answers than k.
	extraWait = 250 * time.Millisecond
)

// round describes one round of requests, in which each member gets at most one.
type round struct {
	members    []member                          // in the order in which they get the request
	initial    int                               // how many get it at once; each failure adds one more
	hedgeDelay time.Duration                     // the wait until all get it; 0 derives it from the average latency
	send       func(index int, to member) *reply // runs on a goroutine that may outlast the round, by AttemptTimeout at most
	done       func(replies) bool

	// Once all members have the request and startGrace returns true, the round waits only for the time grace.
	// startGrace may be nil.
	startGrace func(replies) bool
	grace      time.Duration
}

// gather runs a round until it is done, all have replied, or its time is over. The caller wipes the replies.
func (s *session) gather(ctx context.Context, r round) (got replies) {
	arrivals := make(chan *reply)
	ended := make(chan struct{})
	defer close(ended)
	sent := 0
	sendMore := func(n int) {
		for ; n > 0 && sent < len(r.members); n-- {
			go r.deliver(sent, arrivals, ended)
			sent++
		}
	}
	began := time.Now()
	hedge := time.NewTimer(cmp.Or(r.hedgeDelay, s.hedgeDelay()))
	defer hedge.Stop()
	var graceOver <-chan time.Time
	for sendMore(r.initial); len(got) < sent; {
		if graceOver == nil && sent == len(r.members) && r.startGrace != nil && r.startGrace(got) {
			graceOver = time.After(r.grace)
		}
		select {
		case reply := <-arrivals:
			got = append(got, reply)
			if r.done(got) {
				s.observeLatency(r, time.Since(began))
				return got
			}
			switch {
			case !reply.answered():
				reply.from.markSuspect()
				sendMore(1)
			case len(got) == sent:
				sendMore(len(r.members))
			case r.hedgeDelay > maxHedge: // Long polls end at about the same time.
				hedge.Reset(maxHedge)
			}
		case <-hedge.C:
			for _, m := range got.notReplied(r.members[:sent]) {
				m.markSuspect()
			}
			sendMore(len(r.members))
		case <-graceOver:
			return got
		case <-ctx.Done():
			return got
		}
	}
	return got
}

func (r round) deliver(index int, arrivals chan<- *reply, ended <-chan struct{}) {
	reply := r.send(index, r.members[index])
	select {
	case arrivals <- reply:
	case <-ended:
		replies{reply}.wipe()
	}
}

func (s *session) hedgeDelay() time.Duration {
	return min(max(4*time.Duration(s.avgLatency.Load()), minHedge), maxHedge)
}

func (s *session) observeLatency(r round, took time.Duration) {
	if r.hedgeDelay == 0 {
		avgLatency := cmp.Or(s.avgLatency.Load(), int64(took))
		s.avgLatency.Store(avgLatency + (int64(took)-avgLatency)/8)
	}
}

// notReplied returns the members that have not replied.
func (all replies) notReplied(members []member) []member {
	return slices.DeleteFunc(slices.Clone(members), func(m member) bool {
		return slices.ContainsFunc(all, func(r *reply) bool { return r.from.String() == m.String() })
	})
}
