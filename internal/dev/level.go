package dev

import (
	"context"
	"io"

	"github.com/dsvault/dsv/internal/operator/logadmin"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// raiseLevel lets the cluster of an old release take writes. It runs before the nodes start, so they are ready only
// once they have applied the new level.
func (c *Cluster) raiseLevel(ctx context.Context) error {
	d, err := setup.Open(c.opt.Dir, io.Discard)
	if err != nil {
		return err
	}
	defer d.Close()
	if _, known, err := d.KnownConfigs(); err != nil || known.Level.CheckWritable() == nil {
		return err
	}
	key, err := setup.OperatorKey(c.layout.OperatorKey(1))
	if err != nil {
		return err
	}
	defer clear(key)
	return logadmin.MakeWritable(ctx, d, key)
}
