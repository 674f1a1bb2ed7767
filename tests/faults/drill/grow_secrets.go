package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/migrate"
)

// churn creates and changes secrets until stop is closed. It leaves no request under way.
func (g *growth) churn(ctx context.Context, stop <-chan struct{}) error {
	for turn := 0; ; turn++ {
		select {
		case <-stop:
			g.Note("%d requests meanwhile", 2*turn)
			return nil
		case <-time.After(20 * time.Millisecond):
		}
		if err := cmp.Or(g.create(ctx, g.clients[1]), g.changeOne(ctx)); err != nil {
			return err
		}
	}
}

// changeOne does something at random to one of a few secrets, if its state allows that.
func (g *growth) changeOne(ctx context.Context) error {
	p, _ := dsv.ParsePath("busy", fmt.Sprint("K", rand.N(16)))
	text := fmt.Sprint(rand.Uint64())
	labels, _ := dsv.LabelsOf(map[string]string{"turn": text})
	ops := []dsv.Op{
		{Kind: dsv.OpDelete},
		{Kind: dsv.OpUndelete},
		{Kind: dsv.OpDestroy, Versions: []uint64{1 + rand.Uint64N(3)}},
		{Kind: dsv.OpSetMetadata, Metadata: &dsv.MetadataChange{Labels: labels}},
		{Kind: dsv.OpSetMetadata, Metadata: &dsv.MetadataChange{LimitsChange: dsv.LimitsChange{MaxVersions: new(rand.Int64N(4))}}},
	}
	op := ops[rand.N(len(ops))]
	switch odds := rand.N(40); {
	case odds == 0:
		op = dsv.Op{Kind: dsv.OpPurge}
	case odds < 18:
		op = dsv.Op{Kind: dsv.OpPut, Value: dsv.SecretOf([]byte(text)), TTLSeconds: 3600 * rand.Int64N(2)}
	}
	op.Key = p.Key
	_, err := g.clients[0].Batch(ctx, p.NS, []dsv.Op{op}, nil)
	switch dsv.KindOf(err) {
	case dsv.KindNotFound, dsv.KindConflict, dsv.KindGone:
		return nil
	}
	return err
}

func (g *growth) compareVersions(ctx context.Context) error {
	old, err1 := migrate.Cluster{Client: g.clients[0], Below: true}.List(ctx, dsv.ListOptions{Deleted: true})
	fresh, err2 := migrate.Cluster{Client: g.target, Below: true}.List(ctx, dsv.ListOptions{Deleted: true})
	if err := cmp.Or(err1, err2); err != nil || len(old) != len(fresh) {
		return cmp.Or(err, fmt.Errorf("the old cluster has %d secrets, and the new one %d", len(old), len(fresh)))
	}
	var versions atomic.Uint64
	var group errgroup.Group
	group.SetLimit(writers)
	for _, l := range old {
		group.Go(func() error {
			want, err1 := describeSecret(ctx, g.clients[0], l.Path)
			got, err2 := describeSecret(ctx, g.target, l.Path)
			if err := cmp.Or(err1, err2); err != nil || got != want {
				return cmp.Or(err, fmt.Errorf("%s is\n%swant\n%s", l.Path, got, want))
			}
			versions.Add(l.Version)
			return nil
		})
	}
	err := group.Wait()
	g.Note("%d versions of %d secrets", versions.Load(), len(old))
	return err
}

// describeSecret returns the labels and limits of a secret, and the state, times and value of each version.
func describeSecret(ctx context.Context, c *client.Client, p dsv.Path) (string, error) {
	m, err := c.Metadata(ctx, p, nil)
	text := fmt.Sprintln(m.Labels, m.Effective, m.Importing)
	if err != nil || m.LastVersion == 0 {
		return text, err
	}
	h, err := c.History(ctx, p, nil)
	for _, v := range h.Versions {
		found, err := c.Get(ctx, p, &dsv.ReadOptions{Version: v.Version})
		if err != nil && dsv.KindOf(err) != dsv.KindGone {
			return "", err
		}
		text += fmt.Sprintln(v.Version, v.State, v.RequestedAt, v.Expires, string(found.Value.Reveal()))
		for _, iv := range v.Intervals {
			text += fmt.Sprintln(iv.From, iv.To)
		}
	}
	return text, err
}
