package config

import (
	"fmt"
	"math"
	"strings"
	"testing"
)

func TestTraces(t *testing.T) {
	for _, c := range []struct {
		traces TracesConfig
		want   string
	}{
		{TracesConfig{}, "<nil>"},
		{TracesConfig{Endpoint: "https://otel.example/otlp/v1/traces", SampleRatio: 0.1}, "<nil>"},
		{TracesConfig{Endpoint: "otel.example:4317"}, "must be an http or https URL"},
		{TracesConfig{Endpoint: "https://user:hidden@otel.example"}, "OTEL_EXPORTER_OTLP_HEADERS"},
		{TracesConfig{SampleRatio: 10}, "must be 0 to 1"},
		{TracesConfig{SampleRatio: math.NaN()}, "must be 0 to 1"},
	} {
		f := &Faults{}
		checkTraces(f, c.traces)
		if got := fmt.Sprint(f.Err("config", "")); !strings.Contains(got, c.want) || strings.Contains(got, "hidden") {
			t.Errorf("%+v: got %q, want %q", c.traces, got, c.want)
		}
	}
}
