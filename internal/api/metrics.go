package api

import (
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/dsvault/dsv/internal/crowd"
)

// metrics of the API. Labels are routes, methods and codes, never a name.
type metrics struct {
	duration *prometheus.HistogramVec
	handler  http.Handler
}

func newMetrics(inFlight *crowd.Share, gauges []Gauge) *metrics {
	reg := prometheus.NewRegistry()
	m := &metrics{
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "dsv_http_request_duration_seconds",
			Help:    "Time from a request's headers to its answer.",
			Buckets: []float64{.00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5},
		}, []string{"route", "method", "code"}),
		handler: promhttp.HandlerFor(reg, promhttp.HandlerOpts{}),
	}
	reg.MustRegister(m.duration)
	gauges = append(gauges, Gauge{"dsv_http_in_flight", "Requests being answered.", func() float64 { return float64(inFlight.Used()) }})
	for _, g := range gauges {
		reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: g.Name, Help: g.Help}, g.Value))
	}
	return m
}

func (m *metrics) observe(rt *Route, status int, took time.Duration) {
	m.duration.WithLabelValues(rt.Pattern, rt.Method, strconv.Itoa(status)).Observe(took.Seconds())
}
