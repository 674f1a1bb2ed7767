package membership

import (
	"context"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/operator/reports"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// auditStallSeconds is how many seconds the audit records of a leaving node may make no progress.
const auditStallSeconds = 20

// awaitAuditCopies returns when other members have the audit records of a node that is about to be removed. A node
// that does not answer does not hold up its removal: queries then say what is missing.
func awaitAuditCopies(ctx context.Context, d *setup.Directory, nodes []*reports.Node, old dsv.NodeID) error {
	i := slices.IndexFunc(nodes, func(n *reports.Node) bool { return n.ID == old })
	if i < 0 {
		return nil
	}
	for least, stalled := 0, 0; stalled < auditStallSeconds; stalled++ {
		waiting, err := nodes[i].HandOverAudit(ctx)
		switch {
		case ctx.Err() != nil:
		case err != nil:
			d.Printf("WARNING: %s has not handed over its audit records, since it does not answer: see docs/operate/audit.md", old)
			return nil
		case waiting == 0:
			return nil
		case least == 0 || waiting < least:
			d.Printf("waiting: %s has %d audit records that no other node has", old, waiting)
			least, stalled = waiting, 0
		}
		if !sleep.For(ctx, time.Second) {
			break
		}
	}
	return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, string(old)+" has audit records that no other node has, so it "+
		"was not removed. Run this again, and see docs/operate/audit.md#copies")
}
