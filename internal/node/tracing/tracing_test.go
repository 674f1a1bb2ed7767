package tracing

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/codes"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/dsvault/dsv"
)

const parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-"

func recording() (*Tracer, *tracetest.SpanRecorder) {
	recorder := tracetest.NewSpanRecorder()
	return New(sdk.NewTracerProvider(sdk.WithSpanProcessor(recorder))), recorder
}

// request makes every call of the package, for a request with three spans.
func request(t *Tracer, header http.Header, err error) {
	root := t.Request(header, "GET", "/route")
	step := FromContext(NewContext(context.Background(), root)).Child("step")
	step.SetPosition(dsv.Position{Partition: 1, Offset: 2})
	step.SetGroupSize(3)
	t.Continue(step.Bytes(), "holder").End(err)
	step.End(nil)
	root.EndRequest(http.StatusOK, "ok")
}

func TestOffAllocatesNothing(t *testing.T) {
	header := http.Header{"Traceparent": {parent + "01"}}
	if n := testing.AllocsPerRun(100, func() { request(nil, header, context.Canceled) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestSpansHaveNoFreeText(t *testing.T) {
	header := http.Header{"Traceparent": {parent + "01"}, "Tracestate": {"a=hidden"}, "Baggage": {"a=hidden"}}
	for want, err := range map[codes.Code]error{
		codes.Error: errors.New("hidden"),
		codes.Unset: &dsv.Error{Kind: dsv.KindNotFound, Code: dsv.CodeNotFound, Path: "hidden", Detail: "hidden"},
	} {
		tracer, recorder := recording()
		request(tracer, header, err)
		spans := tracetest.SpanStubsFromReadOnlySpans(recorder.Ended())
		if text := fmt.Sprintf("%+v", spans); len(spans) != 3 || spans[0].Status.Code != want || strings.Contains(text, "hidden") {
			t.Errorf("want status %v: %s", want, text)
		}
	}
}

func TestParents(t *testing.T) {
	for traceparent, want := range map[string]int{parent + "00": 0, parent + "01": 3, "nonsense": 3, "": 3} {
		tracer, recorder := recording()
		request(tracer, http.Header{"Traceparent": {traceparent}}, nil)
		if got := len(recorder.Ended()); got != want {
			t.Errorf("%q: %d spans, want %d", traceparent, got, want)
		}
	}
	tracer, _ := recording()
	for _, malformed := range [][]byte{nil, {1}, make([]byte, 24), []byte(parent)} {
		if tracer.Continue(malformed, "holder") != nil {
			t.Errorf("%x is continued", malformed)
		}
	}
}

func BenchmarkRequest(b *testing.B) {
	for name, tracer := range map[string]*Tracer{
		"off":       nil,
		"unsampled": New(sdk.NewTracerProvider(sdk.WithSampler(sdk.NeverSample()))),
		"sampled":   New(sdk.NewTracerProvider()),
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				request(tracer, nil, nil)
			}
		})
	}
}
