package config

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// maxFileSize bounds the files that this package reads whole, in bytes.
const maxFileSize = 1 << 20

// overrides lists the environment variables that replace a key of a node's file.
var overrides = []struct {
	Env, Key string
	field    func(*Config) *string
}{
	{"DSV_DATA_DIR", "node.data_dir", func(c *Config) *string { return &c.Node.DataDir }},
	{"DSV_API_LISTEN", "api.listen", func(c *Config) *string { return &c.API.Listen }},
	{"DSV_PEER_LISTEN", "peer.listen", func(c *Config) *string { return &c.Peer.Listen }},
	{"DSV_GOSSIP_LISTEN", "gossip.listen", func(c *Config) *string { return &c.Gossip.Listen }},
	{"DSV_STORE_DRIVER", "store.driver", func(c *Config) *string { return &c.Store.Driver }},
	{"DSV_LOG_LEVEL", "telemetry.log_level", func(c *Config) *string { return &c.Telemetry.LogLevel }},
	{"DSV_LOG_FORMAT", "telemetry.log_format", func(c *Config) *string { return &c.Telemetry.LogFormat }},
	{"DSV_TRACES_ENDPOINT", "telemetry.traces.endpoint", func(c *Config) *string { return &c.Telemetry.Traces.Endpoint }},
}

// Env looks up an environment variable, as os.LookupEnv does. A nil Env has no variables.
type Env func(string) (string, bool)

// Load reads a node's configuration file. The file overrides Default, and the DSV_ variables of env override the
// file. Relative paths start at the file's folder, and are absolute in the result.
//
// Load also checks that the files which the configuration names exist and belong to this node. It reports all
// faults in one KindInvalid error, with key and line. For the files of a node of release 0.1, it returns the
// error of RefuseOldDirectory instead.
func Load(path string, env Env) (Config, error) {
	text, err := readFile(path)
	if err != nil {
		return Config{}, &dsv.Error{
			Kind:   dsv.KindInvalid,
			Code:   dsv.CodeInvalid,
			Op:     "config",
			Path:   path,
			Detail: "cannot be read (`dsvctl init` writes one per node)",
			Err:    err,
		}
	}
	f := &Faults{}
	dir := disk.Abs(filepath.Dir(path))
	c := parseText(f, text, dir, env)
	if f.Unparsed {
		return c, f.Err("config", path)
	}
	if err := c.refuseOldNode(dir); err != nil {
		return c, err
	}
	c.checkOnDisk(f)
	return c, f.Err("config", path)
}

// Parse is Load for a text, and does not look at the files that the text names. Relative paths start at dir.
func Parse(text []byte, dir string, env Env) (Config, error) {
	f := &Faults{}
	c := parseText(f, text, dir, env)
	return c, f.Err("config", "")
}

func parseText(f *Faults, text []byte, dir string, env Env) Config {
	c := Default()
	f.DecodeYAML(text, &c)
	if f.Unparsed {
		return c
	}
	if env != nil {
		c.override(f, env)
	}
	Resolve(dir, &c.Node.DataDir, &c.Keys.Log, &c.Keys.Gossip, &c.Keys.Member, &c.Keys.Custodians)
	Resolve(dir, &c.Identity.CA, &c.Identity.Cert, &c.Identity.Key)
	Resolve(dir, &c.APIIdentity.CA, &c.APIIdentity.Cert, &c.APIIdentity.Key)
	Resolve(dir, c.Log.Kafka.Files()...)
	Resolve(dir, &c.Store.PasswordFile, &c.Store.CA, &c.Store.Cert, &c.Store.Key)
	if env != nil {
		c.preferWorkloadAPI(f, env)
	}
	c.PartitionsUnset = !f.Given("log.partitions")
	c.acceptRetired(f)
	c.check(f)
	return c
}

// override applies the variables of overrides.
func (c *Config) override(f *Faults, env Env) {
	for _, o := range overrides {
		value, ok := env(o.Env)
		if !ok {
			continue
		}
		*o.field(c) = value
		delete(f.lines, o.Key)
		if value == "" {
			f.Add(o.Key, "is emptied by %s: give it a value or unset it", o.Env)
		}
	}
}

// preferWorkloadAPI takes the node's identity from the SPIFFE Workload API if env names its socket. The HTTP API
// keeps its files, because clients check host names and key custodians need a long-lived CA.
func (c *Config) preferWorkloadAPI(f *Faults, env Env) {
	socket, _ := env(identity.SocketVar)
	if socket == "" {
		return
	}
	c.APIIdentity = cmp.Or(c.APIIdentity, c.Identity)
	if c.APIIdentity == (identity.Files{}) {
		f.Add("api_identity", "is missing: with %s, the HTTP API still needs certificate files, which clients check",
			identity.SocketVar)
	}
	c.Identity = identity.WorkloadAPI
}

// readFile reads a regular file of at most maxFileSize bytes.
func readFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err == nil && (!info.Mode().IsRegular() || info.Size() > maxFileSize) {
		return nil, errors.New("it is not a file of at most 1 MiB")
	}
	return textfile.Read(path)
}

// Resolve makes each relative path start at dir. It leaves empty paths empty.
func Resolve(dir string, paths ...*string) {
	for _, p := range paths {
		if *p != "" && !filepath.IsAbs(*p) {
			*p = filepath.Join(dir, *p)
		}
	}
}
