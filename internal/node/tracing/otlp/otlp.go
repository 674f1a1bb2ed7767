// Package otlp sends a node's spans to an OpenTelemetry collector, by OTLP over HTTP.
package otlp

import (
	"context"
	"log/slog"
	"net/url"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/version"
	"github.com/dsvault/dsv/internal/node/tracing"
)

// flushTimeout is how long a node that stops waits for the collector.
const flushTimeout = 2 * time.Second

// Config says where spans go. The standard variables OTEL_* set the rest, such as headers and certificates.
type Config struct {
	Endpoint    string  // a URL; without a path it gets /v1/traces
	SampleRatio float64 // of the requests without a traceparent
	Cluster     string
	Node        dsv.NodeID
	Log         *slog.Logger
}

// Start returns a Tracer, and a function that sends the last spans and ends it. No request ever waits for the
// collector: spans go through a bounded queue, and are dropped if that is full.
func Start(ctx context.Context, cfg Config) (_ *tracing.Tracer, stop func(), _ error) {
	endpoint, err := url.Parse(cfg.Endpoint)
	if err != nil {
		return nil, nil, err
	}
	if strings.Trim(endpoint.Path, "/") == "" {
		endpoint.Path = "/v1/traces"
	}
	self, err := describe(ctx, cfg)
	if err != nil {
		return nil, nil, err
	}
	exporter, err := otlptracehttp.New(ctx, otlptracehttp.WithEndpointURL(endpoint.String()))
	if err != nil {
		return nil, nil, err
	}
	provider := sdk.NewTracerProvider(
		sdk.WithResource(self),
		sdk.WithBatcher(&loggingExporter{SpanExporter: exporter, log: cfg.Log}),
		sdk.WithoutPanicRecording(), // The value of a panic might hold a secret.
		sdk.WithSampler(sdk.ParentBased(sdk.TraceIDRatioBased(cfg.SampleRatio))),
	)
	stop = func() {
		ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
		defer cancel()
		if err := provider.Shutdown(ctx); err != nil {
			cfg.Log.Warn("the last spans were not sent", "err", err)
		}
	}
	return tracing.New(provider), stop, nil
}

// describe returns the attributes of all spans of this process. Those in the environment win.
func describe(ctx context.Context, cfg Config) (*resource.Resource, error) {
	own := resource.WithAttributes(
		attribute.String("service.name", "dsv"),
		attribute.String("service.namespace", cfg.Cluster),
		attribute.String("service.instance.id", string(cfg.Node)),
		attribute.String("service.version", version.Software()),
	)
	return resource.New(ctx, own, resource.WithTelemetrySDK(), resource.WithFromEnv())
}

// loggingExporter logs one line when the collector begins to fail, and one when it is back. The SDK would write each
// failure to standard error, outside the node's log format. It exports one batch at a time.
type loggingExporter struct {
	sdk.SpanExporter
	log     *slog.Logger
	failing bool
}

func (e *loggingExporter) ExportSpans(ctx context.Context, spans []sdk.ReadOnlySpan) error {
	err := e.SpanExporter.ExportSpans(ctx, spans)
	switch {
	case err != nil && !e.failing:
		e.log.Warn("spans are dropped until the collector takes them: check telemetry.traces.endpoint", "err", err)
	case err == nil && e.failing:
		e.log.Info("the collector takes spans again")
	}
	e.failing = err != nil
	return nil
}
