package status

import (
	"context"

	"github.com/dsvault/dsv"
)

// Findings returns the findings of the latest report. It does not block.
func (rp *Reporter) Findings() []dsv.Finding { return rp.assessment.Findings() }

// Refresh keeps Findings up to date while nobody asks for a report. It judges what the node knows anyway, and sends
// requests only if that gives other findings than the latest report had.
func (rp *Reporter) Refresh(ctx context.Context) {
	if rp.assessment.Matches(rp.survey(ctx, fromMemory).findings()) {
		return
	}
	_, _ = rp.report(ctx, askOthers) // It fails only when ctx ends.
}

// effort says how much a survey may cost.
type effort int

const (
	fromMemory  effort = iota // It sends no request.
	askOthers                 // It asks Kafka and the other members.
	countThefts               // It also counts the stolen secrets again, which reads the whole store.
)
