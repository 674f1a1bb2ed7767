package keeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
)

// Run keeps the keepers filled until ctx ends: every PollEvery it looks at all
// of them and gives its share to each that does not hold it, the very same
// bytes to one that came back empty. If the key takes another number of shares
// than ClientConfig.Threshold, Run splits it anew. Obtain must have succeeded.
func (c *Client) Run(ctx context.Context) {
	for {
		if c.tend(ctx) && c.split.threshold != c.cfg.Threshold {
			limited, cancel := context.WithTimeout(ctx, reshareTimeout)
			err := c.reshare(limited, c.Set(), func() error { return nil })
			cancel()
			if err != nil && ctx.Err() == nil {
				c.log.Warn("the root key still takes another number of shares than the configuration says", "threshold", c.split.threshold, "err", err)
			}
		}
		select {
		case <-ctx.Done():
			return
		case o := <-c.orders:
			o.done <- c.follow(ctx, o)
		case <-time.After(jitter(c.cfg.PollEvery)):
		}
	}
}

// tend looks at all keepers before it gives a share to any: see yields. It reports
// whether each held what it has to already.
func (c *Client) tend(ctx context.Context) bool {
	began := time.Now().Round(0) // a machine that sleeps stops the monotonic clock
	seen := make([]sight, len(c.links))
	c.each(func(i int) { seen[i] = c.look(ctx, i) })
	if ctx.Err() != nil || c.yields(began, seen) {
		return false
	}
	c.newest = c.split.generation
	for i, s := range seen {
		c.newest = max(c.newest, s.newest)
		if s.own {
			c.holders[c.cfg.Keepers[i].Keeper] = true
		}
	}
	full := make([]bool, len(c.links))
	c.each(func(i int) { full[i] = c.fill(ctx, i, seen[i]) })
	return !slices.Contains(full, false)
}

// each calls f for all keepers at once.
func (c *Client) each(f func(i int)) {
	var all sync.WaitGroup
	for i := range c.links {
		all.Go(func() { f(i) })
	}
	all.Wait()
}

// sight is what a look at a keeper showed.
type sight struct {
	at         time.Time // when the answer came
	err        error
	generation uint64 // under which it holds something; 0 = it is empty
	digest     string
	trusts     string
	refuses    bool     // its certificate files
	holds      bool     // a share of this split
	own        bool     // and it is the one of its place: it can have got any other from a keeper that leaves
	foreign    string   // what it holds that this node never gave it, or ""
	other      [32]byte // the check of another split that it holds
	newest     uint64   // generation of the shares that it holds
}

// look asks a keeper what it holds.
func (c *Client) look(ctx context.Context, i int) sight {
	due := c.due(i)
	defer clear(due)
	a, err := c.links[i].head(ctx)
	if err == nil && a.generation > 0 && (due == nil || a.digest != digestOf(due)) {
		a, err = c.links[i].get(ctx)
		defer clear(a.body)
	}
	s := sight{at: time.Now(), err: err, generation: a.generation, digest: a.digest, refuses: a.refuses, trusts: a.trusts}
	switch {
	case err != nil || a.generation == 0:
	case due != nil && a.digest == digestOf(due):
		s.holds, s.own = true, c.next == nil
	default:
		c.inspect(&s, Place(c.cfg.Keepers[i].Keeper), a.body)
	}
	return s
}

// inspect finds the share of this split in what a keeper holds. A share of
// another generation of the same key is left from a change of the threshold that
// was cut short.
func (c *Client) inspect(s *sight, place byte, body []byte) {
	check := c.split.checkFile()
	shares, _ := decodeShares(body)
	for _, sh := range shares {
		if sh.generation <= c.split.generation+maxSkip {
			s.newest = max(s.newest, sh.generation)
		}
	}
	for _, sh := range shares {
		if c.split.has(sh) {
			s.holds, s.own, s.other = true, sh.x == place, [32]byte{}
			return
		}
		s.other = sh.check
	}
	_, s.foreign = read(answer{body: body}, &c.cfg, &check)
	if s.foreign == "" && !c.changing && slices.ContainsFunc(shares, func(sh share) bool { return sh.generation == check.Generation }) {
		s.foreign = fmt.Sprintf("a share of another split of generation %d", check.Generation)
	}
}

// due is what a keeper has to hold: its share, and while the keepers change that of the next split too.
// A keeper that comes gets none of a split that is to go: with those of keepers that leave, or of fewer
// than the new threshold, it would make the key. The caller wipes it.
func (c *Client) due(i int) []byte {
	id := c.cfg.Keepers[i].Keeper
	var b []byte
	if c.holders[id] || !c.changing && c.split.threshold >= c.cfg.Threshold {
		b = c.split.share(Place(id))
	}
	if c.next == nil {
		return b
	}
	next := c.next.share(Place(id))
	defer clear(next)
	return append(b, next...) // there is room: see share.encode
}

// fill gives a keeper what it has to hold, and notes how it is. It reports
// whether the keeper held that already.
func (c *Client) fill(ctx context.Context, i int, s sight) (held bool) {
	due := c.due(i)
	defer clear(due)
	if s.err == nil && due == nil {
		c.note(i, dsv.KeeperStatus{Reachable: true, Problem: "is new, and gets its share when all keepers answer"})
		return true
	}
	held = s.err == nil && s.digest == digestOf(due)
	if s.err == nil && !held {
		generation := c.split.generation
		if s.generation < maxGeneration { // else the keeper takes any
			generation = max(generation, s.generation+1)
		}
		_, s.err = c.links[i].put(ctx, generation, "", due)
	}
	switch {
	case ctx.Err() != nil:
		return false
	case errors.Is(s.err, errConflict):
		c.note(i, dsv.KeeperStatus{Reachable: true, Holds: s.holds, Generation: s.generation,
			Problem: "holds " + cmp.Or(s.foreign, "something else") + " and does not take this node's share: restart that keeper"})
		return false
	case s.err != nil:
		c.note(i, dsv.KeeperStatus{Problem: "does not answer: " + s.err.Error()})
		return false
	case s.foreign != "":
		c.raise(i, fmt.Sprintf("keeper %s held %s; it was given the share of %s again: %s ran with another data directory, somebody else uses its identity, or that keeper is faulty",
			c.cfg.Keepers[i].Keeper, s.foreign, c.cfg.Node, c.cfg.Node))
	case s.generation == 0:
		c.log.Info("keeper held no share and was given its own", "keeper", c.cfg.Keepers[i].Keeper, "generation", c.split.generation)
	}
	seen := dsv.KeeperStatus{Reachable: true, Holds: true, Generation: c.split.generation, Trusts: s.trusts}
	if s.refuses {
		seen.Problem = "cannot take its certificate files, and would not start again: its log says why"
	}
	c.note(i, seen)
	return held
}

// pause waits for d, or returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}

// jitter shortens d by up to a half, so that not all nodes ask at once.
func jitter(d time.Duration) time.Duration { return d - rand.N(d/2+1) }
