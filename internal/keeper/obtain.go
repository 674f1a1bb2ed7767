package keeper

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
)

// obtainEvery is the longest pause between two rounds of Obtain.
const obtainEvery = 400 * time.Millisecond

// ObtainOptions say what the node has on disk.
type ObtainOptions struct {
	// NewDirectory: nothing is sealed under any root key yet. Only then, and
	// with Known nil, may a new key be made.
	NewDirectory bool
	// Known is the check of the key the directory is under, nil if the node
	// does not remember one.
	Known *Check
	// Retired is the check of a key that the node has given up, or nil. Its shares
	// count as none, so a new directory gets a new key in their place.
	Retired *Check
}

// New reports whether the node has no root key yet.
func (o ObtainOptions) New() bool { return o.NewDirectory && o.Known == nil }

// Obtain asks all keepers until it has the root key or ctx ends. The node owns
// the Root and wipes it. fresh says that the key was made just now. For a new
// directory it gives up, with dsv.ErrBootstrapKeeperUnreachable, when a keeper was
// not reached within ClientConfig.Bootstrap; for any other it never does.
//
// It takes the key from any threshold of shares that fit their checks;
// wrong, swapped or damaged ones are left out and named in Status. A new key is
// made only for a new directory without Known, and only if every keeper
// answers, none holds anything unsound and no root key has a threshold; it is
// returned after ALL keepers have confirmed their shares. In any other case
// Obtain keeps trying, and Reason says why. If another process of this node
// makes a key at the same time, both return the same one.
//
// A key that people give with Unseal ends the wait as well.
//
// The error, when ctx ends, is KindUnavailable with CodeSealed and the reason.
func (c *Client) Obtain(ctx context.Context, opt ObtainOptions) (root *Root, fresh bool, err error) {
	o := &obtain{Client: c, opt: opt, word: newWord(), try: attempts{count: make([]int, len(c.cfg.Keepers)), failed: make([]bool, len(c.cfg.Keepers))}}
	defer o.drop()
	c.dayZero = opt.New()
	if c.dayZero {
		c.connect(c.cfg.Keepers, c.cfg.Bootstrap.attempt())
	}
	for {
		s, err := o.round(ctx)
		if err != nil {
			return nil, false, err
		}
		if s == nil {
			s = o.take()
		}
		if s != nil {
			if fresh = o.mint == s; fresh {
				o.mint = nil // it is kept
			}
			o.keep(ctx, s)
			return s.root(), fresh, nil
		}
		if !o.rest(ctx) {
			e := dsv.E(dsv.KindUnavailable, dsv.CodeSealed, c.Reason())
			e.Op, e.Err = "root key", context.Cause(ctx)
			return nil, false, e
		}
	}
}

// obtain is one call of Obtain.
type obtain struct {
	*Client
	opt  ObtainOptions
	mint *split // a key that this call has made, not confirmed yet
	word string // names this call in its claims at the keepers

	quiet string    // what the keepers held of an unfinished key at the last look; see patient
	since time.Time // when quiet last changed
	first time.Time // when this call first saw an unfinished key
	try   attempts
}

// keep takes the root key for Run. A keeper without a share gets one before the
// key of a new directory is used, unless it is silent.
func (o *obtain) keep(ctx context.Context, s *split) {
	if o.dayZero {
		o.dayZero = false
		o.connect(o.cfg.Keepers, attemptTimeout)
	}
	o.mu.Lock()
	o.split.wipe()
	o.split = s
	o.setReason("")
	o.insist, o.holders = true, map[dsv.NodeID]bool{}
	o.mu.Unlock()
	if o.opt.NewDirectory {
		o.tend(ctx)
	}
}

var errTooSlow = errors.New("the keepers took longer than an attempt may")

// round asks every keeper once, in parallel, and returns the root key as soon
// as a threshold fits; nil means: again.
func (o *obtain) round(ctx context.Context) (*split, error) {
	views := make([]view, len(o.links))
	defer wipeViews(views)
	if !o.dayZero {
		return o.ask(ctx, views, (*link).get), nil
	}
	defer o.begin()()
	attempt, cancel := context.WithTimeoutCause(ctx, o.cfg.Bootstrap.attempt(), errTooSlow) // of all requests together
	defer cancel()
	if s := o.bootstrap(attempt, views); s != nil || ctx.Err() != nil {
		return s, nil
	}
	return nil, o.tally(views)
}

// bootstrap is a round for a new directory: it goes on to make a root key if there
// is none, and leaves in views which keepers hindered that.
func (o *obtain) bootstrap(ctx context.Context, views []view) *split {
	if s := o.ask(ctx, views, (*link).get); s != nil || ctx.Err() != nil {
		return s
	}
	if o.mint == nil {
		if !sound(views) || !o.patient(views) {
			return nil
		}
		o.announce()
		if s := o.reserve(ctx, views); s != nil || o.mint == nil {
			return s
		}
	}
	return o.advance(ctx, views)
}

// ask sends one request to every keeper and fills views. It stops early when
// a threshold fits.
func (o *obtain) ask(parent context.Context, views []view, request func(*link, context.Context) (answer, error)) (found *split) {
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	replies, answered := make([]view, len(o.links)), make(chan int)
	for i, l := range o.links {
		go func() {
			a, err := request(l, ctx)
			end := context.Cause(parent)
			replies[i] = view{answer: a, err: err, asked: end == nil || end == errTooSlow}
			answered <- i
		}()
	}
	have, need := 0, 0
	for range o.links {
		i := <-answered
		if found != nil {
			clear(replies[i].body)
			continue
		}
		views[i] = replies[i]
		if found, have, need = o.judge(views); found != nil {
			cancel()
		}
	}
	reason := o.report(views, have, need)
	if found != nil {
		reason = ""
	}
	o.setReason(reason)
	if found != nil && o.dayZero {
		o.log.Info("the keepers hold this node's root key already; nothing is overwritten", "generation", found.generation, "made_by", maker(views, found.generation))
	}
	return found
}

// report puts what was seen into Status and returns why there is no root key.
func (o *obtain) report(views []view, have, need int) string {
	reason := o.lacks(views, have, need)
	for i, v := range views {
		if v.asked {
			o.note(o.links[i], dsv.KeeperStatus{Reachable: v.err == nil, Holds: len(v.shares) > 0 && v.problem == "", Generation: v.generation, Problem: v.problem})
		}
		problem := o.Status()[i].Problem // where the round was cut short, what was known before
		if problem == "" && v.generation == 0 {
			problem = "holds no share"
		}
		if problem != "" {
			reason += fmt.Sprintf("; keeper %s %s", o.cfg.Keepers[i].Keeper, problem)
		}
	}
	return reason
}

// lacks says what is missing for a root key, and what to do about it.
func (o *obtain) lacks(views []view, have, need int) string {
	text := fmt.Sprintf("%d of %d shares of the root key were found", have, need)
	switch {
	case o.mint != nil:
		return "a new root key waits until every keeper has confirmed its share"
	case o.dayZero:
		return text + "; a new one is made only when every keeper answers and holds nothing unsound"
	case slices.ContainsFunc(views, func(v view) bool { return v.err != nil }):
		return text + ": start the keepers that do not answer, and restart none that runs; or let the key custodians run `dsvctl unseal`"
	}
	return text + ", and every keeper answers: only a keeper that never restarted has a share. Let the key custodians run `dsvctl unseal`"
}

func wipeViews(views []view) {
	for _, v := range views {
		clear(v.body)
	}
}
