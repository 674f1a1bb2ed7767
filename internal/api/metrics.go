package api

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// registerMetrics makes the metrics of the API. Labels are routes, methods and codes, never a name.
func (s *Server) registerMetrics() {
	s.duration = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "dsv_http_request_duration_seconds",
		Help:    "Time from a request's headers to its answer.",
		Buckets: []float64{.00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5},
	}, []string{"route", "method", "code"})
	reg := prometheus.NewRegistry()
	reg.MustRegister(s.duration)
	inFlight := Gauge{"dsv_http_in_flight", "Requests being answered.", func() float64 { return float64(s.inFlight.Used()) }}
	for _, g := range append(s.cfg.Gauges, inFlight) {
		reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: g.Name, Help: g.Help}, g.Value))
	}
	s.metrics = promhttp.HandlerFor(reg, promhttp.HandlerOpts{})
}
