package node

import (
	"math"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/metrics"
	"github.com/dsvault/dsv/internal/base/version"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// metrics adds this node's own metrics to /metrics. It may be called only once the store is open.
func (n *Node) metrics(add metrics.Add) {
	o := n.opened.Load()
	stats, findings := o.rep.Inspector.Stats(), o.rep.Health
	count := func(name, help string, value int64) { add(name, help, float64(value), nil) }
	flag := func(name, help string, set bool) {
		var value int64
		if set {
			value = 1
		}
		count(name, help, value)
	}

	add("dsv_build_info", "Always 1; the label is the version that this node runs.",
		1, map[string]string{"version": version.Software()})

	flag("dsv_root_key_at_risk",
		"1 if fewer than threshold + 1 keepers hold a share of this node's root key: one restart from needing people.",
		n.key.atRisk())
	count("dsv_keepers_holding", "Keepers that answer, and hold a share of this node's root key.", int64(n.key.keepersWithShare()))
	count("dsv_keeper_alarms", "Keepers that held a share which this node never gave them: somebody may use its identity.",
		int64(len(n.key.keepers.Alarms())))

	flag("dsv_log_available", "1 while the ordered log answers this node and takes records.",
		!o.log.Down())
	flag("dsv_log_damaged", "1 if a part of the log is damaged, and this node refuses what lies there.",
		findings.Has(health.LogDamaged))
	flag("dsv_log_misconfigured", "1 if somebody has changed the topics, or this node's rights on them.",
		o.log.ConfigProblem() != "")
	count("dsv_log_brokers_out_of_sync", "Kafka brokers that are off, or lack records of the log.",
		int64(len(o.log.OutOfSync())))
	count("dsv_log_broker_disk_free_bytes", "Free space of the Kafka broker that has the least; -1 if none reports it.",
		leastFree(o.log.Disks()))
	count("dsv_settings_revision",
		"How far this node has applied the changes of tokens. Nodes differ only while one is behind.",
		int64(o.rep.Partitions.Tokens().Revision()))
	addCacheMetrics(add, o.rep.Settings.Cache())

	logins := o.logins.Stats()
	count("dsv_login_issuers_failing", "Issuers whose keys this node could not get at the last try.",
		int64(logins.FailingIssuers))
	count("dsv_login_revocations", "Revoked tokens of logins that have not expired yet.", int64(logins.Notes))
	count("dsv_login_renewals", "Tokens whose last renewal this node keeps.", int64(logins.Renewed))

	n.expiries.report(add, o.rep)
	addExpiringTokens(add, o.rep.Partitions.Tokens())

	count("dsv_shards", "Shards that this node has.", stats.Shards)
	count("dsv_missing_shards", "Versions whose shard this node should have and has not.", stats.Missing)
	count("dsv_shard_repairs_total", "Attempts of this node to make a lost shard again.",
		o.repair.Done.Load()+o.repair.Failed.Load())

	free, floor := n.dir.space()
	if n.diskless() {
		free = 0
	}
	count("dsv_disk_free_bytes",
		"Free space where the store lies; -1 if it is unknown, as on a database server; 0 if the store was deleted.", free)
	count("dsv_disk_floor_bytes", "Free space below which the node takes no new writes.", floor)

	n.auditMetrics(add)

	firstExpiry := math.Inf(1)
	for _, expiry := range n.certificateExpiries() {
		firstExpiry = min(firstExpiry, float64(expiry.At.Unix()))
	}
	add("dsv_certificate_end_timestamp_seconds",
		"When the first of the certificates ends that this node shows and sees, in Unix time.", firstExpiry, nil)
}

// leastFree returns the smallest free space of the disks, or -1 if there are none.
func leastFree(disks []dsv.BrokerDisk) int64 {
	if len(disks) == 0 {
		return -1
	}
	return slices.Min(lists.Map(disks, func(d dsv.BrokerDisk) int64 { return d.Free }))
}
