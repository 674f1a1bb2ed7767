package setup

import (
	"bytes"
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/failure"
)

// How long certificates are valid.
const (
	caLife = 10 * 365 * 24 * time.Hour

	// DefaultCertificateLife is for those of processes and of the operator.
	DefaultCertificateLife = 365 * 24 * time.Hour
)

// Certificate is one certificate in the directory of a cluster.
type Certificate struct {
	Who     string   `json:"who"` // "node n1", "the authority"
	Path    string   `json:"path"`
	Expires dsv.Time `json:"ends"`
	State   string   `json:"state"` // "good", "soon" (it expires soon), "ended" (it has expired) or "missing" (its folder is not here)
}

// Certificates lists the CAs of a cluster, the active one first, and then the
// certificates of all processes and of the operator.
func (d *Directory) Certificates() ([]Certificate, error) {
	var list []Certificate
	add := func(path string) error {
		ends, err := identity.ReadExpiries(path)
		if err != nil {
			return failure.Conflict(d.Dir, err.Error())
		}
		for _, e := range ends {
			list = append(list, Certificate{Who: e.Subject, Path: path, Expires: dsv.Time{Time: e.At}, State: e.State()})
		}
		return nil
	}
	err := add(d.Layout().CACert())
	for _, o := range d.subjects() {
		if path := Identity(o.dir).Cert; Exists(path) {
			err = errors.Join(err, add(path))
		} else {
			list = append(list, Certificate{Who: string(o.role) + " " + o.name, Path: path, State: "missing"})
		}
	}
	return list, err
}

// Renew gives every process and the operator a new key and certificate, signed by the
// newest CA and valid for life. Processes that run notice.
func (d *Directory) Renew(life time.Duration) error {
	d.certificateLife = life
	ca, err := d.loadCA()
	if err != nil {
		return err
	}
	for _, o := range d.subjects() {
		if err := d.issue(ca, o); err != nil {
			return err
		}
	}
	return d.writeKeystore()
}

// AddCA makes a second CA. Everybody trusts both from then on, and the next
// Renew signs with the new one.
func (d *Directory) AddCA() error {
	const done = "already has two CAs: finish that change with dsvctl certs renew and certs authority remove. " +
		"If a key has leaked since it began, change the CA again afterwards: see docs/operate/certificates.md"
	return d.changeCA(done, func(ca *identity.CA) (*identity.CA, error) {
		if !ca.IsOnlyTrusted() {
			return ca, nil
		}
		return ca.Successor(caLife)
	})
}

// DropCA takes the older CA out, so that nobody trusts it any more. It refuses
// while a certificate in the directory is signed by that one.
func (d *Directory) DropCA() error {
	const done = "has only one CA: to change it, run dsvctl certs authority add first"
	return d.changeCA(done, func(ca *identity.CA) (*identity.CA, error) {
		next := ca.WithoutOthers()
		for _, o := range d.subjects() {
			if !isSignedBy(next, o.dir) {
				return nil, failure.Conflict(Identity(o.dir).Cert, "is missing, or still depends on the older CA: run dsvctl certs renew first")
			}
		}
		return next, nil
	})
}

// isSignedBy reports whether a folder has a usable certificate from ca, or from another CA that this trusts.
func isSignedBy(ca *identity.CA, folder string) bool {
	cert, _ := textfile.Read(Identity(folder).Cert) // A file that cannot be read is not usable.
	key, _ := textfile.Read(Identity(folder).Key)
	defer clear(key)
	_, err := identity.FromPEM(ca.PEM(), cert, key)
	return err == nil
}

// changeCA replaces the CAs and gives everybody the new ca.crt. Run again, it
// completes what was cut short. If there is nothing to do, it refuses with done.
func (d *Directory) changeCA(done string, change func(*identity.CA) (*identity.CA, error)) error {
	old, err := d.loadCA()
	if err != nil {
		return err
	}
	ca, err := change(old)
	if err != nil {
		return err
	}
	if err := d.RememberAuthorities(old.PEM()); err != nil {
		return err
	}
	if err := ca.Save(d.Layout().CA()); err != nil {
		return err
	}
	if !bytes.Equal(ca.PEM(), old.PEM()) {
		d.noteMade(d.Layout().CACert())
	}
	if err := d.spreadAuthorities(ca.PEM()); err != nil {
		return err
	}
	if d.made == 0 {
		return failure.Conflict(d.Layout().CACert(), done)
	}
	return nil
}

// spreadAuthorities gives every folder, and the custodians' file, the text of ca.crt.
func (d *Directory) spreadAuthorities(text []byte) error {
	for _, o := range d.subjects() {
		if err := d.write(Identity(o.dir).CA, identity.WithBrokerCAs(text), 0o644); err != nil {
			return err
		}
	}
	_, err := d.WriteCustodianCluster()
	return err
}

// subject is a process, or the operator, that has a certificate.
type subject struct {
	dir   string
	role  identity.Role
	name  string
	hosts []string
}

func (d *Directory) subjects() []subject {
	list := lists.Map(d.Topology.Nodes, func(n Node) subject {
		return subject{d.Layout().Node(n.ID), identity.RoleNode, string(n.ID), slices.Concat([]string{n.Host}, n.Names, d.Topology.Names)}
	})
	for _, k := range d.Topology.Keepers.Keepers {
		list = append(list, subject{d.Layout().Keeper(k.Keeper), identity.RoleKeeper, string(k.Keeper), nil}) // no host name: with it, a keeper could pass for a node of its machine
	}
	brokerHosts := slices.Compact(slices.Sorted(slices.Values(lists.Map(d.Topology.Log.Brokers, hostOf))))
	return append(list, subject{d.Layout().Broker(), identity.RoleBroker, "broker", brokerHosts},
		subject{d.Layout().Operator(), identity.RoleOperator, "operator", nil})
}

// loadCA loads the CA.
func (d *Directory) loadCA() (*identity.CA, error) {
	dir := d.Layout().CA()
	ca, err := identity.LoadCA(dir)
	if err != nil {
		return nil, failure.Conflict(dir, err.Error())
	}
	if ca.Cluster() != d.Topology.Cluster.Name {
		return nil, failure.Conflict(dir, "is the certificate authority of "+ca.Cluster()+", not of "+d.Topology.Cluster.Name)
	}
	return ca, nil
}

// issue gives a subject a new key and certificate.
func (d *Directory) issue(ca *identity.CA, o subject) error {
	life := cmp.Or(d.certificateLife, DefaultCertificateLife)
	if life < time.Second {
		return dsv.Invalid("certificate life", "must be at least 1s")
	}
	if err := os.MkdirAll(o.dir, 0o700); err != nil {
		return failure.File(o.dir, err)
	}
	cert, key, err := ca.Issue(o.role, o.name, o.hosts, life)
	if err != nil {
		return err
	}
	defer clear(key)
	f := Identity(o.dir)
	if err := identity.WriteFiles(f, identity.WithBrokerCAs(ca.PEM()), cert, key); err != nil {
		return err
	}
	d.noteMade(f.Cert)
	return nil
}

// writeKeystore writes the brokers' key and certificate in the form that Apache Kafka reads.
func (d *Directory) writeKeystore() error {
	f := Identity(d.Layout().Broker())
	key, err1 := textfile.Read(f.Key)
	cert, err2 := textfile.Read(f.Cert)
	if err := errors.Join(err1, err2); err != nil {
		return failure.File(d.Layout().Broker(), err)
	}
	defer clear(key)
	store := slices.Concat(key, cert)
	defer clear(store)
	return d.write(filepath.Join(d.Layout().Broker(), keystoreFile), store, 0o600)
}
