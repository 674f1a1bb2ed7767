package api

import (
	"bytes"
	_ "embed"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/dsvault/dsv"
)

//go:embed openapi.json
var openapi []byte

// fixed handles a route whose answer is always the same, sealed or not: /livez tells only that the process answers.
func fixed(contentType string, body []byte) func(*call) error {
	return func(c *call) error { return c.bytes(http.StatusOK, contentType, body) }
}

// readyz tells whether the node serves: all named checks, the seal first.
func (c *call) readyz() error {
	query := c.r.URL.Query()
	if need := query["for"]; need != nil && (len(need) > 1 || need[0] != "read" && need[0] != "write") {
		return dsv.Invalid("for", "must be read or write, and given once")
	}
	coord, reason := c.s.cfg.State()
	checks := []Check{{Name: "seal", OK: coord != nil, Reason: reason}}
	if c.s.draining.Load() {
		checks = append(checks, Check{Name: "running", Reason: "the node is stopping"})
	}
	ready, out := true, new(bytes.Buffer)
	for _, k := range append(checks, c.s.cfg.Checks(query.Get("for"))...) {
		switch {
		case !k.OK:
			fmt.Fprintf(out, "[-]%s failed: %s\n", k.Name, k.Reason)
			ready = false
		case k.Reason != "":
			fmt.Fprintf(out, "[+]%s ok, but %s\n", k.Name, k.Reason)
		default:
			fmt.Fprintf(out, "[+]%s ok\n", k.Name)
		}
	}
	if !ready {
		return c.bytes(http.StatusServiceUnavailable, mediaText, append(out.Bytes(), "not ready\n"...))
	}
	if !query.Has("verbose") {
		out.Reset()
	}
	return c.bytes(http.StatusOK, mediaText, append(out.Bytes(), "ok\n"...))
}

// showMetrics is GET /metrics, in Prometheus' text form. The figures of the cluster are those of /v1/cluster. If
// that does not end in time, they are unknown, and left out.
func (c *call) showMetrics() error {
	all := prometheus.NewRegistry()
	memory := collectors.GoRuntimeMetricsRule{Matcher: regexp.MustCompile("^/memory/classes/total:")} // a count of the bytes allocated or sent would tell how long values are
	all.MustRegister(c.s.duration, collectors.NewGoCollector(collectors.WithGoCollectorMemStatsMetricsDisabled(), collectors.WithGoCollectorRuntimeMetrics(memory)))
	add := func(name, help string, value float64, labels map[string]string) {
		o, get := prometheus.Opts{Name: name, Help: help, ConstLabels: labels}, func() float64 { return value }
		if strings.HasSuffix(name, "_total") {
			all.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts(o), get))
		} else {
			all.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts(o), get))
		}
	}
	if st, err := c.coord.Status(c.ctx, c.session); err == nil {
		for _, state := range []string{dsv.Healthy, dsv.Degraded, dsv.ReadOnly, dsv.KeyAtRisk, dsv.Unavailable} {
			add("dsv_cluster_state", "1 for the state that dsvctl status shows at this node.", map[string]float64{st.State: 1}[state], map[string]string{"state": state})
		}
		add("dsv_cluster_margin", "How many more members may be lost before a secret cannot be read.", float64(st.Margin), nil)
		add("dsv_cluster_members", "Members of the cluster.", float64(len(st.Members)), nil)
		add("dsv_cluster_members_reachable", "Members that are open and answer this node, itself included.", float64(st.Reachable), nil)
		add("dsv_cluster_alarms", "Alarms that dsvctl status shows at this node.", float64(len(st.Alarms)), nil)
		add("dsv_cluster_warnings", "Warnings that dsvctl status shows at this node.", float64(len(st.Warnings)), nil)
		add("dsv_log_records", "Records in the ordered log that this node has applied. Old ones are deleted.", float64(st.Log.Records), nil)
		if len(st.Partitions) > 0 && !slices.ContainsFunc(st.Partitions, func(p dsv.PartitionStatus) bool { return p.End < 0 }) {
			add("dsv_log_lag_records", "Records in the log that this node has not applied. It is missing while Kafka does not tell.", float64(st.Members[0].Lag), nil)
		}
	}
	add("dsv_http_in_flight", "Requests being answered.", float64(c.s.inFlight.Used()), nil)
	c.s.cfg.Metrics(add)
	c.begin(http.StatusOK)
	promhttp.HandlerFor(all, promhttp.HandlerOpts{}).ServeHTTP(c.w, c.r)
	return nil
}
