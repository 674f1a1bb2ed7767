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
	members []member                          // in the order in which they get the request
	first   int                               // how many get it at once; each failure adds one more
	hedge   time.Duration                     // the wait until all get it; 0 derives it from the average latency
	ask     func(index int, to member) *reply // runs on a goroutine that may outlast the round, by AttemptTimeout at most
	done    func(replies) bool

	// Once all members have the request and startGrace returns true, the round waits only for the time grace.
	// startGrace may be nil.
	lingers func(replies) bool
	linger  time.Duration
}

// gather runs a round until it is done, all have replied, or its time is over. The caller wipes the replies.
func (s *session) gather(ctx context.Context, r round) (got replies) {
	arrivals := make(chan *reply)
	ended := make(chan struct{})
	defer close(ended)
	asked := 0
	askMore := func(n int) {
		for ; n > 0 && asked < len(r.members); n-- {
			go r.deliver(asked, arrivals, ended)
			asked++
		}
	}
	began := time.Now()
	hedge := time.NewTimer(cmp.Or(r.hedge, s.hedge()))
	defer hedge.Stop()
	var over <-chan time.Time
	for askMore(r.first); len(got) < asked; {
		if over == nil && asked == len(r.members) && r.lingers != nil && r.lingers(got) {
			over = time.After(r.linger)
		}
		select {
		case reply := <-arrivals:
			got = append(got, reply)
			if r.done(got) {
				s.noteTime(r, time.Since(began))
				return got
			}
			switch {
			case !reply.answered():
				reply.from.noteTrouble()
				askMore(1)
			case len(got) == asked:
				askMore(len(r.members))
			case r.hedge > maxHedge: // Long polls end at about the same time.
				hedge.Reset(maxHedge)
			}
		case <-hedge.C:
			for _, m := range got.missing(r.members[:asked]) {
				m.noteTrouble()
			}
			askMore(len(r.members))
		case <-over:
			return got
		case <-ctx.Done():
			return got
		}
	}
	return got
}

func (r round) deliver(index int, arrivals chan<- *reply, ended <-chan struct{}) {
	reply := r.ask(index, r.members[index])
	select {
	case arrivals <- reply:
	case <-ended:
		replies{reply}.wipe()
	}
}

func (s *session) hedge() time.Duration {
	return min(max(4*time.Duration(s.usual.Load()), minHedge), maxHedge)
}

func (s *session) noteTime(r round, took time.Duration) {
	if r.hedge == 0 {
		usual := cmp.Or(s.usual.Load(), int64(took))
		s.usual.Store(usual + (int64(took)-usual)/8)
	}
}

// notReplied returns the members that have not replied.
func (all replies) missing(members []member) []member {
	return slices.DeleteFunc(slices.Clone(members), func(m member) bool {
		return slices.ContainsFunc(all, func(r *reply) bool { return r.from.String() == m.String() })
	})
}
