package config

import "net/url"

// TracesConfig configures OpenTelemetry traces. The zero value turns them off.
type TracesConfig struct {
	// URL of a collector that takes OTLP over HTTP, such as http://localhost:4318. Default: no traces.
	Endpoint string `yaml:"endpoint,omitempty"`
	// Share of the requests without a `traceparent` that are traced: 0 to 1. Those with one follow its decision.
	SampleRatio float64 `yaml:"sample_ratio,omitempty"`
}

func checkTraces(f *Faults, t TracesConfig) {
	inRange := t.SampleRatio >= 0 && t.SampleRatio <= 1 // NaN is not.
	if !inRange {
		f.Add("telemetry.traces.sample_ratio", "%v must be 0 to 1", t.SampleRatio)
	}
	if t.Endpoint == "" {
		return
	}
	u, err := url.Parse(t.Endpoint)
	isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != ""
	switch {
	case !isHTTP:
		f.Add("telemetry.traces.endpoint", "must be an http or https URL, such as http://localhost:4318")
	case u.User != nil || u.RawQuery != "":
		f.Add("telemetry.traces.endpoint", "must have no user and no query: put credentials into OTEL_EXPORTER_OTLP_HEADERS")
	}
}
