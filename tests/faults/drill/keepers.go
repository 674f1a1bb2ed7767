package main

import (
	"context"
	"errors"
	"fmt"
)

// keepers: a keeper has its shares in memory alone, so each restart empties it.
func (d *drill) keepers() {
	d.Step("nine processes are up", d.start)
	d.Step("secrets are stored", d.store(enough))
	for i := range 3 {
		d.Step(fmt.Sprintf("k%d is killed and started empty: the nodes give it its shares again", i+1), func(ctx context.Context) error {
			return errors.Join(d.c.Keeper(i).Kill(), d.c.Keeper(i).Start(), d.healthy(ctx))
		})
	}
	d.Step("all nodes restart, one after the other: the keepers open them", func(ctx context.Context) error {
		for i := range d.c.Nodes() {
			if err := errors.Join(d.c.Node(i).Stop(), d.c.Node(i).Start(), d.c.WaitReady(ctx, i)); err != nil {
				return err
			}
		}
		return d.healthy(ctx)
	})
	d.Step("every keeper and every node is killed at once, and started: the keepers are empty, the nodes sealed", func(ctx context.Context) error {
		return errors.Join(d.c.PowerOff(), d.sealed(ctx))
	})
	d.unseal()
	d.Step("every secret is read", d.readAll)
}
