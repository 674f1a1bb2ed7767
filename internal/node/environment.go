package node

import (
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/dial"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/internal/node/gossip"
	"github.com/dsvault/dsv/internal/node/tracing"
	"github.com/dsvault/dsv/internal/process"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store/driver"
)

// Environment has the network, the keys and the logger that a node uses. The zero Environment is the one for
// production. Tests replace parts of it, and can run a node in a testing/synctest bubble.
type Environment struct {
	Logger *slog.Logger
	// Tracer gets the spans of requests; nil turns tracing off. Serve sets it from the configuration.
	Tracer *tracing.Tracer
	// Listen opens the listeners of the API and of the port between nodes; nil
	// is net.Listen.
	Listen func(network, addr string) (net.Listener, error)
	// Dial reaches nodes, keepers and brokers; nil is the network.
	Dial dial.Func
	// Gossip carries the packets and streams of gossip; nil is UDP and TCP.
	Gossip gossip.Transport
	// Insecure turns off TLS between nodes and to keepers, and the API's port. It is for
	// tests on a network in memory.
	Insecure bool
	// Hangups delivers the signals that trigger a reload. It may be nil.
	Hangups process.Hangups
	// Config rereads the configuration, as at each reload. With nil, the configuration stays as it is.
	Config func() (config.Config, error)
	// LogKey, GossipKey and MemberKey, if set, replace the files of Config.Keys.
	LogKey, GossipKey, MemberKey dsv.Secret
	// Identity, if set, replaces the files of Config.Identity.
	Identity *identity.Identity
	// Memory replaces the data directory: the node writes no file, and loses all its data at Close.
	Memory bool
	// Drivers has the drivers for databases, by their names in store.driver. Only dsvnode links them.
	Drivers map[string]driver.Open
	// NewLog means that the previous Node may have stopped in order to follow another log. Serve sets it.
	NewLog bool
	// KeeperPollInterval is how often the keepers are polled; 0 is the keeper package's default.
	KeeperPollInterval time.Duration
	// Bootstrap limits the first start; zero is the keeper package's default.
	Bootstrap keeper.BootstrapLimits

	journal *health.Journal // outlives the restarts of Serve, so that the end of a finding is logged across a restart
}

func (env Environment) withDefaults(c config.Config) Environment {
	if env.Logger == nil {
		env.Logger, _ = process.Log{Level: c.Telemetry.LogLevel, Format: c.Telemetry.LogFormat}.Logger(os.Stderr)
	}
	if env.Config == nil {
		env.Config = func() (config.Config, error) { return c, nil }
	}
	if env.Listen == nil {
		env.Listen = net.Listen
	}
	return env
}
