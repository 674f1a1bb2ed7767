package rotation

import (
	"testing"

	"github.com/dsvault/dsv/internal/ctl/rotate"
	"github.com/dsvault/dsv/tests/compat/release"
	"github.com/dsvault/dsv/tests/kit/long"
)

// TestOnEarlierReleases rotates on their nodes, and then on today's nodes at their level.
func TestOnEarlierReleases(t *testing.T) {
	long.Only(t)
	for _, r := range release.Supported {
		if r.HasLevel6() { // These store due dates, and tests/compat continues their own rotations.
			continue
		}
		t.Run(r.Name, func(t *testing.T) {
			c := ownCluster(t, r.Bin(t))
			w := workerOn(siteOn(t, c, []string{"read", "create", "update", "history"}))
			const noDates = "below format level 6 the cluster stores no due dates"
			w.init(rotate.InitOptions{}, rotate.Rotated, noDates)
			rotateTwice := func() {
				w.pass(forced, rotate.Rotated, noDates)
				w.pass(forced, rotate.Rotated, "cannot tell who still uses")
				w.pass(scheduled, rotate.Current, noDates)
				w.must(w.Test(w.ctx, w.credential(0)))
			}
			rotateTwice()
			c.Use(release.Tree.Bin(t))
			for i := range c.Nodes() {
				w.must(c.Node(i).Stop())
				w.must(c.Node(i).Start())
				w.must(c.WaitReady(w.ctx, i))
			}
			rotateTwice()
			w.wantVersion(5)
		})
	}
}
