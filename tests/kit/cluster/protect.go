package cluster

import (
	"context"
	"fmt"

	"github.com/dsvault/dsv/internal/operator/protect"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// Protect runs dsvctl protect, and returns the fingerprint for end-to-end clients.
func (c *Cluster) Protect(ctx context.Context, prefixes ...string) (fingerprint string, _ error) {
	args := []string{"protect", "--yes", "--dir", c.lay.Dir, "--with", c.lay.OperatorKey(1)}
	if out, err := c.run(ctx, append(args, prefixes...)); err != nil {
		return "", fmt.Errorf("dsvctl protect: %w\n%s", err, out)
	}
	return c.Fingerprint()
}

// Fingerprint returns the fingerprint of the newest CONFIG that the cluster directory knows.
func (c *Cluster) Fingerprint() (string, error) {
	dir, err := setup.View(c.lay.Dir)
	if err != nil {
		return "", err
	}
	p, err := protect.Known(dir)
	return p.Fingerprint, err
}
