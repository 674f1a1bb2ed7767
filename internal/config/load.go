package config

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"


	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/disk"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/people"
)

// maxConfigFile bounds a configuration file in bytes.
const maxConfigFile = 1 << 20

// overrides are the environment variables that stand above a node's file, each
// with the key it replaces.
var overrides = []struct {
	Env, Key string
	field    func(*Config) *string
}{
	{"DSV_DATA_DIR", "node.data_dir", func(c *Config) *string { return &c.Node.DataDir }},
	{"DSV_API_LISTEN", "api.listen", func(c *Config) *string { return &c.API.Listen }},
	{"DSV_PEER_LISTEN", "peer.listen", func(c *Config) *string { return &c.Peer.Listen }},
	{"DSV_GOSSIP_LISTEN", "gossip.listen", func(c *Config) *string { return &c.Gossip.Listen }},
	{"DSV_LOG_LEVEL", "telemetry.log_level", func(c *Config) *string { return &c.Telemetry.LogLevel }},
	{"DSV_LOG_FORMAT", "telemetry.log_format", func(c *Config) *string { return &c.Telemetry.LogFormat }},
}

// Env looks a variable up; os.LookupEnv is one. A nil Env has none.
type Env func(string) (string, bool)

// Load reads a node's configuration file over DefaultConfig, puts the
// DSV_ variables of env above it and checks all of it, also that the files it
// names are there and belong to this node. Every fault is reported at once in
// one KindInvalid error (exit code 2), with path and line. Relative paths
// count from the folder of the file; those in the result are absolute.
func Load(path string, env Env) (Config, error) {
	text, err := readConfig(path)
	if err != nil {
		return Config{}, &dsv.Error{Kind: dsv.KindInvalid, Code: dsv.CodeInvalid, Op: "config", Path: path, Err: err,
			Detail: "cannot be read (`dsvctl init` writes one per node)"}
	}
	f := &Faults{}
	c := f.node(text, disk.Abs(filepath.Dir(path)), env)
	if !f.Unread {
		c.checkOnDisk(f)
	}
	return c, f.Err("config", path)
}

func (f *Faults) node(text []byte, dir string, env Env) Config {
	c := Default()
	f.DecodeYAML(text, &c)
	if f.Unread {
		return c
	}
	if env == nil {
		env = func(string) (string, bool) { return "", false }
	}
	for _, o := range overrides {
		if v, ok := env(o.Env); ok {
			*o.field(&c) = v
			f.lines[o.Key] = 0
			if v == "" {
				f.Add(o.Key, "is emptied by %s: give it a value or unset it", o.Env)
			}
		}
	}
	Resolve(dir, &c.Node.DataDir, &c.Keys.Log, &c.Keys.Gossip, &c.Keys.Member, &c.Keys.People)
	Resolve(dir, &c.Identity.CA, &c.Identity.Cert, &c.Identity.Key, &c.APIIdentity.CA, &c.APIIdentity.Cert, &c.APIIdentity.Key)
	Resolve(dir, c.Log.Kafka.Files()...)
	if socket, _ := env(identity.SocketVar); socket != "" {
		c.APIIdentity = cmp.Or(c.APIIdentity, c.Identity) // clients want host names, and people an authority that lasts
		if c.APIIdentity == (identity.Files{}) {
			f.Add("api_identity", "is missing: with %s, the HTTP API still needs certificate files, which clients check", identity.SocketVar)
		}
		c.Identity = WorkloadAPI
	}
	c.check(f)
	return c
}

func readConfig(path string) ([]byte, error) {
	if st, err := os.Stat(path); err == nil && (!st.Mode().IsRegular() || st.Size() > maxConfigFile) {
		return nil, errors.New("it is not a file of at most 1 MiB")
	}
	return os.ReadFile(path)
}

// Resolve makes each relative path count from dir.
func Resolve(dir string, paths ...*string) {
	for _, p := range paths {
		if *p != "" && !filepath.IsAbs(*p) {
			*p = filepath.Join(dir, *p)
		}
	}
}

// checkOnDisk looks at the files that c names. Paths that have a fault
// already are left out.
func (c *Config) checkOnDisk(f *Faults) {
	if id := checkIdentity(f, "identity", c.Identity, identity.Load); id != nil && c.Foreign(id.ID()) != "" {
		f.Add("identity.cert", "%s", c.Foreign(id.ID()))
	}
	if c.APIIdentity != c.Identity {
		checkIdentity(f, "api_identity", c.APIIdentity, identity.LoadPublic)
	}
	checkSecret(f, "keys.log", c.Keys.Log, identity.ReadKeyFile)
	checkSecret(f, "keys.gossip", c.Keys.Gossip, identity.ReadKeyFile)
	checkSecret(f, "keys.member", c.Keys.Member, identity.ReadKeyFile)
	if _, err := ReadPeople(c.Keys.People); err != nil && c.Keys.People != "" { // the file is optional
		f.Add("keys.people", "%s", err)
	}
	c.Log.Kafka.CheckFiles(f)
	if st, err := os.Stat(c.Node.DataDir); err == nil && !st.IsDir() {
		f.Add("node.data_dir", "%s is not a folder", c.Node.DataDir)
	}
}

// Foreign says whose the identity is and whose it must be; "" if it is this node's.
func (c *Config) Foreign(id identity.ID) string {
	if id.Cluster == c.Cluster.Name && id.Role == identity.RoleNode && id.NodeID() == c.Node.ID {
		return ""
	}
	return fmt.Sprintf("is the certificate of %s: use that of node %s of cluster %s", id, c.Node.ID, c.Cluster.Name)
}

// checkIdentity loads the three files; nil if they have a fault, or there are none.
func checkIdentity(f *Faults, path string, x identity.Files, load func(identity.Files) (*identity.Identity, error)) *identity.Identity {
	if x == WorkloadAPI || f.Has(path+".ca") || f.Has(path+".cert") || f.Has(path+".key") {
		return nil
	}
	id, err := load(x)
	f.addLines(path, err)
	return id
}

// checkRole loads the identity of a process that may have any name in its role.
func checkRole(f *Faults, path string, x identity.Files, role identity.Role) *identity.Identity {
	checkFiles(f, path, x)
	id := checkIdentity(f, path, x, identity.Load)
	if id != nil && id.ID().Role != role {
		f.Add(path+".cert", "is the certificate of %s: use that of a %s", id.ID(), role)
	}
	return id
}

// checkSecret reads a file with a key or a password.
func checkSecret(f *Faults, path, file string, read func(string) (dsv.Secret, error)) {
	secret, err := read(file)
	secret.Wipe()
	if err != nil {
		f.Add(path, "%s", strings.TrimPrefix(err.Error(), "identity: "))
	}
}

// ReadPeople returns the people in a file of public keys.
func ReadPeople(path string) (people.Group, error) {
	g, err := people.ReadGroup(path)
	return g, cmp.Or(err, g.Check())
}

// Parse is Load of a text, without looking at the files it names.
// Relative paths count from dir.
func Parse(text []byte, dir string, env Env) (Config, error) {
	f := &Faults{}
	c := f.node(text, dir, env)
	return c, f.Err("config", "")
}
