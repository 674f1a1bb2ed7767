package config

import (
	"cmp"
	"os"
	"path/filepath"

	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// etcFiles is where a process looks for its identity by default.
var etcFiles = identity.Files{CA: "/etc/dsv/ca.crt", Cert: "/etc/dsv/tls.crt", Key: "/etc/dsv/tls.key"}

// WorkloadAPI takes the place of the files for an identity that comes from the SPIFFE Workload API.
var WorkloadAPI = identity.Files{CA: identity.SocketVar, Cert: identity.SocketVar, Key: identity.SocketVar}

// keeperFiles returns the first identity that exists: that of the SPIFFE Workload API, that in the working
// directory, or that in /etc/dsv.
func keeperFiles() identity.Files {
	if os.Getenv(identity.SocketVar) != "" {
		return WorkloadAPI
	}
	here := identity.Files{CA: "ca.crt", Cert: "tls.crt", Key: "tls.key"}
	if exists(here.Cert) {
		return here
	}
	return etcFiles
}

// KeeperConfig is the configuration of a keeper, which comes from flags and the environment. A keeper needs to
// know nothing of the nodes.
type KeeperConfig struct {
	// Listen is the address to listen on.
	Listen string
	// MetricsListen is the address at which to serve metrics, or "" for none.
	MetricsListen string
	// Identity names the keeper's certificate files, or is WorkloadAPI.
	Identity identity.Files
	// InsecureShares is a folder that keeps the shares across a restart. Leave it empty for every keeper that
	// protects real secrets: the shares are then in memory only.
	InsecureShares string
	// Telemetry configures the log output.
	Telemetry TelemetryConfig
}

// DefaultKeeperConfig returns the configuration with which `dsvnode keeper` starts if it has no arguments.
func DefaultKeeperConfig() KeeperConfig {
	return KeeperConfig{
		Listen:    ":8410",
		Identity:  keeperFiles(),
		Telemetry: Default().Telemetry,
	}
}

// Load checks c and returns the keeper's identity, or nil if that comes from the Workload API. The error lists
// every fault.
func (c KeeperConfig) Load() (*identity.Identity, error) {
	f := &Faults{}
	checkListen(f, "listen", c.Listen)
	checkMetricsListen(f, c.MetricsListen, c.Listen)
	id := checkRole(f, "identity", c.Identity, identity.RoleKeeper)
	checkTelemetry(f, c.Telemetry)
	return id, f.Err("keeper config", "")
}

// BrokerConfig is the configuration of the embedded broker, which comes from flags and the environment.
type BrokerConfig struct {
	// Listen is the address to listen on.
	Listen string
	// MetricsListen is the address at which to serve metrics, or "" for none.
	MetricsListen string
	// Advertise is the address that the broker tells its clients to dial. The default is Listen.
	Advertise string
	// DataDir is the directory of the log. If it is missing, the broker creates it with mode 0700.
	DataDir string
	// TLS names the broker's certificate files. If it is zero, the broker uses plain TCP and must listen on loopback.
	TLS identity.Files
	// Telemetry configures the log output.
	Telemetry TelemetryConfig
}

// DefaultBrokerConfig returns a configuration that listens on loopback and lacks only DataDir.
func DefaultBrokerConfig() BrokerConfig {
	return BrokerConfig{
		Listen:    "127.0.0.1:9094",
		TLS:       etcFiles,
		Telemetry: Default().Telemetry,
	}
}

// Load fills in Advertise, checks c and returns the broker's identity, or nil for plain TCP. The error lists every
// fault. Load refuses a data directory that lies in a cluster directory of release 0.1.
func (c *BrokerConfig) Load() (*identity.Identity, error) {
	f := &Faults{}
	checkListen(f, "listen", c.Listen)
	checkMetricsListen(f, c.MetricsListen, c.Listen)
	c.Advertise = cmp.Or(c.Advertise, c.Listen)
	if !f.Has("listen") {
		checkDial(f, "advertise", c.Advertise, nil)
	}
	required(f, "data_dir", c.DataDir)
	c.DataDir = disk.Abs(c.DataDir)
	parent := filepath.Dir(c.DataDir)
	if !f.Has("data_dir") && isOldCluster(parent) {
		return nil, oldDirectoryError(parent)
	}
	var id *identity.Identity
	switch {
	case c.TLS != identity.Files{}:
		id = checkRole(f, "tls", c.TLS, identity.RoleBroker)
	case !f.Has("listen") && !isLoopback(c.Listen):
		f.Add("tls", "is missing: without certificates the broker listens on loopback only, not on %q", c.Listen)
	}
	checkTelemetry(f, c.Telemetry)
	return id, f.Err("broker config", "")
}

func checkMetricsListen(f *Faults, address, taken string) {
	if address == "" {
		return
	}
	checkListen(f, "metrics_listen", address)
	if overlap(address, taken) {
		f.Add("metrics_listen", "%q is taken by listen (%q): use another port", address, taken)
	}
}
