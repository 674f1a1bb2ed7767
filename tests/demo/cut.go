package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

const (
	cutNode      = 4
	otherNode    = 0
	throughPeers = "log-through-peers" // the finding about a node that pulls
	waitTimeout  = 45 * time.Second    // for a node to notice that Kafka is gone, or back
)

// outage has the steps in which one node is cut from Kafka.
type outage struct {
	*demo
	cut, other       *client.Client // each asks one node only
	updated, deleted dsv.Path
}

func (d *demo) inOutage(step func(outage, context.Context) error) func(context.Context) error {
	return func(ctx context.Context) (err error) {
		o := outage{demo: d}
		if o.updated, err = dsv.ParsePath("shop/mail", "API_KEY"); err != nil {
			return err
		}
		if o.deleted, err = dsv.ParsePath("shop/mail", "OLD_KEY"); err != nil {
			return err
		}
		if o.cut, err = d.c.Client(cutNode); err != nil {
			return err
		}
		defer o.cut.Close()
		if o.other, err = d.c.Client(otherNode); err != nil {
			return err
		}
		defer o.other.Close()
		return step(o, ctx)
	}
}

func (o outage) keepUp(ctx context.Context) error {
	for _, p := range []dsv.Path{o.updated, o.deleted} {
		if _, err := o.cut.Create(ctx, p, dsv.SecretOf([]byte("before")), nil); err != nil {
			return err
		}
	}
	if err := o.c.CutLog(cutNode); err != nil {
		return err
	}
	began := time.Now()
	update, err := o.other.Update(ctx, o.updated, dsv.SecretOf([]byte("during")), nil)
	if err != nil {
		return err
	}
	if _, err := o.other.Delete(ctx, o.deleted, nil); err != nil {
		return err
	}
	if err := cluster.Retry(ctx, waitTimeout, func() error { return o.hasApplied(ctx, update) }); err != nil {
		return err
	}
	took := time.Since(began).Round(10 * time.Millisecond)
	found, err := o.cut.Get(ctx, o.updated, nil)
	if err != nil {
		return err
	}
	if found.Version != 2 || string(found.Value.Reveal()) != "during" {
		return fmt.Errorf("a strict read answers version %d", found.Version)
	}
	o.Note("%v after the cut, %s has the delete, and version 1 with valid_to %s; its strict read gives version 2",
		took, o.c.NodeID(cutNode), update.ValidFrom)
	return nil
}

// hasApplied checks that the cut node's own copy has the update and the delete.
func (o outage) hasApplied(ctx context.Context, update dsv.Written) error {
	local := &dsv.ReadOptions{Consistency: dsv.Local}
	history, err := o.cut.History(ctx, o.updated, local)
	if err != nil {
		return err
	}
	if len(history.Versions) != 2 {
		return fmt.Errorf("the local history has %d versions", len(history.Versions))
	}
	if validTo := history.Versions[0].Intervals[0].To; !validTo.Equal(update.ValidFrom.Time) {
		return fmt.Errorf("version 1 ends at %s, and version 2 begins at %s", validTo, update.ValidFrom)
	}
	if _, err := o.cut.Head(ctx, o.deleted, local); dsv.KindOf(err) != dsv.KindNotFound {
		return errors.Join(errors.New("a local read does not show the delete"), err)
	}
	return nil
}

func isThroughPeers(f dsv.Finding) bool { return f.ID == throughPeers }

func (o outage) status(ctx context.Context) error {
	return cluster.Retry(ctx, waitTimeout, func() error {
		s, err := o.other.Status(ctx)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(s.Findings, isThroughPeers)
		if i < 0 || !strings.Contains(s.Findings[i].Text, string(o.c.NodeID(cutNode))) {
			return fmt.Errorf("status has no %s for %s: %+v", throughPeers, o.c.NodeID(cutNode), s.Findings)
		}
		o.Note("%s, %s: %s", s.State, throughPeers, s.Findings[i].Text)
		return nil
	})
}

func (o outage) heal(ctx context.Context) error {
	if err := o.c.HealLog(cutNode); err != nil {
		return err
	}
	err := cluster.Retry(ctx, waitTimeout, func() error {
		s, err := o.other.Status(ctx)
		if err == nil && (s.State != dsv.Healthy || slices.ContainsFunc(s.Findings, isThroughPeers)) {
			err = fmt.Errorf("status says %s: %+v", s.State, s.Findings)
		}
		return err
	})
	if err != nil {
		return err
	}
	w, err := o.cut.Update(ctx, o.updated, dsv.SecretOf([]byte("after")), nil) // Nothing is appended through peers.
	if err != nil {
		return err
	}
	o.Note("status is healthy, and %s has written version %d", o.c.NodeID(cutNode), w.Version)
	return nil
}
