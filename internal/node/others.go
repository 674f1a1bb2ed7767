package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync/atomic"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/disk"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/keeper"
)

// etcFiles are where a process that is told nothing looks for its identity.
var etcFiles = identity.Files{CA: "/etc/dsv/ca.crt", Cert: "/etc/dsv/tls.crt", Key: "/etc/dsv/tls.key"}

// workloadAPI stands for the files of an identity that comes from the SPIFFE Workload API.
var workloadAPI = identity.Files{CA: identity.SocketVar, Cert: identity.SocketVar, Key: identity.SocketVar}

// ownFiles returns the first identity that exists: from the SPIFFE Workload API, in the working
// directory, or else in /etc/dsv.
func ownFiles() identity.Files {
	if os.Getenv(identity.SocketVar) != "" {
		return workloadAPI
	}
	if here := (identity.Files{CA: "ca.crt", Cert: "tls.crt", Key: "tls.key"}); exists(here.Cert) {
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
		Telemetry: DefaultConfig().Telemetry,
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

// RunKeeper runs a keeper until ctx ends. It reloads its certificates at each hangup.
func RunKeeper(ctx context.Context, cfg KeeperConfig, hangups <-chan os.Signal) error {
	log, _ := NewLogger(cfg.Telemetry, os.Stderr)
	id, err := cfg.Load()
	if err == nil && cfg.Identity == workloadAPI {
		id, err = identity.FromWorkloadAPI(ctx, identity.RoleKeeper, log)
	}
	if err != nil {
		return err
	}
	k, err := NewKeeper(id, cfg.Listen, cfg.InsecureShares, log)
	if err != nil {
		return err
	}
	go id.Watch(ctx, log)
	go OnHangup(ctx, hangups, log, func() error { return reload(id) })
	log.Info("keeper listening", "addr", cfg.Listen)
	return k.Run(ctx)
}

// NewKeeper returns a keeper that listens with TLS. It has no list of members, and lets every node in.
func NewKeeper(id *identity.Identity, listen, insecureShares string, log *slog.Logger) (*keeper.Server, error) {
	l, err := net.Listen("tcp", listen)
	if err != nil {
		return nil, fmt.Errorf("listen: %w", err)
	}
	tc := id.ForRootKeys().ServerTLS(only(identity.RoleNode))
	caller := func(cs *tls.ConnectionState) (string, error) {
		if err := tc.VerifyConnection(*cs); err != nil { // its authority may be gone since the handshake
			return "", err
		}
		who, err := identity.PeerID(cs)
		return who.String(), err // the whole SPIFFE ID: a node's name is used in other clusters too
	}
	return keeper.NewServer(keeper.ServerConfig{Listener: l, TLS: tc, Caller: caller, Identity: id, Logger: log, InsecurePersistDir: insecureShares})
}

// only refuses callers of all other roles.
func only(roles ...identity.Role) func(identity.ID) error {
	return func(who identity.ID) error {
		if !slices.Contains(roles, who.Role) {
			return fmt.Errorf("%s is refused: this port is for the roles %v", who, roles)
		}
		return nil
	}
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
		Telemetry: DefaultConfig().Telemetry,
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

// RunBroker runs the embedded broker until ctx ends. It reloads its certificates at each
// hangup.
func RunBroker(ctx context.Context, cfg BrokerConfig, hangups <-chan os.Signal) error {
	log, _ := NewLogger(cfg.Telemetry, os.Stderr)
	id, err := cfg.Load()
	if err != nil {
		return err
	}
	b, err := StartBroker(id, commitlog.BrokerConfig{Listen: cfg.Listen, Advertise: cfg.Advertise, DataDir: cfg.DataDir, Logger: log})
	if err != nil {
		return err
	}
	if id != nil {
		go id.Watch(ctx, log)
	}
	log.Info("broker listening", "addrs", b.Addrs())
	OnHangup(ctx, hangups, log, func() error { return reload(id) })
	return b.Close()
}

// StartBroker starts the embedded broker. With an identity it speaks TLS, to nodes and operators only.
func StartBroker(id *identity.Identity, bc commitlog.BrokerConfig) (*commitlog.Broker, error) {
	if !bc.Memory {
		bc.Room = brokerRoom(bc.DataDir, bc.Logger)
	}
	if id != nil {
		bc.TLS = id.ServerTLS(only(identity.RoleNode, identity.RoleOperator))
		bc.Manages = func(cs *tls.ConnectionState) bool {
			who, err := identity.PeerID(cs)
			return err == nil && who.Role == identity.RoleOperator
		}
	}
	return commitlog.StartBroker(bc)
}

// brokerFloor is the free space below which the embedded broker takes no records.
const brokerFloor = 16 << 20

// brokerRoom tells whether dir has room for records, and logs when that changes.
func brokerRoom(dir string, log *slog.Logger) func() bool {
	var full atomic.Bool
	return func() bool {
		free, err := disk.Free(dir)
		now := err == nil && free < brokerFloor
		switch was := full.Swap(now); {
		case now && !was:
			log.Error("the disk is full: no records are taken until there is room", "dir", dir, "free", free, "floor", brokerFloor)
		case was && !now:
			log.Info("there is room again: records are taken", "dir", dir)
		}
		return !now
	}
}
