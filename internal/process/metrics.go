package process

import (
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/dsvault/dsv/internal/base/metrics"
	"github.com/dsvault/dsv/internal/base/version"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// ServeMetrics serves the metrics that every process has, and those that own adds, until stop is called. It opens no
// port unless c.MetricsListen is set. id is nil without TLS.
func (c Config) ServeMetrics(id *identity.Identity, own func(metrics.Add), log *slog.Logger) (stop func(), _ error) {
	if c.MetricsListen == "" {
		return func() {}, nil
	}
	l, err := net.Listen("tcp", c.MetricsListen)
	if err != nil {
		return nil, fmt.Errorf("--metrics-listen: %w", err)
	}
	log.Info("metrics listening", "addr", l.Addr().String())
	prefix := fmt.Sprintf("dsv_%s_", c.Role)
	started := time.Now()
	report := func(add metrics.Add) {
		own(add)
		add(prefix+"build_info", "Always 1; the label is the version that this process runs.",
			1, map[string]string{"version": version.Software()})
		add(prefix+"start_timestamp_seconds", "When this process started, in Unix time.", float64(started.Unix()), nil)
		if id != nil {
			addCertificate(add, prefix, id)
		}
	}
	return metrics.Serve(l, report, log), nil
}

func addCertificate(add metrics.Add, prefix string, id *identity.Identity) {
	add(prefix+"certificate_refused", "1 if this process cannot use its new certificate, and keeps the old one.",
		metrics.OneIf(id.RejectsFiles()), nil)
	if expiries := id.Expiries(); len(expiries) > 0 {
		add(prefix+"certificate_end_timestamp_seconds", "When the certificate of this process ends, in Unix time.",
			float64(expiries[0].At.Unix()), nil)
	}
}
