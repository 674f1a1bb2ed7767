package config

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/store/driver"
)

// The values of store.driver.
const (
	Badger   = "badger"
	Memory   = "memory"
	SQLite   = "sqlite"
	Etcd     = "etcd"
	Postgres = "postgres"
	MySQL    = "mysql"
)

// The values of store.verify.
const (
	verifyFull = "full"
	verifyCA   = "ca"
)

// StoreDrivers lists the values of store.driver.
var StoreDrivers = []string{Badger, Memory, SQLite, Etcd, Postgres, MySQL}

// StoreConfig says where a node keeps its rows. The zero value is Badger in the data directory.
type StoreConfig struct {
	// badger (the default), memory, sqlite, or a server: etcd, postgres, mysql. The other keys are for servers.
	Driver string `yaml:"driver,omitempty"`
	// host:port of the SQL server, or of each member of etcd.
	Addresses []string `yaml:"addresses,omitempty"`
	// Database on the SQL server.
	Database string `yaml:"database,omitempty"`
	// This node's own prefix, schema or table. Default: dsv_CLUSTER_NODE.
	Namespace string `yaml:"namespace,omitempty"`
	// User. Optional for etcd.
	User string `yaml:"user,omitempty"`
	// File with the user's password, mode 0600.
	PasswordFile string `yaml:"password_file,omitempty"`
	// Certificate of the server's CA, PEM.
	CA string `yaml:"ca,omitempty"`
	// full (the default) checks the CA and the host name. ca checks the CA alone, which must sign for no other server.
	Verify string `yaml:"verify,omitempty"`
	// Client certificate, PEM. Default: none.
	Cert string `yaml:"cert,omitempty"`
	// Private key of `cert`, PEM, mode 0600.
	Key string `yaml:"key,omitempty"`
	// Connect without TLS.
	Plaintext bool `yaml:"plaintext,omitempty"`
}

// Name returns the driver, also if it is the default.
func (s StoreConfig) Name() string { return cmp.Or(s.Driver, Badger) }

// OnServer reports whether the rows are on a database server.
func (s StoreConfig) OnServer() bool {
	return s.Driver == Etcd || s.Driver == Postgres || s.Driver == MySQL
}

// storeNamespace returns store.namespace or its default.
func (c *Config) storeNamespace() string {
	byName := fmt.Sprintf("dsv_%s_%s", c.Cluster.Name, c.Node.ID)
	return cmp.Or(c.Store.Namespace, strings.ReplaceAll(byName, "-", "_"))
}

var namespaceForm = lazy.Regexp(`^[a-z][a-z0-9_]{0,62}$`)

func (c *Config) checkStore(f *Faults) {
	s := c.Store
	oneOf(f, "store.driver", s.Name(), StoreDrivers...)
	switch {
	case f.Has("store.driver"):
	case s.OnServer():
		s.checkServer(f)
		s.checkLogin(f)
		if namespace := c.storeNamespace(); !namespaceForm().MatchString(namespace) {
			f.Add("store.namespace", "%q must be 1 to 63 of [a-z0-9_], and begin with a letter", namespace)
		}
	case s.describesServer():
		f.Add("store.driver", "%s has no server: name etcd, postgres or mysql, or remove the other keys of store", s.Name())
	}
}

func (s StoreConfig) describesServer() bool {
	text := cmp.Or(s.Database, s.Namespace, s.User, s.PasswordFile, s.CA, s.Verify, s.Cert, s.Key)
	return text != "" || len(s.Addresses) > 0 || s.Plaintext
}

func (s StoreConfig) checkServer(f *Faults) {
	if len(s.Addresses) == 0 {
		f.Add("store.addresses", "is missing: list host:port of the server")
	}
	seen := map[string]string{}
	for i, address := range s.Addresses {
		checkDial(f, fmt.Sprintf("store.addresses[%d]", i), address, seen)
	}
	if s.Driver == Etcd {
		if s.Database != "" {
			f.Add("store.database", "etcd has no databases: remove it, or use store.namespace")
		}
		return
	}
	required(f, "store.database", s.Database)
	required(f, "store.user", s.User)
	if len(s.Addresses) > 1 {
		f.Add("store.addresses", "%s takes one address, which always leads to the primary", s.Driver)
	}
}

func (s StoreConfig) checkLogin(f *Faults) {
	if s.PasswordFile != "" {
		required(f, "store.user", s.User)
	}
	if s.Driver == Etcd && s.User != "" {
		required(f, "store.password_file", s.PasswordFile)
	}
	oneOf(f, "store.verify", cmp.Or(s.Verify, verifyFull), verifyFull, verifyCA)
	switch {
	case s.Plaintext && s.Verify != "":
		f.Add("store.verify", "has no effect with store.plaintext: remove one of them")
	case s.Plaintext && cmp.Or(s.CA, s.Cert, s.Key) != "":
		f.Add("store.plaintext", "must be false: store has certificates")
	case !s.Plaintext && s.CA == "":
		f.Add("store.ca", "is missing: name the CA of the server's certificate, or set store.plaintext")
	case s.Cert != "" || s.Key != "":
		required(f, "store.cert", s.Cert)
		required(f, "store.key", s.Key)
	}
}

func (s StoreConfig) files() identity.Files {
	return identity.Files{CA: s.CA, Cert: s.Cert, Key: s.Key}
}

func (s StoreConfig) checkOnDisk(f *Faults) {
	if s.PasswordFile != "" {
		checkSecret(f, "store.password_file", s.PasswordFile, identity.ReadPasswordFile)
	}
	if s.CA != "" {
		checkIdentity(f, "store", s.files(), identity.LoadExternal)
	}
}

// StoreClient returns how a driver reaches this node's rows; the caller adds the directory. With TLS it also returns
// the identity toward the server, which the caller must watch for renewals.
func (c *Config) StoreClient() (driver.Config, *identity.Identity, error) {
	s := c.Store
	client := driver.Config{Addresses: s.Addresses, Database: s.Database, Namespace: c.storeNamespace(), User: s.User}
	if s.PasswordFile != "" {
		client.Password = func() (dsv.Secret, error) { return identity.ReadPasswordFile(s.PasswordFile) }
	}
	if s.CA == "" {
		return client, nil, nil
	}
	id, err := identity.LoadExternal(s.files())
	if err != nil {
		return client, nil, err
	}
	client.TLS = func(host string) *tls.Config {
		return id.ServiceTLS(host, func(leaf *x509.Certificate) error { return s.checkName(leaf, host) })
	}
	return client, id, nil
}

// checkName checks the names in the server's certificate as store.verify says.
func (s StoreConfig) checkName(leaf *x509.Certificate, host string) error {
	if s.Verify == verifyCA {
		return nil
	}
	if err := leaf.VerifyHostname(host); err != nil {
		return fmt.Errorf("%w. If store.ca signs for this server alone, as MySQL's own does, set store.verify to ca", err)
	}
	return nil
}
