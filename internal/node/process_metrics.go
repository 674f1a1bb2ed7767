package node

import (
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/version"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/internal/node/api"
)

// processMetrics are the metrics of a keeper or of the embedded broker.
type processMetrics struct {
	role    identity.Role      // the names of the metrics begin with dsv_ROLE_
	id      *identity.Identity // nil without TLS
	collect func(api.AddMetric)
}

// serve serves the metrics at an address until stop is called. If the address is empty, it opens no port.
func (m processMetrics) serve(address string, log *slog.Logger) (stop func(), _ error) {
	if address == "" {
		return func() {}, nil
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("--metrics-listen: %w", err)
	}
	log.Info("metrics listening", "addr", l.Addr().String())
	started := time.Now()
	return api.ServeMetrics(l, func(add api.AddMetric) { m.report(add, started) }, log), nil
}

func (m processMetrics) report(add api.AddMetric, started time.Time) {
	m.collect(add)
	prefix := fmt.Sprintf("dsv_%s_", m.role)
	add(prefix+"build_info", "Always 1; the label is the version that this process runs.",
		1, map[string]string{"version": version.Software()})
	add(prefix+"start_timestamp_seconds", "When this process started, in Unix time.", float64(started.Unix()), nil)
	if m.id == nil {
		return
	}
	add(prefix+"certificate_refused", "1 if this process cannot use its new certificate, and keeps the old one.",
		oneIf(m.id.RejectsFiles()), nil)
	if expiries := m.id.Expiries(); len(expiries) > 0 {
		add(prefix+"certificate_end_timestamp_seconds", "When the certificate of this process ends, in Unix time.",
			float64(expiries[0].At.Unix()), nil)
	}
}

func keeperMetrics(k *keeper.Server, id *identity.Identity) processMetrics {
	own := func(add api.AddMetric) {
		stats := k.Stats()
		add("dsv_keeper_shares", "Nodes whose share this keeper holds.", float64(stats.Shares), nil)
		add("dsv_keeper_capacity", "Nodes that this keeper has room for.", float64(stats.Capacity), nil)
		add("dsv_keeper_memory_locked", "1 if the shares cannot be swapped out.", oneIf(stats.Locked), nil)
		add("dsv_keeper_requests_total", "Requests of nodes.", float64(stats.Requests), nil)
		add("dsv_keeper_requests_refused_total", "Requests that were answered with an error.", float64(stats.Refused), nil)
		add("dsv_keeper_shares_stored_total", "Shares that this keeper has taken.", float64(stats.Stored), nil)
		add("dsv_keeper_shares_given_total", "Shares that this keeper has handed out.", float64(stats.Served), nil)
	}
	return processMetrics{role: identity.RoleKeeper, id: id, collect: own}
}

func brokerMetrics(b *commitlog.Broker, id *identity.Identity, dataDir string) processMetrics {
	own := func(add api.AddMetric) {
		stats := b.Stats()
		add("dsv_broker_connections", "Open connections.", float64(stats.Connections), nil)
		for kind, n := range map[string]uint64{"produce": stats.Produces, "fetch": stats.Fetches, "other": stats.Others} {
			add("dsv_broker_requests_total", "Kafka requests, by kind.", float64(n), map[string]string{"kind": kind})
		}
		add("dsv_broker_requests_refused_total", "Malformed or forbidden requests.", float64(stats.Refused), nil)
		add("dsv_broker_produce_seconds_total", "Time from produce requests to their answers, with the sync.",
			stats.ProduceTime.Seconds(), nil)
		add("dsv_broker_disk_floor_bytes", "Free space below which the broker takes no records.", brokerFloor, nil)
		if free, err := disk.Free(dataDir); err == nil {
			add("dsv_broker_disk_free_bytes", "Free space where the log lies.", float64(free), nil)
		}
	}
	return processMetrics{role: identity.RoleBroker, id: id, collect: own}
}

func oneIf(set bool) float64 {
	if set {
		return 1
	}
	return 0
}
