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
	"github.com/dsvault/dsv/internal/identity"
)

// How long certificates are valid.
const (
	authorityLife = 10 * 365 * 24 * time.Hour

	// DefaultCertificateLife is for those of processes and of the operator.
	DefaultCertificateLife = 365 * 24 * time.Hour
)

// Certificate is one certificate in the directory of a cluster.
type Certificate struct {
	Who   string   `json:"who"` // "node n1", "the authority"
	Path  string   `json:"path"`
	Ends  dsv.Time `json:"ends"`
	State string   `json:"state"` // good, soon (it ends), ended, missing (its folder is not here)
}

// Certificates lists the authorities of a cluster, the one in force first, and then the
// certificates of all processes and of the operator.
func (r *Runner) Certificates() ([]Certificate, error) {
	var list []Certificate
	add := func(path string) error {
		ends, err := identity.ReadEnds(path)
		if err != nil {
			return conflict(r.Dir, err.Error())
		}
		for _, e := range ends {
			list = append(list, Certificate{Who: e.Who, Path: path, Ends: dsv.Time{Time: e.At}, State: e.State()})
		}
		return nil
	}
	err := add(r.lay.CACert())
	for _, o := range r.owners() {
		if path := Identity(o.dir).Cert; exists(path) {
			err = errors.Join(err, add(path))
		} else {
			list = append(list, Certificate{Who: string(o.role) + " " + o.name, Path: path, State: "missing"})
		}
	}
	return list, err
}

// Renew gives every process and the operator a new key and certificate, signed by the
// newest authority and valid for life. Processes that run notice.
func (r *Runner) Renew(life time.Duration) error {
	r.CertificateLife = life
	ca, err := r.authority()
	if err != nil {
		return err
	}
	for _, o := range r.owners() {
		if err := r.issue(ca, o); err != nil {
			return err
		}
	}
	return r.keystore()
}

// AddAuthority makes a second authority. Everybody trusts both from then on, and the next
// Renew signs with the new one.
func (r *Runner) AddAuthority() error {
	const done = "has two authorities already: end that change with dsvctl certs renew and certs authority remove. " +
		"If a key was seen since it began, change the authority again: see docs/operate/certificates.md"
	return r.changeAuthority(done, func(ca *identity.CA) (*identity.CA, error) {
		if !ca.Alone() {
			return ca, nil
		}
		return ca.Successor(authorityLife)
	})
}

// DropAuthority takes the older authority out, so that nobody trusts it any more. It refuses
// while a certificate in the directory is signed by that one.
func (r *Runner) DropAuthority() error {
	const done = "has one authority: to change it, run dsvctl certs authority add first"
	return r.changeAuthority(done, func(ca *identity.CA) (*identity.CA, error) {
		next := ca.WithoutOthers()
		for _, o := range r.owners() {
			f := Identity(o.dir)
			cert, _ := textfile.Read(f.Cert)
			key, _ := textfile.Read(f.Key)
			_, err := identity.FromPEM(next.PEM(), cert, key)
			clear(key)
			if err != nil {
				return nil, conflict(f.Cert, "is missing, or not good without the older authority: run dsvctl certs renew first")
			}
		}
		return next, nil
	})
}

// changeAuthority replaces the authorities and gives everybody the new ca.crt. Run again, it
// completes what was cut short. If there is nothing to do, it refuses with done.
func (r *Runner) changeAuthority(done string, change func(*identity.CA) (*identity.CA, error)) error {
	old, err := r.authority()
	if err != nil {
		return err
	}
	ca, err := change(old)
	if err != nil {
		return err
	}
	if err := ca.Save(r.lay.CA()); err != nil {
		return err
	}
	if !bytes.Equal(ca.PEM(), old.PEM()) {
		r.note(r.lay.CACert())
	}
	for _, o := range r.owners() {
		if err := r.write(Identity(o.dir).CA, ca.PEM(), 0o644); err != nil {
			return err
		}
	}
	if _, err := r.writePeopleCluster(); err != nil {
		return err
	}
	if r.made == 0 {
		return conflict(r.lay.CACert(), done)
	}
	return nil
}

// owner is a process, or the operator, that has a certificate.
type owner struct {
	dir   string
	role  identity.Role
	name  string
	hosts []string
}

func (r *Runner) owners() []owner {
	list := lists.Map(r.t.Nodes, func(n Node) owner {
		return owner{r.lay.Node(n.ID), identity.RoleNode, string(n.ID), slices.Concat([]string{n.Host}, n.Names, r.t.Names)}
	})
	for _, k := range r.t.Keepers.Keepers {
		list = append(list, owner{r.lay.Keeper(k.Keeper), identity.RoleKeeper, string(k.Keeper), nil}) // no host name: with it, a keeper could pass for a node of its machine
	}
	return append(list, owner{r.lay.Broker(), identity.RoleBroker, "broker", sortedSet(lists.Map(r.t.Log.Brokers, hostOf))},
		owner{r.lay.Operator(), identity.RoleOperator, "operator", nil})
}

// authority loads the certificate authority.
func (r *Runner) authority() (*identity.CA, error) {
	dir := r.lay.CA()
	ca, err := identity.LoadCA(dir)
	if err != nil {
		return nil, conflict(dir, err.Error())
	}
	if ca.Cluster() != r.t.Cluster.Name {
		return nil, conflict(dir, "is the certificate authority of "+ca.Cluster()+", not of "+r.t.Cluster.Name)
	}
	return ca, nil
}

// issue gives an owner a new key and certificate.
func (r *Runner) issue(ca *identity.CA, o owner) error {
	life := cmp.Or(r.CertificateLife, DefaultCertificateLife)
	if life < time.Second {
		return dsv.Invalid("certificate life", "must be at least 1s")
	}
	if err := os.MkdirAll(o.dir, 0o700); err != nil {
		return local(o.dir, err)
	}
	cert, key, err := ca.Issue(o.role, o.name, o.hosts, life)
	if err != nil {
		return err
	}
	defer clear(key)
	f := Identity(o.dir)
	if err := identity.WriteFiles(f, ca.PEM(), cert, key); err != nil {
		return err
	}
	r.note(f.Cert)
	return nil
}

// keystore writes the brokers' key and certificate in the form that Apache Kafka reads.
func (r *Runner) keystore() error {
	f := Identity(r.lay.Broker())
	key, err1 := textfile.Read(f.Key)
	cert, err2 := textfile.Read(f.Cert)
	if err := errors.Join(err1, err2); err != nil {
		return local(r.lay.Broker(), err)
	}
	defer clear(key)
	store := slices.Concat(key, cert)
	defer clear(store)
	return r.write(filepath.Join(r.lay.Broker(), keystoreFile), store, 0o600)
}
