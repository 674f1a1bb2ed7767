package config

import (
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/identity"
)

// Config is everything a node is told. Its YAML form is the file that
// `dsvnode serve --config FILE` reads (LoadConfig) and `dsvctl init` writes;
// the names are the yaml tags, nested as here. It holds paths, never secrets,
// so it may be printed. The zero Config does not start.
type Config struct {
	Cluster     ClusterConfig   `yaml:"cluster"`
	Node        SelfConfig      `yaml:"node"`
	API         APIConfig       `yaml:"api,omitempty"`
	Peer        PeerConfig      `yaml:"peer,omitempty"`
	Gossip      GossipConfig    `yaml:"gossip,omitempty"`
	Members     []Member        `yaml:"members"`
	Quorum      dsv.Quorum      `yaml:"quorum"`
	Log         LogConfig       `yaml:"log"`
	Keepers     dsv.KeeperSet   `yaml:"keepers"`
	Identity    identity.Files  `yaml:"identity"`
	APIIdentity identity.Files  `yaml:"api_identity,omitempty"`
	Keys        KeyFiles        `yaml:"keys"`
	Repair      RepairConfig    `yaml:"repair,omitempty"`
	Limits      LimitsConfig    `yaml:"limits,omitempty"`
	Telemetry   TelemetryConfig `yaml:"telemetry,omitempty"`
}

// ClusterConfig names the cluster.
type ClusterConfig struct {
	// Name of the cluster: 1 to 63 of [a-z0-9-]. Topics are NAME.log and NAME.control. Certificates name it, so it must be the only one of its name in its trust domain.
	Name string `yaml:"name"`
	// ID of the cluster: SHA-256 of its first CONFIG, which `dsvctl init` makes and an operator signs. A log that begins with another one is refused.
	ID string `yaml:"id"`
}

// SelfConfig says which member this node is.
type SelfConfig struct {
	// ID of this node: one of members.
	ID dsv.NodeID `yaml:"id"`
	// Directory of the store; made if it is missing, 0700.
	DataDir string `yaml:"data_dir"`
}

// APIConfig is the public HTTP API.
type APIConfig struct {
	// Address to listen on. Default: every interface, the port of this node's members row.
	Listen string `yaml:"listen,omitempty"`
	// Largest value of a secret: 1 byte to 1 MiB.
	MaxValueBytes Size `yaml:"max_value_bytes,omitempty"`
	// Time in which every request is answered: 100ms to 9s, less than the 10s an undecided transaction lives.
	RequestTimeout time.Duration `yaml:"request_timeout,omitempty"`
	// Requests served at once. One token gets no more than it leaves to others (alone half of them), then 429.
	MaxInFlight int `yaml:"max_in_flight,omitempty"`
	// How long a node that is told to stop says "not ready" and still serves, so that load balancers take it out first: 0s to 1m.
	Drain time.Duration `yaml:"drain,omitempty"`
}

// PeerConfig is the port between nodes.
type PeerConfig struct {
	// Address to listen on (TCP). Default: every interface, the port of this node's members row.
	Listen string `yaml:"listen,omitempty"`
}

// GossipConfig is the gossip port.
type GossipConfig struct {
	// Address to listen on (UDP and TCP), an IP and a port. Default: 0.0.0.0 and the port of this node's members row.
	Listen string `yaml:"listen,omitempty"`
}

// Member is one node of the cluster, as all others see it. Members that came later are learnt from the
// log, and need no row.
type Member struct {
	// ID of the member: 1 to 64 of [a-z0-9-].
	ID dsv.NodeID `yaml:"id"`
	// host:port of its port between nodes.
	Peer string `yaml:"peer"`
	// host:port of its gossip port.
	Gossip string `yaml:"gossip"`
	// host:port of its HTTP API.
	API string `yaml:"api"`
}

// LogConfig is the ordered log.
type LogConfig struct {
	// host:port of the Kafka brokers to start from.
	Brokers []string `yaml:"brokers"`
	// Partitions of NAME.log, fixed when the cluster is made: 1 to 1024.
	Partitions int `yaml:"partitions,omitempty"`
	// How long records stay in the log. Older ones are deleted once the state behind them stands in the log: 1s to 10 years.
	Keep time.Duration `yaml:"keep,omitempty"`
	// Speak TLS to the brokers, with this node's identity. Only tests and one-machine set-ups say false.
	TLS bool `yaml:"tls"`
	// What a Kafka that others run asks for.
	Kafka KafkaConfig `yaml:"kafka,omitempty"`
}

// KafkaConfig is what a Kafka that others run asks for. The zero value is a Kafka that trusts
// the cluster's own certificates.
type KafkaConfig struct {
	// Stands before the names of both topics: at most 100 of [a-zA-Z0-9._-].
	TopicPrefix string `yaml:"topic_prefix,omitempty"`
	// Authority that signed the brokers' certificates, PEM; of a public one the system's file, such as /etc/ssl/certs/ca-certificates.crt. Default: the cluster's own.
	CA string `yaml:"ca,omitempty"`
	// Certificate to show to the brokers, PEM, leaf first. Default: with `ca` none, else this node's own.
	Cert string `yaml:"cert,omitempty"`
	// Its private key, PEM, mode 0600.
	Key string `yaml:"key,omitempty"`
	// SASL mechanism: SCRAM-SHA-512, SCRAM-SHA-256 or PLAIN. Default: no login.
	Mechanism string `yaml:"mechanism,omitempty"`
	// User of the login.
	User string `yaml:"user,omitempty"`
	// File with the user's password, one line, mode 0600. It is read at each login.
	PasswordFile string `yaml:"password_file,omitempty"`
}

// KeyFiles are the keys beside those of the identity.
type KeyFiles struct {
	// File of the cluster's log key, mode 0600.
	Log string `yaml:"log"`
	// File of the cluster's gossip key, mode 0600.
	Gossip string `yaml:"gossip"`
	// File of this member's own key, mode 0600. Without it no store of this node counts.
	Member string `yaml:"member"`
	// File with the public keys of the people who open this node when no keeper has its root key, made by `dsvctl init`. Default: none; nobody can open it then, and everything on it is lost.
	People string `yaml:"people,omitempty"`
}

// RepairConfig bounds repair.
type RepairConfig struct {
	// A read has lost shards made again before all others when k + trigger_buffer good ones or fewer are left: 0 to n - k.
	TriggerBuffer int `yaml:"trigger_buffer,omitempty"`
}

// LimitsConfig bounds what a node takes.
type LimitsConfig struct {
	// Shards staged and not yet decided, in all, of which the writes that come through one node take
	// half at most; above that 429. At least 8 MiB.
	StagedBytes Size `yaml:"staged_bytes,omitempty"`
	// Free space below which writes are refused with 507.
	FreeFloorBytes Size `yaml:"free_floor_bytes,omitempty"`
	// Size of the file that a node gives up to start on a full disk, and writes anew when there is room; 0 for none.
	BallastBytes Size `yaml:"ballast_bytes,omitempty"`
}

// TelemetryConfig is what the node says about itself.
type TelemetryConfig struct {
	// debug, info, warn or error.
	LogLevel string `yaml:"log_level,omitempty"`
	// json or text.
	LogFormat string `yaml:"log_format,omitempty"`
}

// Default holds every default there is. The quorum has none on purpose.
func Default() Config {
	return Config{
		API:       APIConfig{MaxValueBytes: dsv.MaxValue, RequestTimeout: 4 * time.Second, MaxInFlight: 1024, Drain: 5 * time.Second},
		Log:       LogConfig{Partitions: 12, Keep: 7 * 24 * time.Hour, TLS: true},
		Keepers:   dsv.KeeperSet{Threshold: 2},
		Repair:    RepairConfig{TriggerBuffer: 1},
		Limits:    LimitsConfig{StagedBytes: 256 << 20, FreeFloorBytes: 512 << 20, BallastBytes: 64 << 20},
		Telemetry: TelemetryConfig{LogLevel: "info", LogFormat: "json"},
	}
}

// IndexOf returns where a member is in a list, or -1.
func IndexOf(members []Member, id dsv.NodeID) int {
	return slices.IndexFunc(members, func(m Member) bool { return m.ID == id })
}
