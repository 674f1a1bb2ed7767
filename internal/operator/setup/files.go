package setup

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/identity"
)

// files makes all files that are missing.
func (r *Runner) files() error {
	ca, err := r.ca()
	if err != nil {
		return err
	}
	if err := r.key(r.lay.LogKey()); err != nil {
		return err
	}
	if err := r.key(r.lay.GossipKey()); err != nil {
		return err
	}
	if err := r.found(); err != nil {
		return err
	}
	if err := r.people(); err != nil {
		return err
	}
	for _, o := range r.owners() {
		if err := r.identity(ca, o); err != nil {
			return err
		}
	}
	for _, n := range r.t.Nodes {
		if err := r.node(n); err != nil {
			return err
		}
	}
	return errors.Join(r.keystore(), r.copyKafka(r.lay.Operator()))
}

// ca loads the certificate authority or makes it. Its folder is complete as soon as it is
// there.
func (r *Runner) ca() (*identity.CA, error) {
	dir := r.lay.CA()
	if exists(dir) {
		return r.authority()
	}
	for _, o := range r.owners() {
		if cert := Identity(o.dir).Cert; exists(cert) {
			return nil, conflict(dir, "is missing, and it signed "+cert+": bring it back from where you keep it. What a new authority signs is refused by everything that runs")
		}
	}
	ca, err := identity.NewCA(r.t.Cluster.Name, authorityLife)
	if err != nil {
		return nil, err
	}
	half := dir + ".part"
	if err := errors.Join(os.RemoveAll(half), os.Mkdir(half, 0o700)); err != nil {
		return nil, local(half, err)
	}
	if err := ca.Save(half); err != nil {
		return nil, err
	}
	if err := os.Rename(half, dir); err != nil {
		return nil, local(dir, err)
	}
	r.note(dir)
	return ca, nil
}

// takeBack restores a deleted file that all nodes share from the folder of a node. If no folder has it
// and the log has had its first records, it fails: the nodes would not know a new file.
func (r *Runner) takeBack(path string) error {
	if exists(path) {
		return nil
	}
	for _, n := range r.t.Nodes {
		text, err := textfile.ReadBytes(filepath.Join(r.lay.Node(n.ID), filepath.Base(path)), textfile.MaxSize)
		if err == nil {
			defer clear(text)
			return r.write(path, text, 0o600)
		}
	}
	if p, err := r.progress(); err != nil || p == begun {
		return err
	}
	return conflict(path, "is missing, and the nodes do not know a new one: copy "+filepath.Base(path)+" of a node here, which has it beside its "+configFile)
}

// key makes sure that a key which all nodes share is there.
func (r *Runner) key(path string) error {
	if err := r.takeBack(path); err != nil {
		return err
	}
	key, err := r.ownKey(path)
	key.Wipe()
	return err
}

// ownKey reads a key, and makes it first if it is missing.
func (r *Runner) ownKey(path string) (dsv.Secret, error) {
	if !exists(path) {
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return dsv.Secret{}, local(path, err)
		}
		key := identity.NewKey()
		defer key.Wipe()
		if err := identity.WriteKeyFile(path, key); err != nil {
			return dsv.Secret{}, err
		}
		r.note(path)
	}
	return identity.ReadKeyFile(path)
}

func (r *Runner) node(n Node) error {
	dir := r.lay.Node(n.ID)
	if err := r.copyKey(r.lay.LogKey(), filepath.Join(dir, logKeyFile)); err != nil {
		return err
	}
	if err := r.copyKey(r.lay.GossipKey(), filepath.Join(dir, gossipKeyFile)); err != nil {
		return err
	}
	if !exists(r.lay.MemberKey(n.ID)) {
		r.say("%s has no %s, which is on its machine or in a copy of this directory: without it, %s cannot take part", dir, memberKeyFile, n.ID)
	}
	if err := errors.Join(r.copyFile(r.lay.People(), filepath.Join(dir, peopleFile)), r.copyKafka(dir)); err != nil {
		return err
	}
	path := r.lay.NodeConfig(n.ID)
	if exists(path) {
		return r.passManaged(path) // the operator may have changed the rest
	}
	var c config.Config // without defaults, so that the file has only what the topology says
	r.t.configure(&c, n)
	head := "# Node " + string(n.ID) + " of " + r.t.Cluster.Name + ". Every key is explained in docs/reference/configuration.md.\n"
	return r.writeYAML(path, head, c)
}

// copyKey copies a shared key to a node's folder. It refuses a folder with another key.
func (r *Runner) copyKey(from, to string) error {
	if !exists(to) {
		return r.copyFile(from, to)
	}
	key, err1 := identity.ReadKeyFile(from)
	defer key.Wipe()
	have, err2 := identity.ReadKeyFile(to)
	defer have.Wipe()
	if err := errors.Join(err1, err2); err != nil || have.Equal(key) {
		return err
	}
	return conflict(to, "is not the key in "+from+": delete the one that is wrong")
}

// identity makes the certificate and the key of an owner, if they are missing or it has a new address.
func (r *Runner) identity(ca *identity.CA, o owner) error {
	f := Identity(o.dir)
	switch {
	case !exists(f.Cert):
		return r.issue(ca, o)
	case !exists(f.Key):
		return conflict(o.dir, "has "+certFile+" without "+keyFile+": delete it to have a new pair")
	}
	if _, err := identity.Load(f); err != nil {
		return conflict(o.dir, err.Error()+"; dsvctl certs renew makes new certificates")
	}
	keys, _ := textfile.ReadBytes(f.Key, textfile.MaxSize) // a killed run can leave two, which Kafka refuses
	defer clear(keys)
	pair, err := tls.LoadX509KeyPair(f.Cert, f.Key)
	if err != nil || bytes.Count(keys, []byte("BEGIN PRIVATE KEY")) > 1 || slices.ContainsFunc(o.hosts, func(h string) bool { return pair.Leaf.VerifyHostname(h) != nil }) {
		return r.issue(ca, o)
	}
	return nil
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

// kafkaFiles are the names that the files of node.KafkaConfig.Files have in the folders of the nodes
// and of the operator. Init uses the operator's.
var kafkaFiles = [...]string{"kafka-ca.crt", "kafka.crt", "kafka.key", "kafka.password"}

// kafkaIn returns k with its files in dir.
func kafkaIn(dir string, k config.KafkaConfig) config.KafkaConfig {
	for i, p := range k.Files() {
		if *p != "" {
			*p = filepath.Join(dir, kafkaFiles[i])
		}
	}
	return k
}

// topics returns what the names of both topics begin with.
func (t *Topology) topics() string { return t.Log.Kafka.TopicPrefix + t.Cluster.Name }

// checkKafka reads the files that the topology names.
func (t *Topology) checkKafka() error {
	f := &config.Faults{}
	t.Log.Kafka.CheckFiles(f)
	return f.Err("topology", "")
}

// copyKafka copies the files that dir lacks. Existing files stay, because dir may have its own.
func (r *Runner) copyKafka(dir string) (err error) {
	from, to := r.t.Log.Kafka, kafkaIn(dir, r.t.Log.Kafka)
	for i, p := range to.Files() {
		if err == nil && *p != "" && !exists(*p) {
			err = r.copyFile(*from.Files()[i], *p)
		}
	}
	return err
}

// tellTolerance says how many nodes may fail.
func (r *Runner) tellTolerance() {
	q := r.t.Quorum
	r.say("\nOf %d nodes, %d may be off and every secret can be read; %d may be off and every secret can be written.\n"+
		"%d may be lost for good at any moment; %d if `dsvctl status` said HEALTHY before.\n",
		len(r.t.Nodes), q.N-q.K, q.N-q.W, q.W-q.K, q.N-q.K)
}

// tellMachines says what the cluster survives, and which bundle or folder belongs to which machine.
func (r *Runner) tellMachines() {
	r.tellTolerance()
	r.tellZones()
	if r.Bundles && r.allBundled() {
		r.tellBundles()
	} else {
		r.tellFolders()
	}
	nodes := map[string]int{}
	for _, n := range r.t.Nodes {
		nodes[strings.ToLower(n.Host)]++
	}
	keepers := map[string]int{}
	for _, k := range r.t.Keepers.Keepers {
		keepers[strings.ToLower(hostOf(k.Addr))]++
	}
	for _, host := range slices.Sorted(maps.Keys(nodes)) {
		if nodes[host] > 1 {
			r.say("WARNING: %s has %d nodes, so it counts as %d in the numbers above, and %d nodes together read every secret. Give each node a machine; if not, give each its own directories.",
				host, nodes[host], nodes[host], r.t.Quorum.K)
		}
	}
	for _, host := range slices.Sorted(maps.Keys(keepers)) {
		if keepers[host] >= r.t.Keepers.Threshold {
			r.say("WARNING: %s has %d keepers, and %d keepers open any node: whoever holds this machine reads the shards on every disk or backup that he gets.", host, keepers[host], r.t.Keepers.Threshold)
		}
	}
	r.say("%s stays off the cluster: whoever has it can be any node. Keep a copy of %s with it: a node that loses its %s can never take part again.",
		filepath.Join(r.lay.CA(), "ca.key"), r.lay.Node(""), memberKeyFile)
}

// tellFolders says where each folder belongs in an installation by hand.
func (r *Runner) tellFolders() {
	r.say("Give each machine its folder:")
	w := tabwriter.NewWriter(r.out, 0, 0, 2, ' ', 0)
	for _, n := range r.t.Nodes {
		fmt.Fprintf(w, "  %s\t%s\tas /etc/dsv\t%s\n", n.Host, r.lay.Node(n.ID), n.command())
	}
	for _, k := range r.t.Keepers.Keepers {
		fmt.Fprintf(w, "  %s\t%s\tas /etc/dsv-keeper\tcd /etc/dsv-keeper && %s\n", hostOf(k.Addr), r.lay.Keeper(k.Keeper), keeperCommand(k.Addr))
	}
	if r.t.Log.Kafka.CA == "" {
		fmt.Fprintf(w, "  the brokers\t%s\tdocs/reference/files.md says what for\t\n", r.lay.Broker())
	}
	_ = w.Flush()
}

// keeperCommand starts the keeper that nodes reach at addr.
func keeperCommand(addr string) string {
	port := portOf(addr)
	if port == defaultKeeperPort {
		return "dsvnode keeper"
	}
	return fmt.Sprint("dsvnode keeper --listen :", port)
}

// command starts a node. Unless the topology names a data directory, it uses that of the systemd unit.
func (n Node) command() string {
	const serve = "dsvnode serve --config /etc/dsv/dsv.yaml"
	if n.DataDir != "" && n.DataDir != "data" {
		return serve
	}
	return "DSV_DATA_DIR=/var/lib/dsv " + serve
}
