// Package tracing follows a request through the gateway, the holders and the log, as OpenTelemetry spans. Start with
// [Tracer.Request].
//
// A nil *Tracer and a nil *Span are valid: their methods do nothing and allocate nothing. A Tracer is nil while
// traces are off, and a Span is nil unless its request is sampled.
//
// Spans leave the cluster. So their names and attributes are constants, numbers, ids of nodes and error codes, and
// never a namespace, a key, a caller, a size or the text of an error.
package tracing

import (
	"context"
	"net/http"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// Tracer begins the spans of the requests that reach one node.
type Tracer struct{ otel trace.Tracer }

// New returns a Tracer whose spans go to provider.
func New(provider trace.TracerProvider) *Tracer {
	return &Tracer{otel: provider.Tracer("github.com/dsvault/dsv")}
}

// Request begins the span of an HTTP request. route is the pattern, and not the path. The span continues the trace
// in the header traceparent. It drops tracestate and baggage, which are a caller's free text.
func (t *Tracer) Request(header http.Header, method, route string) *Span {
	if t == nil {
		return nil
	}
	carrier := propagation.MapCarrier{"traceparent": header.Get("Traceparent")}
	parent := propagation.TraceContext{}.Extract(context.Background(), carrier)
	span := t.start(parent, method+" "+route, trace.SpanKindServer)
	if span != nil {
		span.otel.SetAttributes(
			attribute.String("http.request.method", method),
			attribute.String("http.route", route),
			attribute.String("url.scheme", "https"),
		)
	}
	return span
}

const (
	traceIDSize = len(trace.TraceID{})
	spanIDSize  = len(trace.SpanID{})
)

// Continue begins a span for another node, which has sent the result of Span.Bytes. It returns nil if parent is
// empty or malformed.
func (t *Tracer) Continue(parent []byte, name string) *Span {
	if t == nil || len(parent) != traceIDSize+spanIDSize {
		return nil
	}
	remote := trace.NewSpanContext(trace.SpanContextConfig{
		TraceID:    trace.TraceID(parent),
		SpanID:     trace.SpanID(parent[traceIDSize:]),
		TraceFlags: trace.FlagsSampled,
	})
	if !remote.IsValid() {
		return nil
	}
	return t.start(trace.ContextWithRemoteSpanContext(context.Background(), remote), name, trace.SpanKindServer)
}

func (t *Tracer) start(parent context.Context, name string, kind trace.SpanKind) *Span {
	_, span := t.otel.Start(parent, name, trace.WithSpanKind(kind))
	if !span.IsRecording() {
		return nil
	}
	return &Span{tracer: t, otel: span}
}
