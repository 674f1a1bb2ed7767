package setup

import (
	"cmp"
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/address"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/protocol/placement"
)

// The ports of a topology that names none.
const (
	defaultAPIPort    = 8400 // The peer and gossip ports are the next two.
	defaultKeeperPort = 8410
)

// Topology describes a cluster. `dsvctl init --file` reads it from YAML. Its blocks are those of a node's
// configuration file, except that Nodes takes the place of the members.
type Topology struct {
	// Cluster names the cluster. The ID is empty until init derives it.
	Cluster config.ClusterConfig `yaml:"cluster"`
	// Config is the signed first CONFIG record in base64, from which the ID is derived. init writes it.
	Config string `yaml:"config,omitempty"`
	// Audience is the cluster's own, which init writes. Before that, dsv.SharedAudience asks for a cluster without one.
	Audience string `yaml:"audience,omitempty"`
	// Fingerprint is that of custodian.Cluster. It is empty until an operator key is replaced.
	Fingerprint string `yaml:"fingerprint,omitempty"`
	// Protected lists the prefixes that init or a restore protects, with / for all. Later it follows the log.
	Protected []string `yaml:"protected,omitempty,flow"`
	// Quorum defaults to the one that suits the nodes and their zones.
	Quorum dsv.Quorum `yaml:"quorum"`
	// Log names the brokers. The files of log.kafka are on this machine, and each node gets copies.
	Log config.LogConfig `yaml:"log"`
	// Nodes lists the members of the cluster.
	Nodes []Node `yaml:"nodes"`
	// Names lists the names and addresses of load balancers. Every node's certificate has them, also a later member's.
	Names []string `yaml:"names,omitempty,flow"`
	// Keepers lists the keepers, which all nodes share.
	Keepers dsv.KeeperSet `yaml:"keepers"`
	// Zones lists the nodes and keepers of each zone: all of them, or none.
	Zones placement.Zones `yaml:"zones,omitempty,flow"`
	// KeepBackups is the retention of the nodes' backup jobs. With 0, they delete nothing.
	KeepBackups time.Duration `yaml:"keep_backups,omitempty"`

	// Proposed says that Check chose the quorum, since the operator named none.
	Proposed bool `yaml:"-"`
	// PartitionsProposed says that Check chose the number of partitions, since the operator named none.
	PartitionsProposed bool `yaml:"-"`
}

// Node is one node of a topology.
type Node struct {
	// ID is 1 to 64 of [a-z0-9-].
	ID dsv.NodeID `yaml:"id"`
	// Host is the name or address at which other nodes and clients reach the node.
	Host string `yaml:"host"`
	// Names lists further names and addresses for the node's certificate.
	Names []string `yaml:"names,omitempty"`
	// Ports default to 8400, 8401 and 8402.
	Ports Ports `yaml:"ports"`
	// DataDir is the data directory, relative to the node's folder. The default is data.
	DataDir string `yaml:"data_dir"`
	// Backups is where a job on the node's machine puts its backups: a directory there, or s3://BUCKET[/PREFIX].
	Backups string `yaml:"backups,omitempty"`
}

// Ports are the three ports of a node.
type Ports struct {
	API    int `yaml:"api"`
	Peer   int `yaml:"peer"`
	Gossip int `yaml:"gossip"`
}

// LoadTopology reads a topology from YAML and checks it. The error lists every fault with its line.
func LoadTopology(path string) (Topology, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return Topology{}, &dsv.Error{
			Kind:   dsv.KindInvalid,
			Code:   dsv.CodeInvalid,
			Op:     "topology",
			Path:   path,
			Detail: "cannot be read",
			Err:    err,
		}
	}
	f := &config.Faults{}
	t := Topology{Log: config.LogConfig{TLS: true}}
	f.DecodeYAML(text, &t)
	if !f.Unparsed {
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
	t.FillDefaults()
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
	t.checkNames(f)
	t.checkAsConfig(f)
	t.checkZones(f)
	t.checkBackups(f)
	t.checkAudience(f)
	if _, err := ParseProtected(t.Protected); err != nil {
		f.Add("protected", "cannot be used: %v", err)
	}
}

// checkNames refuses a shared name with which a node could pass for a node or broker of another machine.
func (t *Topology) checkNames(f *config.Faults) {
	nodes := lists.Map(t.Nodes, func(n Node) string { return n.Host })
	machines := slices.Concat(nodes, lists.Map(t.Log.Brokers, hostOf))
	for i, name := range t.Names {
		at := fmt.Sprintf("names[%d]", i)
		checkHost(f, at, name)
		same := func(host string) bool { return strings.EqualFold(host, name) }
		if slices.ContainsFunc(machines, same) && lists.Count(nodes, same) < len(nodes) {
			f.Add(at, "%q is the host of a node or broker, and every node could impersonate it: give the load balancer a name of its own", name)
		}
	}
}

// checkAsConfig checks the configuration that the first node will get, and reports its faults under the keys of
// the topology.
func (t *Topology) checkAsConfig(f *config.Faults) {
	c := t.NodeConfig(t.Nodes[0])
	c.Cluster.ID = cmp.Or(c.Cluster.ID, "made-later")
	err := c.Check()
	if err == nil {
		return
	}
	for _, fault := range dsv.AsError(err).Faults {
		path := inTopology(fault.Name)
		block, _, _ := strings.Cut(path, ".")
		// The addresses of a node follow from its host, and the listeners from those addresses.
		derived := f.Has(block+".host") || slices.Contains([]string{"api", "peer", "gossip"}, block)
		if !derived {
			f.Add(path, "%s", inTopology(fault.Detail))
		}
	}
}

var memberAddress = regexp.MustCompile(`\bmembers(\[\d+\])\.(api|peer|gossip)\b`)

// inTopology replaces the keys of members in s by those of nodes.
func inTopology(s string) string {
	return strings.ReplaceAll(memberAddress.ReplaceAllString(s, "nodes$1.ports.$2"), "members", "nodes")
}

// FillDefaults sets the defaults, and checks nothing.
func (t *Topology) FillDefaults() {
	d := config.Default()
	t.Log.Keep = cmp.Or(t.Log.Keep, d.Log.Keep)
	t.Keepers.Threshold = cmp.Or(t.Keepers.Threshold, d.Keepers.Threshold)
	if t.Quorum == (dsv.Quorum{}) {
		t.Quorum = t.proposedQuorum()
		t.Proposed = true
	}
	if t.Log.Partitions == 0 {
		t.Log.Partitions = t.proposedPartitions()
		t.PartitionsProposed = true
	}
	for i := range t.Nodes {
		n := &t.Nodes[i]
		n.Ports.API = cmp.Or(n.Ports.API, defaultAPIPort)
		n.Ports.Peer = cmp.Or(n.Ports.Peer, n.Ports.API+1)
		n.Ports.Gossip = cmp.Or(n.Ports.Gossip, n.Ports.API+2)
		n.DataDir = cmp.Or(n.DataDir, "data")
	}
}

// quorumFor returns the default quorum for a number of nodes, or the zero quorum for fewer than three.
// docs/install/small-cluster.md shows what each quorum survives.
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
	case !address.IsHost(host):
		f.Add(path, "%q must be a name or an address, without a port", host)
	}
}

// Members returns the ids of all nodes, sorted, as CONFIG has them.
func (t *Topology) Members() []dsv.NodeID {
	ids := lists.Map(t.Nodes, func(n Node) dsv.NodeID { return n.ID })
	slices.Sort(ids)
	return ids
}

// configure sets in c what follows from the topology for one node. Paths are relative to
// the node's folder.
func (t *Topology) configure(c *config.Config, n Node) {
	c.Cluster = t.Cluster
	c.Quorum = t.Quorum
	c.Keepers = t.Keepers
	c.Zones = t.Zones
	c.Log = t.Log
	c.Log.Kafka = kafkaIn("", t.Log.Kafka)
	c.Node = config.SelfConfig{ID: n.ID, DataDir: n.DataDir}
	c.Members = lists.Map(t.Nodes, func(m Node) config.Member {
		return config.Member{
			ID:     m.ID,
			Peer:   join(m.Host, m.Ports.Peer),
			Gossip: join(m.Host, m.Ports.Gossip),
			API:    join(m.Host, m.Ports.API),
		}
	})
	c.Identity = Identity("")
	c.Keys = config.KeyFiles{Log: logKeyFile, Gossip: gossipKeyFile, Member: memberKeyFile, Custodians: custodiansFile}
}

// NodeConfig returns the configuration of a node with all defaults. Paths are relative to
// the node's folder.
func (t *Topology) NodeConfig(n Node) config.Config {
	c := config.Default()
	t.configure(&c, n)
	return c
}

func join(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// Address returns host:port for one of the node's ports.
func (n Node) Address(port int) string { return join(n.Host, port) }
