package config

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/address"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/keys/keeper"
)

const (
	maxMembers        = 255
	maxRequestTimeout = 9 * time.Second
	minStagedBytes    = Size(2 * dsv.MaxBatchBytes)
)

// Check fills in the listen addresses from this node's row in Members, and APIIdentity from Identity. Then it
// reports all faults in one KindInvalid error. It touches neither disk nor network.
func (c *Config) Check() error {
	f := &Faults{}
	c.check(f)
	return f.Err("config", "")
}

func (c *Config) check(f *Faults) {
	c.fill()
	checkName(f, "cluster.name", c.Cluster.Name, 63)
	checkName(f, "cluster.id", c.Cluster.ID, 64)
	required(f, "node.data_dir", c.Node.DataDir)
	c.checkMembers(f)
	CheckQuorum(f, c.Quorum, len(c.Members))
	c.checkListeners(f)
	checkAPI(f, c.API)
	checkLog(f, c.Log)
	CheckKeepers(f, "keepers.", c.Keepers)
	checkZones(f, c.Zones)
	checkFiles(f, "identity", c.Identity)
	if c.APIIdentity != c.Identity {
		checkFiles(f, "api_identity", c.APIIdentity)
	}
	checkKeys(f, c.Keys)
	c.checkStore(f)
	checkCache(f, c.Cache)
	checkAudit(f, c.Audit)
	checkBackup(f, c.Backup)
	checkConsole(f, c.Console)
	// The range of the buffer follows from the quorum, so a wrong quorum must be fixed first.
	if !f.Has("quorum.n") && !f.Has("quorum.k") {
		between(f, "repair.trigger_buffer", c.Repair.TriggerBuffer, 0, max(c.Quorum.N-c.Quorum.K, 0))
	}
	if c.Limits.StagedBytes < minStagedBytes {
		f.Add("limits.staged_bytes", "%s must be at least %s, two whole batches", c.Limits.StagedBytes, minStagedBytes)
	}
	checkTelemetry(f, c.Telemetry)
}

// fill sets the defaults that follow from other fields.
func (c *Config) fill() {
	self := c.Self()
	c.APIIdentity = cmp.Or(c.APIIdentity, c.Identity)
	c.API.Listen = cmp.Or(c.API.Listen, withHost(self.API, ""))
	c.Peer.Listen = cmp.Or(c.Peer.Listen, withHost(self.Peer, ""))
	c.Gossip.Listen = cmp.Or(c.Gossip.Listen, withHost(self.Gossip, "0.0.0.0"))
}

// withHost returns address with another host, or "" if address has no port.
func withHost(address, host string) string {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return ""
	}
	return net.JoinHostPort(host, port)
}

func (c *Config) checkMembers(f *Faults) {
	if c.Node.ID == "" {
		f.Add("node.id", "is missing: name this node's row in members")
	}
	checkID(f, "node.id", c.Node.ID, map[dsv.NodeID]string{})
	if IndexOf(c.Members, c.Node.ID) < 0 {
		f.Add("node.id", "%q is not in members: add its row or use an id that is there", c.Node.ID)
	}
	if len(c.Members) == 0 {
		f.Add("members", "is missing: list every node with id, peer, gossip and api")
	}
	if len(c.Members) > maxMembers {
		f.Add("members", "has %d rows: at most %d", len(c.Members), maxMembers)
	}
	ids := map[dsv.NodeID]string{}
	addresses := map[string]string{}
	for i, m := range c.Members {
		row := fmt.Sprintf("members[%d]", i)
		checkID(f, row+".id", m.ID, ids)
		checkDial(f, row+".peer", m.Peer, addresses)
		checkDial(f, row+".gossip", m.Gossip, addresses)
		checkDial(f, row+".api", m.API, addresses)
	}
}

// checkID checks that id is well-formed and not in seen, and adds it with its path.
func checkID(f *Faults, path string, id dsv.NodeID, seen map[dsv.NodeID]string) {
	_, err := dsv.ParseNodeID(string(id))
	switch {
	case id == "":
		f.Add(path, "is missing")
	case err != nil:
		f.Add(path, "%s", dsv.AsError(err).Detail)
	case seen[id] != "":
		f.Add(path, "%q is also %s: ids must differ", id, seen[id])
	default:
		seen[id] = path
	}
}

// CheckQuorum records under quorum.n, quorum.k and quorum.w what is wrong with q in a cluster that has the given
// number of members.
func CheckQuorum(f *Faults, q dsv.Quorum, members int) {
	paths := []string{"quorum.n", "quorum.k", "quorum.w"}
	for i, v := range []int{q.N, q.K, q.W} {
		if v == 0 {
			f.Add(paths[i], "is missing: there is no default quorum; n: 5, k: 3, w: 4 suits five nodes")
		}
	}
	if slices.ContainsFunc(paths, f.Has) {
		return
	}
	switch {
	case q.N < 0 || q.N > maxMembers:
		f.Add("quorum.n", "%d must be 3 to %d", q.N, maxMembers)
	case q.N > members:
		f.Add("quorum.n", "%d must be at most the number of members (%d)", q.N, members)
	}
	if q.K < 2 {
		f.Add("quorum.k", "%d must be at least 2: one node alone must tell nothing", q.K)
	}
	switch {
	case q.W <= q.K:
		f.Add("quorum.w", "%d must be greater than k (%d): a write must survive the loss of one holder", q.W, q.K)
	case q.W > q.N:
		f.Add("quorum.w", "%d must be at most n (%d)", q.W, q.N)
	case q.K+q.W <= q.N:
		f.Add("quorum.w", "%d plus k (%d) must be greater than n (%d): "+
			"any k holders must include one that has the newest write", q.W, q.K, q.N)
	}
}

func (c *Config) checkListeners(f *Faults) {
	listeners := []struct{ path, address string }{
		{"api.listen", c.API.Listen},
		{"peer.listen", c.Peer.Listen},
		{"gossip.listen", c.Gossip.Listen},
	}
	for i, l := range listeners {
		if l.address == "" {
			continue // The fault is in this node's row in members.
		}
		checkListen(f, l.path, l.address)
		for _, other := range listeners[:i] {
			if address.Overlap(l.address, other.address) {
				f.Add(l.path, "%q is taken by %s (%q): use another port", l.address, other.path, other.address)
			}
		}
	}
	host, _, err := net.SplitHostPort(c.Gossip.Listen)
	if err != nil {
		return
	}
	if _, err := netip.ParseAddr(host); err != nil {
		f.Add("gossip.listen", "host %q must be an IP address: use 0.0.0.0 for every interface", host)
	}
}

func checkAPI(f *Faults, api APIConfig) {
	between(f, "api.max_value_bytes", api.MaxValueBytes, 1, dsv.MaxValue)
	between(f, "api.request_timeout", api.RequestTimeout, 100*time.Millisecond, maxRequestTimeout)
	between(f, "api.max_in_flight", api.MaxInFlight, 1, 1<<20)
	between(f, "api.drain", api.Drain, 0, time.Minute)
	checkProxies(f, "api.proxy_protocol_from", api.ProxyProtocolFrom)
	checkProxies(f, "api.forwarded_for_from", api.ForwardedForFrom)
	checkProxiesApart(f, api)
}

func checkLog(f *Faults, l LogConfig) {
	if len(l.Brokers) == 0 {
		f.Add("log.brokers", "is missing: list host:port of one or more brokers")
	}
	for i, broker := range l.Brokers {
		checkDial(f, fmt.Sprintf("log.brokers[%d]", i), broker, nil)
	}
	between(f, "log.partitions", l.Partitions, 1, 1024)
	between(f, "log.keep", l.Keep, time.Second, 10*365*24*time.Hour)
	l.Kafka.check(f, l.TLS)
}

// CheckKeepers records what is wrong with set. The path of each fault begins with prefix.
func CheckKeepers(f *Faults, prefix string, set dsv.KeeperSet) {
	n := len(set.Keepers)
	switch {
	case n == 0:
		f.Add(prefix+"targets", "is missing: list id and address of each keeper, three of them at best")
	case n < 2 || n > keeper.MaxKeepers:
		f.Add(prefix+"targets", "has %d rows: use 2 to %d", n, keeper.MaxKeepers)
	}
	switch {
	case set.Threshold < 2:
		f.Add(prefix+"threshold", "%d must be at least 2: one keeper alone must know nothing", set.Threshold)
	case n > 0 && set.Threshold > n:
		f.Add(prefix+"threshold", "%d must be at most the number of targets (%d)", set.Threshold, n)
	case 2*set.Threshold <= n:
		f.Add(prefix+"threshold", "%d must be more than half of the number of targets (%d)", set.Threshold, n)
	}
	ids := map[dsv.NodeID]string{}
	addresses := map[string]string{}
	for i, target := range set.Keepers {
		row := fmt.Sprintf("%stargets[%d]", prefix, i)
		checkID(f, row+".id", target.Keeper, ids)
		checkDial(f, row+".address", target.Addr, addresses)
		for _, other := range set.Keepers[:i] {
			if other.Keeper != target.Keeper && keeper.ShareIndex(other.Keeper) == keeper.ShareIndex(target.Keeper) {
				f.Add(row+".id", "%q and %q would get one and the same share: give one of them another id",
					other.Keeper, target.Keeper)
			}
		}
	}
}

func checkKeys(f *Faults, keys KeyFiles) {
	required(f, "keys.log", keys.Log)
	required(f, "keys.gossip", keys.Gossip)
	if keys.Member == "" {
		f.Add("keys.member", "is missing: name the file member.key, which dsvctl init writes into this node's folder")
	}
	if keys.Log != "" && keys.Log == keys.Gossip {
		f.Add("keys.gossip", "is the file of keys.log: the two keys must differ")
	}
}

func checkCache(f *Faults, c CacheConfig) {
	const longest = 30 * 24 * time.Hour
	if c.ReloadMin != 0 {
		between(f, "cache.reload_min", c.ReloadMin, time.Second, longest)
	}
	if c.ReloadMax != 0 && !f.Has("cache.reload_min") {
		between(f, "cache.reload_max", c.ReloadMax, max(c.ReloadMin, time.Second), longest)
	}
}

func checkTelemetry(f *Faults, t TelemetryConfig) {
	oneOf(f, "telemetry.log_level", t.LogLevel, "debug", "info", "warn", "error")
	oneOf(f, "telemetry.log_format", t.LogFormat, "json", "text")
	checkTraces(f, t.Traces)
}

func checkFiles(f *Faults, path string, files identity.Files) {
	required(f, path+".ca", files.CA)
	required(f, path+".cert", files.Cert)
	required(f, path+".key", files.Key)
}

// checkName checks that name has 1 to limit characters of [a-z0-9-].
func checkName(f *Faults, path, name string, limit int) {
	required(f, path, name)
	if len(name) > limit || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789-") != "" {
		f.Add(path, "%q must be at most %d of [a-z0-9-]", name, limit)
	}
}

func required(f *Faults, path, v string) {
	if v == "" {
		f.Add(path, "is missing")
	}
}

func between[T int | time.Duration | Size](f *Faults, path string, v, low, high T) {
	if v < low || v > high {
		f.Add(path, "%v must be %v to %v", v, low, high)
	}
}

func oneOf(f *Faults, path, v string, words ...string) {
	if !slices.Contains(words, v) {
		f.Add(path, "%q must be one of %s", v, strings.Join(words, ", "))
	}
}
