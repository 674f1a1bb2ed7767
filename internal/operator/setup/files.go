package setup

import (
	"bytes"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/failure"
)

// recoverSharedFile restores a deleted file that all nodes share from the folder of a node. If no folder has it
// and the log has had its first records, it fails: the nodes would not know a new file.
func (d *Directory) recoverSharedFile(path string) error {
	if Exists(path) {
		return nil
	}
	for _, n := range d.Topology.Nodes {
		text, err := textfile.ReadBytes(filepath.Join(d.Layout().Node(n.ID), filepath.Base(path)), textfile.MaxSize)
		if err == nil {
			defer clear(text)
			return d.write(path, text, 0o600)
		}
	}
	if p, err := d.progress(); err != nil || p == begun {
		return err
	}
	return failure.Conflict(path, "is missing, and the nodes would not accept a new one: copy "+filepath.Base(path)+" here from a node, where it is next to "+ConfigFile)
}

// ensureSharedKey makes sure that a key which all nodes share is there.
func (d *Directory) ensureSharedKey(path string) error {
	if err := d.recoverSharedFile(path); err != nil {
		return err
	}
	key, err := d.readOrMakeKey(path)
	key.Wipe()
	return err
}

// readOrMakeKey reads a key, and makes it first if it is missing.
func (d *Directory) readOrMakeKey(path string) (dsv.Secret, error) {
	if !Exists(path) {
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return dsv.Secret{}, failure.File(path, err)
		}
		key := identity.NewKey()
		defer key.Wipe()
		if err := identity.WriteKeyFile(path, key); err != nil {
			return dsv.Secret{}, err
		}
		d.noteMade(path)
	}
	return identity.ReadKeyFile(path)
}

// WriteNodeFolder gives the folder of a node the shared keys, the custodians' public keys and its configuration file.
func (d *Directory) WriteNodeFolder(n Node) error {
	dir := d.Layout().Node(n.ID)
	if err := d.copyKey(d.Layout().LogKey(), filepath.Join(dir, logKeyFile)); err != nil {
		return err
	}
	if err := d.copyKey(d.Layout().GossipKey(), filepath.Join(dir, gossipKeyFile)); err != nil {
		return err
	}
	if !Exists(d.Layout().MemberKey(n.ID)) {
		d.Printf("%s has no %s, which is on its machine or in a copy of this directory: without it, %s cannot take part", dir, memberKeyFile, n.ID)
	}
	if err := errors.Join(d.copyFile(d.Layout().Custodians(), filepath.Join(dir, custodiansFile)), d.copyKafka(dir)); err != nil {
		return err
	}
	path := d.Layout().NodeConfig(n.ID)
	if Exists(path) {
		return d.copyManaged(path) // the operator may have changed the rest
	}
	var c config.Config // without defaults, so that the file has only what the topology says
	d.Topology.configure(&c, n)
	head := "# Node " + string(n.ID) + " of " + d.Topology.Cluster.Name + ". Every key is explained in docs/reference/configuration.md.\n"
	text := append([]byte(head), crypt.Must(yaml.Marshal(c))...)
	if shared := d.sharedSettings(); len(shared) > 0 {
		text = append(text, crypt.Must(yaml.Marshal(shared))...)
	}
	return d.write(path, text, 0o600)
}

// copyKey copies a shared key to a node's folder. It refuses a folder with another key.
func (d *Directory) copyKey(from, to string) error {
	if !Exists(to) {
		return d.copyFile(from, to)
	}
	key, err1 := identity.ReadKeyFile(from)
	defer key.Wipe()
	have, err2 := identity.ReadKeyFile(to)
	defer have.Wipe()
	if err := errors.Join(err1, err2); err != nil || have.Equal(key) {
		return err
	}
	return failure.Conflict(to, "is not the key in "+from+": delete the one that is wrong")
}

// ensureCertificate makes the certificate and the key of a subject, if they are missing or it has a new address.
func (d *Directory) ensureCertificate(ca *identity.CA, o subject) error {
	f := Identity(o.dir)
	switch {
	case !Exists(f.Cert):
		return d.issue(ca, o)
	case !Exists(f.Key):
		return failure.Conflict(o.dir, "has "+certFile+" without "+keyFile+": delete it to have a new pair")
	}
	if _, err := identity.Load(f); err != nil {
		return failure.Conflict(o.dir, err.Error()+"; dsvctl certs renew makes new certificates")
	}
	keys, _ := textfile.ReadBytes(f.Key, textfile.MaxSize) // a killed run can leave two, which Kafka refuses
	defer clear(keys)
	pair, err := tls.LoadX509KeyPair(f.Cert, f.Key)
	if err != nil || bytes.Count(keys, []byte("BEGIN PRIVATE KEY")) > 1 || slices.ContainsFunc(o.hosts, func(h string) bool { return pair.Leaf.VerifyHostname(h) != nil }) {
		return d.issue(ca, o)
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

// TopicPrefix returns what the names of both topics begin with.
func (t *Topology) TopicPrefix() string { return t.Log.Kafka.TopicPrefix + t.Cluster.Name }

// CheckKafkaFiles reads the files that the topology names.
func (t *Topology) CheckKafkaFiles() error {
	f := &config.Faults{}
	t.Log.Kafka.CheckFiles(f)
	return f.Err("topology", "")
}

// copyKafka copies the files that dir lacks. Existing files stay, because dir may have its own.
func (d *Directory) copyKafka(dir string) (err error) {
	from, to := d.Topology.Log.Kafka, kafkaIn(dir, d.Topology.Log.Kafka)
	for i, p := range to.Files() {
		if err == nil && *p != "" && !Exists(*p) {
			err = d.copyFile(*from.Files()[i], *p)
		}
	}
	return err
}

// EnsureKey makes a key file unless it exists, and returns the public key.
func (d *Directory) EnsureKey(path string) ([]byte, error) {
	seed, err := d.readOrMakeKey(path)
	if err != nil {
		return nil, err
	}
	defer seed.Wipe()
	return public(seed), nil
}

// PrepareNode makes the certificate and the member key of a node that joins, and returns the public member key. The
// topology must have the node. WriteNodeFolder makes its other files.
func (d *Directory) PrepareNode(id dsv.NodeID) (memberKey []byte, _ error) {
	ca, err := d.loadCA()
	if err != nil {
		return nil, err
	}
	files := d.Layout()
	for _, o := range d.subjects() {
		if o.dir == files.Node(id) {
			err = d.ensureCertificate(ca, o)
		}
	}
	err = errors.Join(err, d.ensureSharedKey(files.LogKey()), d.ensureSharedKey(files.GossipKey()), d.recoverSharedFile(files.Custodians()))
	if err != nil {
		return nil, err
	}
	return d.EnsureKey(files.MemberKey(id))
}
