// Package metrics reports numbers in Prometheus' format, and serves them for a process that has no API.
package metrics

import (
	"regexp"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
)

// Add adds one sample to /metrics: a counter if its name ends in _total, and a gauge otherwise. No label may name a
// secret or a caller.
type Add func(name, help string, value float64, labels map[string]string)

// To returns the Add of a registry that serves one request.
func To(registry *prometheus.Registry) Add {
	return func(name, help string, value float64, labels map[string]string) {
		opts := prometheus.Opts{Name: name, Help: help, ConstLabels: labels}
		get := func() float64 { return value }
		if strings.HasSuffix(name, "_total") {
			registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts(opts), get))
		} else {
			registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts(opts), get))
		}
	}
}

// OneIf returns the value of a gauge that says yes or no.
func OneIf(set bool) float64 {
	if set {
		return 1
	}
	return 0
}

// Runtime reports the Go runtime. Of memory it reports only the total, because a count of allocated bytes would reveal
// how long values are.
func Runtime() prometheus.Collector {
	total := collectors.GoRuntimeMetricsRule{Matcher: regexp.MustCompile("^/memory/classes/total:")}
	return collectors.NewGoCollector(
		collectors.WithGoCollectorMemStatsMetricsDisabled(),
		collectors.WithGoCollectorRuntimeMetrics(total),
	)
}
