package setup

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/disk"
	"github.com/dsvault/dsv/internal/lists"
)

// Ports where a topology names none.
const (
	defaultAPIPort    = 8400 // peer and gossip are the next two
	defaultKeeperPort = 8410 // for ParseKeepers
)

// Topology describes a cluster. `dsvctl init --file` reads it from YAML. Its blocks are those of
// a node's configuration file, but for nodes, from which members follows.
type Topology struct {
	// Name of the cluster. Its id is left out at first: init makes it.
	Cluster config.ClusterConfig `yaml:"cluster"`
	// The first CONFIG, from which the id follows, signed. Left out at first.
	Config string `yaml:"config,omitempty"`
	// See people.Cluster. Left out until a key of the operator is replaced.
	Fingerprint string `yaml:"fingerprint,omitempty"`
	// By default init takes what suits the number of nodes.
	Quorum dsv.Quorum `yaml:"quorum"`
	// The files of log.kafka are here, and each node gets copies.
	Log config.LogConfig `yaml:"log"`
	// The nodes.
	Nodes []Node `yaml:"nodes"`
	// All nodes use the same keepers.
	Keepers dsv.KeeperSet `yaml:"keepers"`
}

// Node is one node of a topology.
type Node struct {
	// 1 to 64 of [a-z0-9-].
	ID dsv.NodeID `yaml:"id"`
	// Name or address at which the others and clients reach it.
	Host string `yaml:"host"`
	// More names and addresses for its certificate.
	Names []string `yaml:"names,omitempty"`
	// Ports of the HTTP API, between nodes, and of gossip. Default 8400, 8401, 8402.
	Ports Ports `yaml:"ports"`
	// Directory of the store, relative to the node's folder. Default data.
	DataDir string `yaml:"data_dir"`
}

// Ports are the three ports of a node.
type Ports struct {
	API    int `yaml:"api"`
	Peer   int `yaml:"peer"`
	Gossip int `yaml:"gossip"`
}

// LoadTopology reads a topology from YAML and checks it. The error lists every fault with
// its line.
func LoadTopology(path string) (Topology, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return Topology{}, &dsv.Error{Kind: dsv.KindInvalid, Code: dsv.CodeInvalid, Op: "topology", Path: path, Detail: "cannot be read", Err: err}
	}
	f := &config.Faults{}
	t := Topology{Log: config.LogConfig{TLS: true}}
	f.DecodeYAML(text, &t)
	if !f.Unread {
		t.check(f)
	}
	config.Resolve(disk.Abs(filepath.Dir(path)), t.Log.Kafka.Files()...)
	return t, f.Err("topology", path)
}

// Check fills in the defaults. The error lists every fault.
func (t *Topology) Check() error {
	f := &config.Faults{}
	t.check(f)
	return f.Err("topology", "")
}

func (t *Topology) check(f *config.Faults) {
	t.fill()
	for i, n := range t.Nodes {
		at := fmt.Sprintf("nodes[%d]", i)
		checkHost(f, at+".host", n.Host)
		for j, name := range n.Names {
			checkHost(f, fmt.Sprintf("%s.names[%d]", at, j), name)
		}
	}
	if len(t.Nodes) == 0 {
		f.Add("nodes", "is missing: list id and host of every node")
		config.CheckQuorum(f, t.Quorum, 0)
		return
	}
	t.checkAsConfig(f)
}

// checkAsConfig checks the node configuration that will be written. What it says of members is
// about nodes.
func (t *Topology) checkAsConfig(f *config.Faults) {
	c := t.NodeConfig(t.Nodes[0])
	c.Cluster.ID = cmp.Or(c.Cluster.ID, "made-later")
	err := c.Check()
	if err == nil {
		return
	}
	for _, x := range dsv.AsError(err).Faults {
		at := inTopology(x.Name)
		if block, _, _ := strings.Cut(at, "."); !f.Has(block+".host") && !slices.Contains([]string{"api", "peer", "gossip"}, block) { // else it follows from a fault that is there
			f.Add(at, "%s", inTopology(x.Detail))
		}
	}
}

var memberAddress = regexp.MustCompile(`\bmembers(\[\d+\])\.(api|peer|gossip)\b`)

// inTopology replaces the keys of members in s by those of nodes.
func inTopology(s string) string {
	return strings.ReplaceAll(memberAddress.ReplaceAllString(s, "nodes$1.ports.$2"), "members", "nodes")
}

func (t *Topology) fill() {
	d := config.Default()
	t.Log.Partitions, t.Log.Keep = cmp.Or(t.Log.Partitions, d.Log.Partitions), cmp.Or(t.Log.Keep, d.Log.Keep)
	t.Keepers.Threshold = cmp.Or(t.Keepers.Threshold, d.Keepers.Threshold)
	if t.Quorum == (dsv.Quorum{}) {
		t.Quorum = quorumFor(len(t.Nodes))
	}
	for i := range t.Nodes {
		n := &t.Nodes[i]
		n.Ports.API = cmp.Or(n.Ports.API, defaultAPIPort)
		n.Ports.Peer = cmp.Or(n.Ports.Peer, n.Ports.API+1)
		n.Ports.Gossip = cmp.Or(n.Ports.Gossip, n.Ports.API+2)
		n.DataDir = cmp.Or(n.DataDir, "data")
	}
}

// quorumFor returns the quorum for a number of nodes, none with fewer than three. k is
// how many nodes together can read everything; docs/SMALL.md has the table that follows.
func quorumFor(nodes int) dsv.Quorum {
	switch {
	case nodes < 3:
		return dsv.Quorum{}
	case nodes < 5:
		return dsv.Quorum{N: nodes, K: 2, W: 3}
	case nodes < 7:
		return dsv.Quorum{N: 5, K: 3, W: 4}
	default:
		return dsv.Quorum{N: 7, K: 3, W: 5}
	}
}

func checkHost(f *config.Faults, path, host string) {
	switch {
	case host == "":
		f.Add(path, "is missing: use a name or an address")
	case !config.IsHost(host):
		f.Add(path, "%q must be a name or an address, without a port", host)
	}
}

// members returns the ids of all nodes, sorted, as CONFIG has them.
func (t *Topology) members() []dsv.NodeID {
	ids := lists.Map(t.Nodes, func(n Node) dsv.NodeID { return n.ID })
	slices.Sort(ids)
	return ids
}

// configure sets in c what follows from the topology for one node. Paths are relative to
// the node's folder.
func (t *Topology) configure(c *config.Config, n Node) {
	c.Cluster, c.Quorum, c.Log, c.Keepers = t.Cluster, t.Quorum, t.Log, t.Keepers
	c.Log.Kafka = kafkaIn("", t.Log.Kafka)
	c.Node = config.SelfConfig{ID: n.ID, DataDir: n.DataDir}
	c.Members = lists.Map(t.Nodes, func(m Node) config.Member {
		return config.Member{ID: m.ID, Peer: join(m.Host, m.Ports.Peer), Gossip: join(m.Host, m.Ports.Gossip), API: join(m.Host, m.Ports.API)}
	})
	c.Identity = Identity("")
	c.Keys = config.KeyFiles{Log: logKeyFile, Gossip: gossipKeyFile, Member: memberKeyFile, People: peopleFile}
}

// NodeConfig returns the configuration of a node with all defaults. Paths are relative to
// the node's folder.
func (t *Topology) NodeConfig(n Node) config.Config {
	c := config.Default()
	t.configure(&c, n)
	return c
}

func join(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// ParseNodes reads the value of `dsvctl init --nodes`: ID=HOST or ID=HOST:PORT, separated by
// commas. PORT is that of the API; the next two are for other nodes and for gossip.
func ParseNodes(s string) ([]Node, error) { return parseList("nodes", s) }

// ParseKeepers reads the value of `dsvctl init --keepers`: ID=HOST or ID=HOST:PORT, separated
// by commas.
func ParseKeepers(s string) ([]dsv.KeeperAddress, error) {
	list, err := parseList("keepers", s)
	return lists.Map(list, func(k Node) dsv.KeeperAddress {
		return dsv.KeeperAddress{Keeper: k.ID, Addr: join(k.Host, cmp.Or(k.Ports.API, defaultKeeperPort))}
	}), err
}

// ParseQuorum reads the value of `dsvctl init --quorum`: N,K,W. "" is the zero quorum, which
// Check replaces by the default or refuses.
func ParseQuorum(s string) (q dsv.Quorum, err error) {
	if _, err := fmt.Sscanf(cmp.Or(s, "0,0,0"), "%d,%d,%d\n", &q.N, &q.K, &q.W); err != nil {
		return dsv.Quorum{}, dsv.Invalid("--quorum", "must be N,K,W, like 5,3,4")
	}
	return q, nil
}

func parseList(flag, s string) (out []Node, err error) {
	f := &config.Faults{}
	for i, item := range strings.Split(s, ",") {
		id, host, ok := strings.Cut(strings.TrimSpace(item), "=")
		port := 0
		if h, p, err := net.SplitHostPort(host); err == nil {
			n, err := strconv.Atoi(p)
			ok = ok && err == nil && n > 0
			host, port = h, n
		}
		if !ok || id == "" || host == "" {
			f.Add(fmt.Sprintf("%s[%d]", flag, i), "%q must be ID=HOST or ID=HOST:PORT", item)
			continue
		}
		out = append(out, Node{ID: dsv.NodeID(id), Host: strings.Trim(host, "[]"), Ports: Ports{API: port}})
	}
	return out, f.Err("--"+flag, "")
}
