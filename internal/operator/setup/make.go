package setup

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"os"
	"reflect"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/failure"
)

// maker makes the files of a cluster that its directory lacks.
type maker struct {
	dir *Directory
	o   Options
}

// restoring reports whether the cluster comes from backups. Then it has its first CONFIG already.
func (m *maker) restoring() bool { return m.dir.backupConfig != nil }

// MakeForRestore makes the missing files of a cluster that is restored from backups, and nothing in Kafka. The topology
// must have the old cluster's id and first CONFIG, and backup is the CONFIG of one backup. The caller closes the result.
func MakeForRestore(o Options, backup meta.Config, out io.Writer) (*Directory, error) {
	return makeDirectory(o, &backup, out)
}

// makeDirectory makes all files that are missing, and returns the directory locked. backup is nil for a new cluster.
func makeDirectory(o Options, backup *meta.Config, out io.Writer) (*Directory, error) {
	d := &Directory{Dir: o.Dir, Out: out, Dial: o.Dial, Logger: o.Logger, certificateLife: o.CertificateLife, backupConfig: backup}
	m := &maker{dir: d, o: o}
	if err := m.begin(); err != nil {
		return nil, err
	}
	if err := m.ensureFiles(); err != nil {
		_ = d.Close()
		return nil, err
	}
	return d, nil
}

// begin makes and locks the directory, and reads or writes its topology.
func (m *maker) begin() error {
	old, err := readStored(m.dir.Layout())
	if err != nil {
		return err
	}
	if old == nil && len(m.o.Topology.Nodes) == 0 {
		return dsv.Invalid("dir", "names "+m.dir.Dir+", which has no "+TopologyFile+": check it, or give the nodes of a new cluster")
	}
	if len(m.o.Topology.Nodes) > 0 {
		if err := m.o.Topology.Check(); err != nil {
			return err
		}
	}
	if old == nil {
		if err := m.o.Topology.checkBackupSet(); err != nil {
			return err
		}
	}
	if old == nil && !m.restoring() {
		if err := cmp.Or(m.o.Topology.checkSeparation(), m.o.Topology.checkNewAudience()); err != nil {
			return err
		}
		m.dir.printChoices(&m.o.Topology)
		if err := m.o.Topology.checkProposal(); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(m.dir.Dir, 0o700); err != nil {
		return failure.File(m.dir.Dir, err)
	}
	if err = m.dir.lockDir(); err != nil {
		return err
	}
	switch old, err = readStored(m.dir.Layout()); { // another command may have changed it just now
	case err != nil:
	case old != nil:
		err = m.resume(*old)
	default:
		if m.dir.Topology, err = m.o.Topology, m.o.Topology.CheckKafkaFiles(); err == nil {
			err = m.dir.WriteTopology()
		}
	}
	if err != nil {
		_ = m.dir.unlock()
	}
	return err
}

// resume uses the stored topology. It refuses one that differs in more than the managed settings.
func (m *maker) resume(old Topology) error {
	m.dir.Topology = old
	asked := m.o.Topology
	if len(asked.Nodes) == 0 {
		return nil
	}
	if !m.restoring() {
		asked.Fingerprint = old.Fingerprint
	}
	if coversAll(old.Protected, asked.Protected) { // dsvctl protect may have added some since.
		asked.Protected = old.Protected
	}
	if asked.Cluster.ID == "" {
		asked.Cluster.ID, asked.Config = old.Cluster.ID, old.Config
	}
	if asked.Audience == "" || asked.Audience == old.clusterAudience() {
		asked.Audience = old.Audience
	}
	asked.KeepPartitions(old.Log.Partitions)
	asked.Log.Kafka.ManagedSettings = old.Log.Kafka.ManagedSettings
	if !bytes.Equal(crypt.Must(yaml.Marshal(asked)), crypt.Must(yaml.Marshal(old))) {
		return failure.Conflict(m.dir.Layout().Topology(), "differs from the requested topology, which cannot change after a cluster is made: "+
			"leave the topology out to continue with the one in the file, or use another directory")
	}
	return m.adoptManaged(m.o.Topology.Log.Kafka.ManagedSettings)
}

// adoptManaged adds settings to log.kafka.managed_settings of the stored topology. An operator often learns only from
// a first run of init which ones the service fixes.
func (m *maker) adoptManaged(settings []string) error {
	kafka := &m.dir.Topology.Log.Kafka
	added := MissingSettings(kafka.ManagedSettings, settings)
	if len(added) == 0 {
		return nil
	}
	kafka.ManagedSettings = append(kafka.ManagedSettings, added...)
	return m.dir.WriteTopology()
}

// ensureFiles makes all files that are missing.
func (m *maker) ensureFiles() error {
	ca, err := m.ensureCA()
	if err != nil {
		return err
	}
	if err := m.dir.ensureSharedKey(m.dir.Layout().LogKey()); err != nil {
		return err
	}
	if err := m.dir.ensureSharedKey(m.dir.Layout().GossipKey()); err != nil {
		return err
	}
	if err := m.ensureFirstConfig(); err != nil {
		return err
	}
	if err := m.ensureCustodians(); err != nil {
		return err
	}
	for _, o := range m.dir.subjects() {
		if err := m.dir.ensureCertificate(ca, o); err != nil {
			return err
		}
	}
	for _, n := range m.dir.Topology.Nodes {
		if err := m.dir.WriteNodeFolder(n); err != nil {
			return err
		}
	}
	return errors.Join(m.dir.writeKeystore(), m.dir.copyKafka(m.dir.Layout().Operator()))
}

// ensureCA loads the CA or makes it. Its folder is complete as soon as it is
// there.
func (m *maker) ensureCA() (*identity.CA, error) {
	dir := m.dir.Layout().CA()
	if Exists(dir) {
		return m.dir.loadCA()
	}
	for _, o := range m.dir.subjects() {
		if cert := Identity(o.dir).Cert; Exists(cert) {
			return nil, failure.Conflict(dir, "is missing, and it signed "+cert+": bring it back from where you keep it. "+
				"The running cluster would refuse certificates from a new CA")
		}
	}
	ca, err := identity.NewCA(m.dir.Topology.Cluster.Name, caLife)
	if err != nil {
		return nil, err
	}
	half := dir + ".part"
	if err := errors.Join(os.RemoveAll(half), os.Mkdir(half, 0o700)); err != nil {
		return nil, failure.File(half, err)
	}
	if err := ca.Save(half); err != nil {
		return nil, err
	}
	if err := os.Rename(half, dir); err != nil {
		return nil, failure.File(dir, err)
	}
	m.dir.noteMade(dir)
	return ca, nil
}

// ensureFirstConfig makes the first CONFIG and the keys that it names, unless they exist. A cluster from backups
// has that CONFIG, and gets only new keys for its nodes.
func (m *maker) ensureFirstConfig() (err error) {
	restoring := m.restoring()
	if m.dir.Topology.Cluster.ID != "" && !restoring {
		return m.rememberFirst() // the run before may not have come so far
	} else if Exists(m.dir.Layout().KnownConfigs()) {
		return failure.Conflict(m.dir.Layout().Topology(), "lacks the id of the cluster that was made in this directory: bring the file back from a copy")
	}
	k := Keys{Members: map[dsv.NodeID]dsv.Secret{}}
	defer func() { k.Wipe() }()
	for _, n := range m.dir.Topology.Nodes {
		if k.Members[n.ID], err = m.dir.readOrMakeKey(m.dir.Layout().MemberKey(n.ID)); err != nil {
			return err
		}
	}
	if restoring {
		return nil
	}
	for i := range k.Operators {
		if k.Operators[i], err = m.dir.readOrMakeKey(m.dir.Layout().OperatorKey(i + 1)); err != nil {
			return err
		}
	}
	if err := m.dir.Topology.SignFirstConfig(k); err != nil {
		return err
	} else if err := m.dir.WriteTopology(); err != nil {
		return err
	}
	return m.rememberFirst()
}

// rememberFirst saves the first CONFIG in a new directory, so that it knows the member keys after the nodes'
// folders were carried away. It is new until it has the custodians' keys.
func (m *maker) rememberFirst() error {
	if first, _, err := m.dir.Topology.firstConfig(); err == nil && Exists(m.dir.Layout().OperatorKey(1)) && !slices.ContainsFunc([]string{m.dir.Layout().KnownConfigs(), m.dir.Layout().Custodians(), m.dir.Layout().progress()}, Exists) {
		return m.dir.RememberConfigs([]*metapb.Config{first})
	}
	return nil
}

// ensureCustodians makes the keys of the custodians, or checks that the existing keys match what was asked for.
func (m *maker) ensureCustodians() error {
	if err := m.dir.recoverSharedFile(m.dir.Layout().Custodians()); err != nil {
		return err
	}
	old, err := readCustodians(m.dir.Layout())
	if err != nil {
		return err
	}
	if _, err := m.dir.WriteCustodianCluster(); err != nil || m.o.Custodians == "" && old.Threshold > 0 {
		return err
	}
	asked := cmp.Or(m.o.Custodians, DefaultCustodians)
	g, fresh, err := m.dir.chooseCustodians(asked, old)
	if err != nil {
		return err
	}
	if old.Threshold == 0 {
		return m.dir.writeCustodians(g, fresh)
	}
	if !reflect.DeepEqual(g, old) {
		return failure.Conflict(m.dir.Layout().Custodians(), "has other key custodians than --people "+asked+": change them with dsvctl people set")
	}
	return nil
}
