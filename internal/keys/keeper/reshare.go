package keeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
)

// reshareTimeout bounds a change that the configuration asks for.
const reshareTimeout = 4 * attemptTimeout

// Reshare splits the same root key again for other keepers or another threshold, while Run is running. It takes three
// steps, so that the next process still gets the key if this one dies at any moment:
//
//  1. Every keeper of the new set holds a share of the new split. Those that stay
//     have their old one beside it, and those that leave still have theirs.
//  2. The new shares are read back and rebuild the key. Then persist stores the new set
//     for the next start.
//  3. Run gives every new keeper the new share alone.
//
// After an error the old set stays active. ctx should time out within seconds.
func (c *Client) Reshare(ctx context.Context, to dsv.KeeperSet, persist func() error) error {
	done := make(chan error, 1)
	request := func(running context.Context) {
		both, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(running, cancel)()
		done <- c.reshare(both, to, persist)
	}
	select {
	case c.reshares <- request:
		return <-done
	case <-ctx.Done():
		return errors.New("the node is busy with its keepers: try again")
	}
}

func (c *Client) reshare(ctx context.Context, to dsv.KeeperSet, persist func() error) error {
	old := c.cfg.Keepers
	c.connect(to.Keepers, attemptTimeout)
	c.forceOverwrite, c.resharing = true, true
	err := c.distributeNext(ctx, to.Threshold)
	next := c.next
	c.next, c.resharing, c.forceOverwrite = nil, false, true // shares left by this attempt must not look like those of a newer process
	if err == nil {
		err = persist()
	}
	if err != nil {
		next.wipe()
		c.connect(old, attemptTimeout)
		return err
	}
	c.mu.Lock()
	c.split.wipe()
	c.split, c.cfg.Threshold = next, to.Threshold
	c.mu.Unlock()
	clear(c.hadShare)
	c.log.Info("the root key is reshared", "generation", c.split.generation, "keepers", len(to.Keepers), "threshold", to.Threshold)
	return nil // Run takes the next step at once
}

// distributeNext gives every keeper a share of a new split, and verifies that these shares rebuild the key.
func (c *Client) distributeNext(ctx context.Context, threshold int) error {
	if err := c.reconcileUntilDone(ctx); err != nil { // so all keepers answer, and c.newest covers their generations
		return err
	}
	c.next = c.split.resplit(c.newest+1, threshold)
	if err := c.reconcileUntilDone(ctx); err != nil {
		return err
	}
	var held []share
	for _, kc := range c.conns {
		a, err := kc.get(ctx)
		defer clear(a.body)
		if err != nil {
			return fmt.Errorf("keeper %s does not answer: %w", kc.Keeper, err)
		}
		shares, _ := decodeShares(a.body)
		shares = slices.DeleteFunc(shares, func(s share) bool { return !c.next.has(s) })
		if len(shares) != 1 {
			return fmt.Errorf("keeper %s gives back another share than it was given", kc.Keeper)
		}
		held = append(held, shares[0])
	}
	made := combine(held)
	defer made.wipe()
	if made == nil || made.keyCheck != c.split.keyCheck {
		return errors.New("the new shares do not make the root key")
	}
	return nil
}

// reconcileUntilDone repeats reconcile until each keeper holds what it should. If ctx is done first, the error names
// the keepers that do not.
func (c *Client) reconcileUntilDone(ctx context.Context) error {
	for !c.reconcile(ctx) {
		if sleep.For(ctx, jitter(retryInterval)) {
			continue
		}
		faults := lists.FilterMap(c.Status(), func(k dsv.KeeperStatus) (string, bool) {
			return fmt.Sprintf("keeper %s at %s %s", k.Keeper, k.Addr, k.Problem), k.Problem != ""
		})
		return errors.New(cmp.Or(strings.Join(faults, "; "), "the keepers are too slow"))
	}
	return nil
}
