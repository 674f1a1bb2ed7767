package peer

import (
	"github.com/dsvault/dsv/internal/node/tracing"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// The names of this package's spans. A holder's spans are the same for its own requests and for those of others.
const (
	spanGather  = "gather"
	spanFetch   = "holder fetch"
	spanPrepare = "holder stage"
)

// groupSpans has one span for each traced write of a group, since each belongs to a trace of its own.
type groupSpans []*tracing.Span

func localGroupSpans(proofs []Proof) (spans groupSpans) {
	for _, proof := range proofs {
		spans.add(proof.Span.Child(spanPrepare), len(proofs))
	}
	return spans
}

func (p *Peers) remoteGroupSpans(prepares []*wire.PrepareRequest) (spans groupSpans) {
	for _, prepare := range prepares {
		spans.add(p.tracer.Continue(prepare.GetProof().GetSpan(), spanPrepare), len(prepares))
	}
	return spans
}

func (spans *groupSpans) add(span *tracing.Span, groupSize int) {
	if span != nil {
		span.SetGroupSize(groupSize)
		*spans = append(*spans, span)
	}
}

func (spans groupSpans) end(err error) {
	for _, span := range spans {
		span.End(err)
	}
}
