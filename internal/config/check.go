package config

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/keeper"
)

// maxMembers bounds the rows of members.
const maxMembers = 255

// Check fills in what follows from other fields (listen addresses from this
// node's members row, api_identity from identity) and then reports every fault at once, as one KindInvalid
// error. It touches no disk and no network.
func (c *Config) Check() error {
	f := &Faults{}
	c.check(f)
	return f.Err("config", "")
}

func (c *Config) check(f *Faults) {
	self := c.Self()
	c.APIIdentity = cmp.Or(c.APIIdentity, c.Identity)
	fillListen(&c.API.Listen, self.API, "")
	fillListen(&c.Peer.Listen, self.Peer, "")
	fillListen(&c.Gossip.Listen, self.Gossip, "0.0.0.0")

	checkName(f, "cluster.name", c.Cluster.Name, 63)
	checkName(f, "cluster.id", c.Cluster.ID, 64)
	required(f, "node.data_dir", c.Node.DataDir)
	c.checkMembers(f)
	CheckQuorum(f, c.Quorum, len(c.Members))
	c.checkListeners(f)
	between(f, "api.max_value_bytes", c.API.MaxValueBytes, 1, dsv.MaxValue)
	between(f, "api.request_timeout", c.API.RequestTimeout, 100*time.Millisecond, 9*time.Second)
	between(f, "api.max_in_flight", c.API.MaxInFlight, 1, 1<<20)
	between(f, "api.drain", c.API.Drain, 0, time.Minute)
	checkLog(f, c.Log)
	CheckKeepers(f, "keepers.", c.Keepers)
	checkFiles(f, "identity", c.Identity)
	if c.APIIdentity != c.Identity {
		checkFiles(f, "api_identity", c.APIIdentity)
	}
	required(f, "keys.log", c.Keys.Log)
	required(f, "keys.gossip", c.Keys.Gossip)
	required(f, "keys.member", c.Keys.Member)
	if c.Keys.Log != "" && c.Keys.Log == c.Keys.Gossip {
		f.Add("keys.gossip", "is the file of keys.log: the two keys must differ")
	}
	if !f.Has("quorum.n") && !f.Has("quorum.k") { // else the quorum is the fault to mend first
		between(f, "repair.trigger_buffer", c.Repair.TriggerBuffer, 0, max(c.Quorum.N-c.Quorum.K, 0))
	}
	if least := Size(2 * dsv.MaxBatchBytes); c.Limits.StagedBytes < least {
		f.Add("limits.staged_bytes", "%s must be at least %s, two whole batches", c.Limits.StagedBytes, least)
	}
	checkTelemetry(f, c.Telemetry)
}

// Self is this node's members row. Check refuses a configuration without one.
func (c *Config) Self() Member {
	if i := IndexOf(c.Members, c.Node.ID); i >= 0 {
		return c.Members[i]
	}
	return Member{}
}

// fillListen takes the port of a members row, on every interface.
func fillListen(listen *string, row, every string) {
	if _, port, err := net.SplitHostPort(row); *listen == "" && err == nil {
		*listen = net.JoinHostPort(every, port)
	}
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
	ids, addresses := map[dsv.NodeID]string{}, map[string]string{}
	for i, m := range c.Members {
		at := fmt.Sprintf("members[%d]", i)
		checkID(f, at+".id", m.ID, ids)
		checkDial(f, at+".peer", m.Peer, addresses)
		checkDial(f, at+".gossip", m.Gossip, addresses)
		checkDial(f, at+".api", m.API, addresses)
	}
}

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

// CheckQuorum records under quorum.n, quorum.k and quorum.w what is wrong with
// q in a cluster of so many members.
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
	case q.N < 0 || q.N > 255:
		f.Add("quorum.n", "%d must be 3 to 255", q.N)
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
		f.Add("quorum.w", "%d plus k (%d) must be greater than n (%d): any k holders must include one that has the newest write", q.W, q.K, q.N)
	}
}

func (c *Config) checkListeners(f *Faults) {
	ports := []struct{ path, listen string }{{"api.listen", c.API.Listen}, {"peer.listen", c.Peer.Listen}, {"gossip.listen", c.Gossip.Listen}}
	for i, p := range ports {
		if p.listen == "" {
			continue // the members row is at fault
		}
		checkListen(f, p.path, p.listen)
		for _, o := range ports[:i] {
			if overlap(p.listen, o.listen) {
				f.Add(p.path, "%q is taken by %s (%q): use another port", p.listen, o.path, o.listen)
			}
		}
	}
	if host, _, err := net.SplitHostPort(c.Gossip.Listen); err == nil {
		if _, err := netip.ParseAddr(host); err != nil {
			f.Add("gossip.listen", "host %q must be an IP address: use 0.0.0.0 for every interface", host)
		}
	}
}

func checkLog(f *Faults, l LogConfig) {
	if len(l.Brokers) == 0 {
		f.Add("log.brokers", "is missing: list host:port of one or more brokers")
	}
	for i, b := range l.Brokers {
		checkDial(f, fmt.Sprintf("log.brokers[%d]", i), b, nil)
	}
	between(f, "log.partitions", l.Partitions, 1, 1024)
	between(f, "log.keep", l.Keep, time.Second, 10*365*24*time.Hour)
	l.Kafka.check(f, l.TLS)
}

// CheckKeepers records what is wrong with k, whose keys begin with at.
func CheckKeepers(f *Faults, at string, k dsv.KeeperSet) {
	n := len(k.Keepers)
	switch {
	case n == 0:
		f.Add(at+"targets", "is missing: list id and address of each keeper, three of them at best")
	case n < 2 || n > keeper.MaxKeepers:
		f.Add(at+"targets", "has %d rows: use 2 to %d", n, keeper.MaxKeepers)
	}
	switch t := k.Threshold; {
	case t < 2:
		f.Add(at+"threshold", "%d must be at least 2: one keeper alone must know nothing", t)
	case n > 0 && t > n:
		f.Add(at+"threshold", "%d must be at most the number of targets (%d)", t, n)
	case 2*t <= n:
		f.Add(at+"threshold", "%d must be more than half of the number of targets (%d)", t, n)
	}
	ids, addresses := map[dsv.NodeID]string{}, map[string]string{}
	for i, t := range k.Keepers {
		row := fmt.Sprintf("%stargets[%d]", at, i)
		checkID(f, row+".id", t.Keeper, ids)
		checkDial(f, row+".address", t.Addr, addresses)
		for _, other := range k.Keepers[:i] {
			if other.Keeper != t.Keeper && keeper.Place(other.Keeper) == keeper.Place(t.Keeper) {
				f.Add(row+".id", "%q and %q would get one and the same share: give one of them another id", other.Keeper, t.Keeper)
			}
		}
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

func checkTelemetry(f *Faults, t TelemetryConfig) {
	oneOf(f, "telemetry.log_level", t.LogLevel, "debug", "info", "warn", "error")
	oneOf(f, "telemetry.log_format", t.LogFormat, "json", "text")
}

func required(f *Faults, path, v string) {
	if v == "" {
		f.Add(path, "is missing")
	}
}

func checkFiles(f *Faults, path string, x identity.Files) {
	required(f, path+".ca", x.CA)
	required(f, path+".cert", x.Cert)
	required(f, path+".key", x.Key)
}

// checkName checks that v is 1 to limit characters of [a-z0-9-].
func checkName(f *Faults, path, v string, limit int) {
	required(f, path, v)
	if len(v) > limit || strings.Trim(v, "abcdefghijklmnopqrstuvwxyz0123456789-") != "" {
		f.Add(path, "%q must be at most %d of [a-z0-9-]", v, limit)
	}
}

// checkDial checks that v is an address that others can dial: host:port with both.
// With seen, no two may be equal.
func checkDial(f *Faults, path, v string, seen map[string]string) {
	host := checkAddress(f, path, v, "host:port")
	ip, _ := netip.ParseAddr(host)
	switch {
	case f.Has(path):
	case host == "":
		f.Add(path, "%q must be host:port", v)
	case ip.IsUnspecified():
		f.Add(path, "%q is every interface: give an address that others can dial", v)
	case seen[v] != "":
		f.Add(path, "%q is also %s: addresses must differ", v, seen[v])
	case seen != nil:
		seen[v] = path
	}
}

// checkListen checks that v is an address to listen on: an empty host is every interface.
func checkListen(f *Faults, path, v string) { checkAddress(f, path, v, ":port or address:port") }

// checkAddress checks the port of v, and its host if it has one, which it returns. form is what to write.
func checkAddress(f *Faults, path, v, form string) string {
	host, port, err := net.SplitHostPort(v)
	switch n, _ := strconv.Atoi(port); {
	case v == "":
		f.Add(path, "is missing: use %s", form)
	case err != nil || host != "" && !IsHost(host):
		f.Add(path, "%q must be %s", v, form)
	case n < 1 || n > 65535 || strconv.Itoa(n) != port:
		f.Add(path, "%q must have a port of 1 to 65535", v)
	}
	return host
}

// overlap reports whether two listeners meet: one port, and one host or one
// of them every interface.
func overlap(a, b string) bool {
	hostA, portA, errA := net.SplitHostPort(a)
	hostB, portB, errB := net.SplitHostPort(b)
	return errA == nil && errB == nil && portA == portB && (hostA == hostB || EveryInterface(hostA) || EveryInterface(hostB))
}

func EveryInterface(host string) bool { return host == "" || host == "0.0.0.0" || host == "::" }

func loopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

// dnsName is labels of 1 to 63 characters with dots between them. None begins or ends with a hyphen.
var dnsName = regexp.MustCompile(`^\w([\w-]{0,61}\w)?(\.\w([\w-]{0,61}\w)?)*$`)

// IsHost reports whether h is a DNS name or an IP address.
func IsHost(h string) bool {
	_, err := netip.ParseAddr(h)
	return len(h) <= 253 && (err == nil || dnsName.MatchString(h)) // the zone of an address has no limit of its own
}
