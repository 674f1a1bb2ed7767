package api

import (
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/metrics"
)

func newDurationHistogram() *prometheus.HistogramVec {
	return prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "dsv_http_request_duration_seconds",
		Help:    "Time from a request's headers to its answer.",
		Buckets: []float64{.00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5},
	}, []string{"route", "method", "code"})
}

// Metrics is the handler of /metrics, in Prometheus' text format. Its route needs the guard Observe. The cluster's
// metrics are left out if the gateway cannot report them in time.
func Metrics(c *Call) error {
	s := c.server
	registry := prometheus.NewRegistry()
	registry.MustRegister(s.duration, metrics.Runtime())
	add := metrics.To(registry)
	if status, err := c.Gateway.Cluster.Status(c.ctx, c.Session); err == nil {
		addClusterMetrics(add, status)
		addFindingMetrics(add, status.Findings)
		addBackupMetrics(add, status.Backup)
	}
	add("dsv_http_in_flight", "Requests being answered.", float64(s.quotas.inFlight.Used()), nil)
	s.cfg.Metrics(add)
	c.beginResponse(http.StatusOK)
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(c.W, c.R)
	return nil
}

func addClusterMetrics(add metrics.Add, st dsv.Status) {
	for _, state := range []string{dsv.Healthy, dsv.Degraded, dsv.ReadOnly, dsv.KeyAtRisk, dsv.Unavailable} {
		value := 0.0
		if state == st.State {
			value = 1
		}
		labels := map[string]string{"state": state}
		add("dsv_cluster_state", "1 for the state that dsvctl status shows at this node.", value, labels)
	}
	add("dsv_cluster_margin", "How many more machines may be lost before a secret cannot be read.",
		float64(st.Margin), nil)
	for _, d := range st.Domains {
		addDomainMetrics(add, d)
	}
	add("dsv_cluster_members", "Members of the cluster.",
		float64(len(st.Members)), nil)
	add("dsv_cluster_members_reachable", "Members that are open and answer this node, itself included.",
		float64(st.Reachable), nil)
	add("dsv_cluster_alarms", "Alarms that dsvctl status shows at this node.",
		float64(len(st.Alarms)), nil)
	add("dsv_cluster_warnings", "Warnings that dsvctl status shows at this node.",
		float64(len(st.Warnings)), nil)
	add("dsv_log_records", "Records in the ordered log that this node has applied. Old ones are deleted.",
		float64(st.Log.Records), nil)
	endUnknown := slices.ContainsFunc(st.Partitions, func(p dsv.PartitionStatus) bool { return p.End < 0 })
	if len(st.Partitions) > 0 && !endUnknown {
		add("dsv_log_lag_records",
			"Records in the log that this node has not applied. It is missing while Kafka does not tell.",
			float64(st.Members[0].Lag), nil)
	}
}

// addFindingMetrics adds one series for each kind of finding.
func addFindingMetrics(add metrics.Add, findings []dsv.Finding) {
	oldest := map[string]dsv.Finding{}
	for _, f := range findings {
		if other, seen := oldest[f.ID]; !seen || f.Since.Before(other.Since.Time) {
			oldest[f.ID] = f
		}
	}
	for id, f := range oldest {
		add("dsv_finding", "1 for each kind of finding that dsvctl status shows at this node.",
			1, map[string]string{"id": id, "severity": f.Severity, "caused_by": f.CausedBy})
		add("dsv_finding_since_timestamp_seconds", "When this node first saw the finding, in Unix time.",
			float64(f.Since.Unix()), map[string]string{"id": id})
	}
}

func addBackupMetrics(add metrics.Add, b dsv.BackupStatus) {
	add("dsv_backup_restorable_timestamp_seconds",
		"Up to when the newest set of backups that can be restored has all writes, in Unix time; 0 if none is known.",
		float64(max(b.Restorable.Unix(), 0)), nil)
}
