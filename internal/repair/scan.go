package repair

import (
	"math"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/sleep"
)

const (
	scanEvery   = time.Second
	longestRest = 30 * time.Second // between two scans
	pageSize    = 256              // holes
	// fillFor is how long a new disk with most of its shards may get no fuller before it counts as
	// filled. A holder that restarts is back by then. One that is dead, or a part of the log that is
	// damaged, must not keep this node from its work.
	fillFor = 5 * time.Minute
)

// loop fills the holes that are due. While the disk is full it does not try.
func (r *Repairer) loop() {
	wait := rand.N(scanEvery)                        // the nodes of a cluster that starts as a whole take turns
	least, since := int64(math.MaxInt64), time.Now() // the fewest holes so far
	for sleep.For(r.tasks.Ctx, wait) {
		began, made := time.Now(), 0
		if r.rep.Ready() == nil && r.rep.Room() == nil && (r.rep.Stats().Holes > 0 || r.rep.Filling() || r.Unreadable() > 0) {
			found := 0
			found, made = r.scanAll()
			st := r.rep.Stats()
			if st.Holes < least {
				least, since = st.Holes, time.Now()
			}
			if (found == 0 || st.Holes <= st.Shards && time.Since(since) > fillFor) && r.tasks.Ctx.Err() == nil {
				if err := r.rep.EndFilling(); err != nil {
					r.cfg.Logger.Warn("this node has its shards and could not note it; it tries again", "err", err)
				}
			}
		}
		wait = scanEvery
		if made == 0 {
			wait = min(max(wait, 10*time.Since(began)), longestRest) // there may be many that cannot be helped now
		}
	}
}

// scanAll is scan for all partitions. It works on two at a time: while this node stores one page, the helpers read the next one.
func (r *Repairer) scanAll() (found, made int) {
	var f, m atomic.Int64
	var group errgroup.Group
	group.SetLimit(2)
	for p := range dsv.Partition(r.rep.Partitions()) {
		group.Go(func() error { r.scan(p, &f, &m); return nil })
	}
	_ = group.Wait()
	return int(f.Load()), int(m.Load())
}

// scan fills the due holes of one partition. It counts how many it found and how many it made.
func (r *Repairer) scan(p dsv.Partition, found, made *atomic.Int64) {
	var after []byte
	var unreadable int64
	for {
		holes, next, err := r.rep.Holes(p, after, pageSize)
		if err != nil {
			r.cfg.Logger.Error("the list of lost shards could not be read", "partition", p, "err", err)
			found.Add(1)
			return
		}
		due := holes[:0]
		for _, h := range holes {
			wait := time.Until(h.Due)
			earlier := h.Due.Before(r.started.Add(storeless)) || wait > storeless && h.Due.Before(r.started.Add(unfixable)) // another process has put it off
			if wait > time.Minute && wait <= unfixable && !earlier {                                                        // more than unfixable: the clock was set back
				unreadable++
			} else if wait <= 0 || wait > onItsWay { // also in its last minute, in which it would not be counted
				due = append(due, h)
			}
		}
		found.Add(int64(len(due)))
		if len(due) > 0 {
			m, u := r.remake(r.tasks.Ctx, due)
			made.Add(int64(m))
			unreadable += int64(u)
		}
		if next == nil || r.tasks.Ctx.Err() != nil {
			r.unreadable[p].Store(unreadable)
			return
		}
		after = next
	}
}
