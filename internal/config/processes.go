package config

import (
	"cmp"
	"os"

	"github.com/dsvault/dsv/internal/disk"
	"github.com/dsvault/dsv/internal/identity"
)

// etcFiles are where a process that is told nothing looks for its identity.
var etcFiles = identity.Files{CA: "/etc/dsv/ca.crt", Cert: "/etc/dsv/tls.crt", Key: "/etc/dsv/tls.key"}

// WorkloadAPI stands for the files of an identity that comes from the SPIFFE Workload API.
var WorkloadAPI = identity.Files{CA: identity.SocketVar, Cert: identity.SocketVar, Key: identity.SocketVar}

// ownFiles returns the first identity that exists: from the SPIFFE Workload API, in the working
// directory, or else in /etc/dsv.
func ownFiles() identity.Files {
	if os.Getenv(identity.SocketVar) != "" {
		return WorkloadAPI
	}
	here := identity.Files{CA: "ca.crt", Cert: "tls.crt", Key: "tls.key"}
	if _, err := os.Stat(here.Cert); err == nil {
		return here
	}
	return etcFiles
}

// KeeperConfig is everything a keeper is told: by flags and environment, never
// by a file. It says nothing about nodes.
type KeeperConfig struct {
	// Address to listen on.
	Listen string
	// Identity of the keeper.
	Identity identity.Files
	// InsecureShares is a folder where the shares are kept over a restart. "" is right for
	// every keeper that protects something: they are in memory only.
	InsecureShares string
	// What it says about itself.
	Telemetry TelemetryConfig
}

// DefaultKeeperConfig lets `dsvnode keeper` start without an argument.
func DefaultKeeperConfig() KeeperConfig {
	return KeeperConfig{
		Listen:    ":8410",
		Identity:  ownFiles(),
		Telemetry: Default().Telemetry,
	}
}

// Load reads the identity, nil if it comes from the Workload API. It reports every fault of c at once.
func (c KeeperConfig) Load() (*identity.Identity, error) {
	f := &Faults{}
	checkListen(f, "listen", c.Listen)
	id := checkRole(f, "identity", c.Identity, identity.RoleKeeper)
	checkTelemetry(f, c.Telemetry)
	return id, f.Err("keeper config", "")
}

// BrokerConfig is everything the embedded broker is told, by flags and
// environment.
type BrokerConfig struct {
	// Address to listen on.
	Listen string
	// Address that clients are told: one they can dial. Default: Listen.
	Advertise string
	// Directory of the log; made if it is missing, 0700.
	DataDir string
	// Identity of the broker; without one (all three empty) it speaks plain TCP and must listen on loopback.
	TLS identity.Files
	// What it says about itself.
	Telemetry TelemetryConfig
}

// DefaultBrokerConfig needs no more than a data directory. It listens on
// loopback.
func DefaultBrokerConfig() BrokerConfig {
	return BrokerConfig{
		Listen:    "127.0.0.1:9094",
		TLS:       etcFiles,
		Telemetry: Default().Telemetry,
	}
}

// Load fills in Advertise and reads the identity, nil for plain TCP. It reports every fault of c at once.
func (c *BrokerConfig) Load() (id *identity.Identity, err error) {
	f := &Faults{}
	checkListen(f, "listen", c.Listen)
	c.Advertise = cmp.Or(c.Advertise, c.Listen)
	if !f.Has("listen") {
		checkDial(f, "advertise", c.Advertise, nil)
	}
	required(f, "data_dir", c.DataDir)
	c.DataDir = disk.Abs(c.DataDir)
	if c.TLS != (identity.Files{}) {
		id = checkRole(f, "tls", c.TLS, identity.RoleBroker)
	} else if !f.Has("listen") && !loopback(c.Listen) {
		f.Add("tls", "is missing: without certificates the broker listens on loopback only, not on %q", c.Listen)
	}
	checkTelemetry(f, c.Telemetry)
	return id, f.Err("broker config", "")
}
