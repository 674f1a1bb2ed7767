package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/dsvault/dsv"
)

// kafkaAway: the log stands still, and everything that needs no log goes on.
func (d *drill) kafkaAway() {
	d.Step("nine processes are up", d.start)
	d.Step("secrets are stored", d.store(enough))
	d.Step("Kafka is killed", func(context.Context) error { return d.c.StopLog() })
	d.Step("a write is refused, with the reason", d.refused(dsv.CodeLogUnavailable))
	d.Step("every secret is read", d.readAll)
	d.Step("a program starts with its secrets", d.program())
	d.Step("n1 and n2 restart without Kafka", d.restartTwo)
	d.Step("every secret is read through these two", func(ctx context.Context) error {
		_, err := d.compare(ctx, d.nodes[:2])
		return err
	})
	d.Step("a write is still refused", d.refused(dsv.CodeLogUnavailable))
	d.Step("all nodes are killed and start again, still without Kafka", func(ctx context.Context) error {
		for i := range d.c.Nodes() {
			if err := d.c.Node(i).Kill(); err != nil {
				return err
			}
		}
		for i := range d.c.Nodes() {
			if err := d.c.Node(i).Start(); err != nil {
				return err
			}
		}
		for i := range d.c.Nodes() {
			if err := d.c.WaitReady(ctx, i); err != nil {
				return err
			}
		}
		return nil
	})
	d.Step("a program starts with what the nodes have", d.program("--consistency", "local"))
	d.Step("Kafka is back, and the cluster is healthy by itself", func(ctx context.Context) error {
		return errors.Join(d.c.StartLog(ctx), d.healthy(ctx))
	})
	d.Step("secrets are stored again", d.store(100))
}

// restartTwo is a step: n1 and n2 restart and are ready, one after the other.
func (d *drill) restartTwo(ctx context.Context) error {
	for i := range 2 {
		if err := errors.Join(d.c.Node(i).Stop(), d.c.Node(i).Start(), d.c.WaitReady(ctx, i)); err != nil {
			return err
		}
	}
	return nil
}

// program is a step: `dsvctl run` starts a program, which has a secret in its environment.
func (d *drill) program(flags ...string) func(context.Context) error {
	return func(ctx context.Context) error {
		for p, value := range d.ledger.Values() {
			args := append([]string{"run", "-n", p.NS.String(), "--only", p.Key.String()}, flags...)
			var notes strings.Builder // A local read warns here that its node lags.
			cmd := d.c.Ctl(ctx, append(args, "--", "printenv", p.Key.String())...)
			cmd.Stderr = &notes
			if out, err := cmd.Output(); err != nil || string(out) != value+"\n" {
				return fmt.Errorf("dsvctl run printed %q, and ended with %v: %s", out, err, &notes)
			}
			return nil
		}
		return errors.New("nothing was stored")
	}
}
