package tracing

import (
	"context"
	"net/http"
	"slices"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/dsvault/dsv"
)

// Span is one step of a sampled request. It is safe for concurrent use.
type Span struct {
	tracer *Tracer
	otel   trace.Span
}

type contextKey struct{}

// NewContext returns ctx with s in it, or ctx itself if s is nil.
func NewContext(ctx context.Context, s *Span) context.Context {
	if s == nil {
		return ctx
	}
	return context.WithValue(ctx, contextKey{}, s)
}

// FromContext returns the span in ctx, or nil.
func FromContext(ctx context.Context) *Span {
	s, _ := ctx.Value(contextKey{}).(*Span)
	return s
}

// Child begins a step of s on this node.
func (s *Span) Child(name string) *Span {
	if s == nil {
		return nil
	}
	return s.tracer.start(trace.ContextWithSpan(context.Background(), s.otel), name, trace.SpanKindInternal)
}

// Bytes returns the trace id and the span id, for Tracer.Continue on another node.
func (s *Span) Bytes() []byte {
	if s == nil {
		return nil
	}
	ids := s.otel.SpanContext()
	traceID, spanID := ids.TraceID(), ids.SpanID()
	return slices.Concat(traceID[:], spanID[:])
}

// SetPosition adds the partition and the offset of the step's log record to the span.
func (s *Span) SetPosition(at dsv.Position) {
	if s != nil {
		s.otel.SetAttributes(attribute.Int("dsv.log.partition", int(at.Partition)), attribute.Int64("dsv.log.offset", at.Offset))
	}
}

// SetGroupSize adds the number of writes that share the step to the span.
func (s *Span) SetGroupSize(writes int) {
	if s != nil {
		s.otel.SetAttributes(attribute.Int("dsv.group.size", writes))
	}
}

// End ends the step. Of err it records only the code.
func (s *Span) End(err error) {
	if s == nil {
		return
	}
	if err != nil {
		e := dsv.AsError(err)
		s.setOutcome(e.Kind.Status(), e.Code)
	}
	s.otel.End()
}

// EndRequest ends a span of Tracer.Request with the status and the code of the response.
func (s *Span) EndRequest(status int, code dsv.Code) {
	if s == nil {
		return
	}
	s.otel.SetAttributes(attribute.Int("http.response.status_code", status))
	s.setOutcome(status, code)
	s.otel.End()
}

// setOutcome marks the span as failed only if the fault is not the caller's, as is the convention for HTTP servers.
func (s *Span) setOutcome(status int, code dsv.Code) {
	s.otel.SetAttributes(attribute.String("dsv.code", string(code)))
	if status >= http.StatusInternalServerError {
		s.otel.SetAttributes(attribute.String("error.type", string(code)))
		s.otel.SetStatus(codes.Error, "")
	}
}
