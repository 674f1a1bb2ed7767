package txn

import (
	"errors"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/tracing"
)

// The phases of an attempt, in their order. They are the names of its spans.
const (
	phaseSplit   = "split"
	phaseQueue   = "wait for group"
	phasePrepare = "stage"
	phaseCommit  = "log commit"
)

// errRetried is how errRetry appears in a trace.
var errRetried = dsv.E(dsv.KindConflict, "retried", "")

// phases gives each phase of an attempt a span. It does nothing unless the request is traced.
type phases struct {
	request *tracing.Span
	current *tracing.Span
}

// enter ends the current phase, and begins the next.
func (p *phases) enter(phase string) {
	p.current.End(nil)
	p.current = p.request.Child(phase)
}

// end ends the last phase with the outcome of the attempt.
func (p *phases) end(res Result, err error) {
	if p.current == nil {
		return
	}
	if res.Position != (dsv.Position{}) {
		p.current.SetPosition(res.Position)
	}
	if errors.Is(err, errRetry) {
		err = errRetried
	}
	p.current.End(err)
}

// proof returns the caller's proof for the holders, whose spans become children of the current phase.
func (a *attempt) proof() peer.Proof {
	proof := a.req.Proof
	proof.Span = a.phases.current
	return proof
}
