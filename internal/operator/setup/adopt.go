package setup

import (
	"bytes"
	"encoding/base64"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/failure"
)

// This file has the changes by which a directory takes over what the cluster has. Package reconcile decides on them.

func (l Layout) earlierAuthorities() string { return filepath.Join(l.CA(), "earlier.crt") }

// EarlierAuthorities returns the certificates of the CAs that the directory has had, in PEM form.
func (d *Directory) EarlierAuthorities() []byte {
	text, _ := textfile.Read(d.Layout().earlierAuthorities()) // Without the file, machines only accept less.
	return text
}

// RememberAuthorities adds to what EarlierAuthorities returns.
func (d *Directory) RememberAuthorities(text []byte) error {
	earlier := d.EarlierAuthorities()
	if bytes.Contains(earlier, text) {
		return nil
	}
	return identity.WriteAtomic(d.Layout().earlierAuthorities(), append(earlier, text...), 0o644)
}

// SetAuthorities replaces ca.crt everywhere. The text must begin with the CA whose key the directory has. The file in
// the folder ca comes last, so that an interrupted run is noticed.
func (d *Directory) SetAuthorities(text []byte) error {
	old, err := textfile.Read(d.Layout().CACert())
	if err != nil {
		return failure.File(d.Layout().CACert(), err)
	}
	if err := d.RememberAuthorities(old); err != nil {
		return err
	}
	if err := d.spreadAuthorities(text); err != nil {
		return err
	}
	if err := d.write(d.Layout().CACert(), text, 0o644); err != nil {
		return err
	}
	_, err = d.WriteCustodianCluster()
	return err
}

// HasAuthorityKey reports whether the directory can sign certificates.
func (d *Directory) HasAuthorityKey() bool {
	_, err := d.loadCA()
	return err == nil
}

// NewAuthority makes a CA in place of any that the directory has, and returns its certificate. SetAuthorities must follow.
func (d *Directory) NewAuthority() ([]byte, error) {
	ca, err := identity.NewCA(d.Topology.Cluster.Name, caLife)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(d.Layout().CA(), 0o700); err != nil {
		return nil, failure.File(d.Layout().CA(), err)
	}
	return ca.PEM(), ca.Save(d.Layout().CA())
}

// AdoptCertificate gives the folder of a process a certificate and its key, which the caller has verified.
func (d *Directory) AdoptCertificate(folder string, cert, key []byte) error {
	authorities, err := textfile.Read(d.Layout().CACert())
	if err != nil {
		return failure.File(d.Layout().CACert(), err)
	}
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return failure.File(folder, err)
	}
	if err := identity.WriteFiles(Identity(folder), identity.WithBrokerCAs(authorities), cert, key); err != nil || folder != d.Layout().Broker() {
		return err
	}
	return d.writeKeystore()
}

// Reissue gives the folders for which wanted is true a new key and certificate.
func (d *Directory) Reissue(wanted func(folder string) bool) error {
	ca, err := d.loadCA()
	if err != nil {
		return err
	}
	for _, o := range d.subjects() {
		if !wanted(o.dir) {
			continue
		}
		if err := d.issue(ca, o); err != nil {
			return err
		}
	}
	if !Exists(Identity(d.Layout().Broker()).Cert) {
		return nil
	}
	return d.writeKeystore()
}

// OpenForRecovery makes or opens the directory of a cluster in service, and writes a topology and the CONFIGs into it.
// The caller closes the directory.
func OpenForRecovery(dir string, t Topology, configs []*metapb.Config, newest meta.Config) (*Directory, error) {
	t.Config = base64.StdEncoding.EncodeToString(meta.WriteChain(configs[:1])[0])
	t.Fingerprint, t.Protected = ChainFingerprint(configs), FormatProtected(newest.Protected)
	if err := t.Check(); err != nil {
		return nil, err
	}
	d := &Directory{Dir: dir, Topology: t, Out: io.Discard}
	if _, err := readStored(d.Layout()); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(d.Layout().Bundles(), 0o700); err != nil {
		return nil, failure.File(dir, err)
	}
	if err := d.lockDir(); err != nil {
		return nil, err
	}
	if err := d.beginRecovery(configs); err != nil {
		_ = d.Close()
		return nil, err
	}
	return d, nil
}

func (d *Directory) beginRecovery(configs []*metapb.Config) error {
	if err := d.WriteTopology(); err != nil {
		return err
	}
	if err := d.write(d.Layout().progress(), []byte(complete+"\n"), 0o600); err != nil {
		return err
	}
	return d.RememberConfigs(configs)
}

// SharedFiles returns the paths of the files that all nodes have alike, by their names in a node's folder.
func (l Layout) SharedFiles() map[string]string {
	return map[string]string{logKeyFile: l.LogKey(), gossipKeyFile: l.GossipKey(), bundle.CustodiansFile: l.Custodians()}
}

// AdoptFile writes a private file.
func (d *Directory) AdoptFile(path string, text []byte) error { return d.write(path, text, 0o600) }

// AdoptKafkaLogin copies the files of a node's login to Kafka to where the topology names them, and for the operator.
func (d *Directory) AdoptKafkaLogin(node bundle.Folder) error {
	for i, path := range d.Topology.Log.Kafka.Files() {
		if *path == "" || Exists(*path) {
			continue
		}
		if node[kafkaFiles[i]] == nil {
			return failure.Conflict(*path, "is not in the folder of a node: put that file there, and run this again")
		}
		if err := d.write(*path, node[kafkaFiles[i]], 0o600); err != nil {
			return err
		}
	}
	return d.copyKafka(d.Layout().Operator())
}

// KeepKafkaFilesIn has the topology name its files for Kafka in a directory's folder of keys. New nodes get copies of
// them, so they must not be the operator's, which may have more rights.
func (t *Topology) KeepKafkaFilesIn(l Layout) {
	t.Log.Kafka = kafkaIn(filepath.Dir(l.LogKey()), t.Log.Kafka)
}

// SameKafkaLogin reports whether the folders of two nodes have the same files for Kafka.
func SameKafkaLogin(a, b bundle.Folder) bool {
	return !slices.ContainsFunc(kafkaFiles[:], func(name string) bool { return !bytes.Equal(a[name], b[name]) })
}
