package status

import (
	"context"

	"github.com/dsvault/dsv"
)

// Findings returns the findings of the latest report. It does not block.
func (rp *Reporter) Findings() []dsv.Finding { return rp.assessment.Findings() }

// Refresh keeps Findings up to date between status requests. It evaluates what the node already knows, and sends
// requests only if that gives other findings than the latest report had.
func (rp *Reporter) Refresh(ctx context.Context) {
	if rp.assessment.Matches(rp.collect(ctx, fromMemory).findings()) {
		return
	}
	_, _ = rp.report(ctx, queryOthers) // It fails only when ctx ends.
}

// effort says how much work collect may do.
type effort int

const (
	fromMemory   effort = iota // It sends no request.
	queryOthers                // It asks Kafka and the other members.
	countExposed               // It also recounts the exposed secrets, which reads the whole store.
)
