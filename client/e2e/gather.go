package e2e

import (
	"cmp"
	"context"
	"slices"
	"time"
)

const (
	// A round asks all members once it has taken four times as long as usual, within these bounds.
	minHedge = 25 * time.Millisecond
	maxHedge = 500 * time.Millisecond

	// extraWait is how long a round waits for more answers than k.
	extraWait = 250 * time.Millisecond
)

// round asks some members once.
type round struct {
	members []member                          // in the order in which they are asked
	first   int                               // how many are asked at once; one more is asked for each that fails
	hedge   time.Duration                     // until all are asked; 0 goes by the usual time
	ask     func(index int, to member) *reply // runs on a goroutine that may outlast the round, by AttemptTimeout at most
	done    func(replies) bool

	// Once all are asked and lingers holds, the others get only the time linger. lingers may be nil.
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

// missing returns the members that have not replied.
func (all replies) missing(members []member) []member {
	return slices.DeleteFunc(slices.Clone(members), func(m member) bool {
		return slices.ContainsFunc(all, func(r *reply) bool { return r.from.String() == m.String() })
	})
}
