package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/dsvault/dsv/tests/kit/cluster"
)

// certificates: nobody has renewed them. Restarts, which an operator tries first,
// must not cost the root keys.
func (d *drill) certificates() {
	d.options.Init = []string{"--certificate-life", "1m"}
	d.Step("nine processes are up, with certificates for a minute", d.start)
	d.Step("secrets are stored", d.store(enough))
	d.Step("every certificate has ended", func(ctx context.Context) error {
		return cluster.Retry(ctx, 90*time.Second, func() error {
			table, err := d.ctl(ctx, "certs", "--dir", d.c.Layout().Dir)
			if err == nil && bytes.Contains(table, []byte(" soon ")) {
				err = fmt.Errorf("some are good:\n%s", table)
			}
			d.Note("%d of them", bytes.Count(table, []byte(" ended ")))
			return err
		})
	})
	d.Step("the keepers restart, one after the other: the nodes give them their shares all the same", func(ctx context.Context) error {
		for i := range d.c.Keepers() {
			if err := d.restarted(ctx, d.c.Keeper(i), fmt.Sprintf("k%d", i+1), "keeping a share", d.c.Nodes()); err != nil {
				return err
			}
		}
		return nil
	})
	d.Step("the nodes restart, one after the other: the keepers give them their root keys", func(ctx context.Context) error {
		for i := range d.c.Nodes() {
			if err := d.restarted(ctx, d.c.Node(i), string(d.c.NodeID(i)), "root key collected", 1); err != nil {
				return err
			}
		}
		return nil
	})
	d.Step("dsvctl certs renew", func(ctx context.Context) error {
		_, err := d.ctl(ctx, "certs", "renew", "--dir", d.c.Layout().Dir)
		return err
	})
	d.Step("all processes take the new ones by themselves, and are healthy", d.healthy)
	d.Step("secrets are stored again", d.store(100))
}

// restarted stops a process and starts it, and waits until it has logged so many
// lines more with some words.
func (d *drill) restarted(ctx context.Context, p *cluster.Process, name, words string, more int) error {
	log := filepath.Join(d.options.Logs, name+".log")
	if err := p.Stop(); err != nil {
		return err
	}
	before, err := os.ReadFile(log)
	if err := errors.Join(err, p.Start()); err != nil {
		return err
	}
	return cluster.Retry(ctx, 30*time.Second, func() error {
		now, err := os.ReadFile(log)
		if n := bytes.Count(now, []byte(words)) - bytes.Count(before, []byte(words)); err == nil && n < more {
			err = fmt.Errorf("%s has logged %q %d times, not %d", name, words, n, more)
		}
		return err
	})
}
