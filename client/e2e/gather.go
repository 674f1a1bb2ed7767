package e2e

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv/internal/base/lists"
)

const (
	// A round sends to all members once it has taken hedgeFactor times as long as its first answer, and as the average
	// round. Without any answer, no member is slower than another, and the round waits for maxHedge.
	hedgeFactor = 4
	minHedge    = 25 * time.Millisecond
	maxHedge    = 2 * time.Second

	// shortHedge is the wait for further members where the latency says nothing, as in a long poll.
	shortHedge = 500 * time.Millisecond

	// extraWait is how long a round waits for more answers than k.
	extraWait = 250 * time.Millisecond
)

// round describes one round of requests, in which each member gets at most one.
type round struct {
	members    []member                          // in the order in which they get the request
	initial    int                               // how many get it at once; each failure adds one more
	hedgeDelay time.Duration                     // the wait until all get it; 0 derives it from the latency
	send       func(index int, to member) *reply // runs on a goroutine that may outlast the round
	done       func(replies) bool

	// Once all members have the request and startGrace returns true, the round waits only for the time grace.
	// Without a hedgeDelay, it waits at least as long as it has taken so far. startGrace may be nil.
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
	hedge := time.NewTimer(cmp.Or(r.hedgeDelay, maxHedge))
	defer hedge.Stop()
	var graceOver <-chan time.Time
	for sendMore(r.initial); len(got) < sent; {
		if graceOver == nil && sent == len(r.members) && r.startGrace != nil && r.startGrace(got) {
			graceOver = time.After(r.graceAfter(time.Since(began)))
		}
		select {
		case arrived := <-arrivals:
			got = append(got, arrived)
			if r.done(got) {
				s.observeLatency(r, time.Since(began))
				return got
			}
			switch {
			case !arrived.answered():
				arrived.from.markSuspect()
				sendMore(1)
			case len(got) == sent:
				sendMore(len(r.members))
			case r.hedgeDelay > maxHedge: // Long polls end at about the same time.
				hedge.Reset(shortHedge)
			case r.hedgeDelay == 0 && lists.Count(got, (*reply).answered) == 1:
				took := time.Since(began)
				hedge.Reset(max(hedgeFactor*took, s.hedgeDelay()) - took)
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

func (r round) graceAfter(took time.Duration) time.Duration {
	if r.hedgeDelay == 0 {
		return max(r.grace, took)
	}
	return r.grace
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
	return min(max(hedgeFactor*time.Duration(s.avgLatency.Load()), minHedge), maxHedge)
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
