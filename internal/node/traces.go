package node

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/node/tracing"
	"github.com/dsvault/dsv/internal/node/tracing/otlp"
)

// startTraces returns the Tracer that cfg asks for, or nil if it asks for none. The caller must call stop.
func startTraces(ctx context.Context, cfg config.Config, log *slog.Logger) (_ *tracing.Tracer, stop func(), _ error) {
	traces := cfg.Telemetry.Traces
	if traces.Endpoint == "" {
		return nil, func() {}, nil
	}
	log = log.With("node", cfg.Node.ID)
	tracer, stop, err := otlp.Start(ctx, otlp.Config{
		Endpoint:    traces.Endpoint,
		SampleRatio: traces.SampleRatio,
		Cluster:     cfg.Cluster.Name,
		Node:        cfg.Node.ID,
		Log:         log,
	})
	if err != nil {
		return nil, nil, fmt.Errorf("telemetry.traces: %w", err)
	}
	log.Info("sending traces", "endpoint", traces.Endpoint, "sample_ratio", traces.SampleRatio)
	return tracer, stop, nil
}
