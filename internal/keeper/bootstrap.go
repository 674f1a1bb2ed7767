package keeper

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv"
)

// Limits say how long Obtain tries to reach a keeper for a new directory.
type Limits struct {
	Timeout  time.Duration // of all attempts together
	Attempts int           // each has Timeout / Attempts for itself
}

// DefaultLimits apply if ClientConfig sets none.
var DefaultLimits = Limits{Timeout: 30 * time.Second, Attempts: 5}

func (l Limits) attempt() time.Duration { return l.Timeout / time.Duration(l.Attempts) }

// announceAfter is how long the first attempt lasts before the log tells of it.
// Keepers that hold a root key already answer sooner, and are sent nothing.
const announceAfter = 200 * time.Millisecond

// attempts counts, for a new directory, how often each keeper was to get its
// share. A round of Obtain is one attempt at every keeper that failed before.
type attempts struct {
	mu     sync.Mutex
	began  time.Time // this round
	told   bool      // the log tells of this round
	count  []int
	failed []bool // the last attempt
	outbid int    // how often another process of this node was quicker
}

// begin starts a round, and end ends it.
func (o *obtain) begin() (end func() bool) {
	o.try.mu.Lock()
	o.try.began, o.try.told = time.Now(), false
	o.try.mu.Unlock()
	if slices.Contains(o.try.failed, true) {
		o.announce()
	}
	return time.AfterFunc(announceAfter, o.announce).Stop
}

// announce counts and logs the attempts of this round, once.
func (o *obtain) announce() {
	t := &o.try
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, k := range o.cfg.Keepers {
		if !t.told && (t.count[i] == 0 || t.failed[i]) {
			t.count[i]++
			o.log.Info(fmt.Sprintf("Sending shard to keeper %s at %s... (attempt %d/%d)", k.Keeper, "https://"+k.Addr, t.count[i], o.cfg.Bootstrap.Attempts))
		}
	}
	t.told = true
}

// tally warns of every keeper whose attempt failed in this round. After the last
// attempt at one it returns dsv.ErrBootstrapKeeperUnreachable.
func (o *obtain) tally(views []view) error {
	o.try.mu.Lock()
	for i, v := range views {
		outbid := o.mint == nil && errors.Is(v.err, errConflict) && o.try.outbid < o.cfg.Bootstrap.Attempts
		if outbid {
			o.try.outbid++ // more often than that, it is the keeper that is at fault
		}
		o.try.failed[i] = v.problem != "" && !outbid
	}
	o.try.mu.Unlock()
	if !slices.Contains(o.try.failed, true) {
		return nil
	}
	o.announce()
	limits := o.cfg.Bootstrap
	var lost []string
	for i, k := range o.cfg.Keepers {
		if o.try.failed[i] {
			o.log.Warn("keeper did not take its share", "keeper_id", k.Keeper, "keeper_url", "https://"+k.Addr, "cause", views[i].problem)
		}
	}
	for i, k := range o.cfg.Keepers {
		if o.try.failed[i] && o.try.count[i] >= limits.Attempts {
			lost = append(lost, string(k.Keeper))
			o.log.Error(fmt.Sprintf("FATAL: Failed to reach keeper %s at https://%s after %d attempts (%v timeout).", k.Keeper, k.Addr, limits.Attempts, limits.Timeout),
				"cause", views[i].problem)
		}
	}
	if lost == nil {
		return nil
	}
	o.log.Error("Ensure all keepers are running and rerun bootstrap.")
	return fmt.Errorf("%w: %s", dsv.ErrBootstrapKeeperUnreachable, strings.Join(lost, ", "))
}

// rest waits for the next round, or returns false if ctx ends first. After a
// failure it waits until the time of the attempt is over, so that a keeper which
// comes up late is still reached.
func (o *obtain) rest(ctx context.Context) bool {
	if !slices.Contains(o.try.failed, true) {
		return pause(ctx, jitter(obtainEvery))
	}
	return pause(ctx, time.Until(o.try.began.Add(o.cfg.Bootstrap.attempt())))
}
