package config

import (
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/protocol/placement"
)

// Config is the configuration of a node. Its YAML form is the file that `dsvctl init` writes and Load reads.
// It holds paths and no secrets, so it may be printed. The zero Config is not valid.
//
// A field with the tag `deprecated` is one of retiredKeys.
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
	Cache       CacheConfig     `yaml:"cache,omitempty"`
	Store       StoreConfig     `yaml:"store,omitempty"`
	Repair      RepairConfig    `yaml:"repair,omitempty"`
	Limits      LimitsConfig    `yaml:"limits,omitempty"`
	Audit       AuditConfig     `yaml:"audit,omitempty"`
	Backup      BackupConfig    `yaml:"backup,omitempty"`
	Console     ConsoleConfig   `yaml:"console,omitempty"`
	Telemetry   TelemetryConfig `yaml:"telemetry,omitempty"`

	// The IDs of the nodes and keepers in each zone, such as `{a: [n1, k1], b: [n2, k2]}`. Status then says what the loss
	// of each zone would cost. A change needs no restart, and moves no shard.
	Zones placement.Zones `yaml:"zones,omitempty,flow"`

	// Warnings has one message for each setting that the node no longer follows. The caller shows them.
	Warnings []string `yaml:"-"`
	// PartitionsUnset says that the file has no log.partitions. The cluster's number then replaces the default.
	PartitionsUnset bool `yaml:"-"`
}

// ClusterConfig names the cluster.
type ClusterConfig struct {
	// Name of the cluster: 1 to 63 of [a-z0-9-]. The topics are NAME.log and NAME.control. Certificates
	// contain the name, so it must be unique in its trust domain.
	Name string `yaml:"name"`
	// ID of the cluster, written by `dsvctl init`: the SHA-256 of the first CONFIG record. A node refuses a
	// log that begins with another CONFIG.
	ID string `yaml:"id"`
}

// SelfConfig says which member this node is.
type SelfConfig struct {
	// ID of this node. It must be listed in `members`.
	ID dsv.NodeID `yaml:"id"`
	// Data directory. If it is missing, the node creates it with mode 0700.
	DataDir string `yaml:"data_dir"`
}

// APIConfig configures the public HTTP API.
type APIConfig struct {
	// Address to listen on. Default: every interface, with the port of this node's row in `members`.
	Listen string `yaml:"listen,omitempty"`
	// Largest value of a secret: 1 byte to 1 MiB.
	MaxValueBytes Size `yaml:"max_value_bytes,omitempty"`
	// Time within which every request is answered: 100ms to 9s. An undecided transaction expires after 10s.
	RequestTimeout time.Duration `yaml:"request_timeout,omitempty"`
	// Most requests served at once. One token may use only as many as stay free for others, so at most half.
	// Further requests get 429.
	MaxInFlight int `yaml:"max_in_flight,omitempty"`
	// How long a stopping node reports "not ready" and still serves, so that load balancers remove it
	// first: 0s to 1m.
	Drain time.Duration `yaml:"drain,omitempty"`
	// Addresses or ranges of the load balancers that pass TLS through, and name their clients by the PROXY protocol.
	ProxyProtocolFrom Networks `yaml:"proxy_protocol_from,omitempty,flow"`
	// Addresses or ranges of the load balancers that end TLS, and append their clients to `X-Forwarded-For`.
	ForwardedForFrom Networks `yaml:"forwarded_for_from,omitempty,flow"`
	// Serve only the native API, and not Vault's.
	DisableVault bool `yaml:"disable_vault,omitempty"`
	// Refuse clients that lack TLS 1.3. Otherwise they get TLS 1.2, with forward secrecy and AEAD ciphers only.
	RequireTLS13 bool `yaml:"require_tls13,omitempty"`
	// `api` in `members` has replaced it.
	Advertise string `yaml:"advertise,omitempty" deprecated:"true"`
}

// PeerConfig configures the port on which nodes talk to each other.
type PeerConfig struct {
	// Address to listen on (TCP). Default: every interface, with the port of this node's row in `members`.
	Listen string `yaml:"listen,omitempty"`
	// `peer` in `members` has replaced it.
	Advertise string `yaml:"advertise,omitempty" deprecated:"true"`
}

// GossipConfig configures the gossip port.
type GossipConfig struct {
	// IP address and port to listen on (UDP and TCP). Default: 0.0.0.0, with the port of this node's row in
	// `members`.
	Listen string `yaml:"listen,omitempty"`
	// `gossip` in `members` has replaced it.
	Advertise string `yaml:"advertise,omitempty" deprecated:"true"`
	// A node joins at the gossip address of every member.
	Join []string `yaml:"join,omitempty" deprecated:"true"`
}

// Member holds the addresses at which others reach one node. A node learns of later members from the log,
// so those need no row.
type Member struct {
	// ID of the member: 1 to 64 of [a-z0-9-].
	ID dsv.NodeID `yaml:"id"`
	// host:port at which other nodes reach the member.
	Peer string `yaml:"peer"`
	// host:port of the member's gossip port.
	Gossip string `yaml:"gossip"`
	// host:port of the member's HTTP API.
	API string `yaml:"api"`
}

// LogConfig configures the ordered log.
type LogConfig struct {
	// host:port of each Kafka broker to bootstrap from.
	Brokers []string `yaml:"brokers"`
	// Partitions of NAME.log: 1 to 1024. The number is fixed when the cluster is created. Without this key, a node
	// takes its cluster's number.
	Partitions int `yaml:"partitions,omitempty"`
	// How long records stay in the log: 1s to 10 years. Older records are deleted once the log has a snapshot
	// that covers them.
	Keep time.Duration `yaml:"keep,omitempty"`
	// Use TLS to the brokers, with this node's identity. Turn it off only for tests and on a single machine.
	TLS bool `yaml:"tls"`
	// Settings for an external Kafka.
	Kafka KafkaConfig `yaml:"kafka,omitempty"`
}

// KafkaConfig holds what an external Kafka requires of its clients. The zero value suits a Kafka that trusts
// the cluster's own certificates.
type KafkaConfig struct {
	// Prefix of the names of both topics: at most 100 of [a-zA-Z0-9._-].
	TopicPrefix string `yaml:"topic_prefix,omitempty"`
	// Certificate of the CA that signed the brokers' certificates, PEM. For a public CA, name the system's
	// file, such as /etc/ssl/certs/ca-certificates.crt. Default: the cluster's own CA.
	CA string `yaml:"ca,omitempty"`
	// Client certificate for the brokers, PEM, leaf first. Default: none if `ca` is set, else this node's own.
	Cert string `yaml:"cert,omitempty"`
	// Private key of `cert`, PEM, mode 0600.
	Key string `yaml:"key,omitempty"`
	// SASL mechanism: SCRAM-SHA-512, SCRAM-SHA-256, PLAIN, OAUTHBEARER or AWS_MSK_IAM. Default: no login.
	Mechanism string `yaml:"mechanism,omitempty"`
	// SASL user.
	User string `yaml:"user,omitempty"`
	// File with the user's password on one line, mode 0600. It is read at each login.
	PasswordFile string `yaml:"password_file,omitempty"`
	// Where the tokens for OAUTHBEARER come from.
	OAuth OAuthConfig `yaml:"oauth,omitempty"`
	// Topic settings that DSV leaves to a managed service, such as flush.messages. `dsvctl init` tells which
	// to list, and which promise then rests on the service.
	ManagedSettings []string `yaml:"managed_settings,omitempty"`
}

// KeyFiles names the files of the keys that are not part of the TLS identity.
type KeyFiles struct {
	// File with the cluster's log key, mode 0600.
	Log string `yaml:"log"`
	// File with the cluster's gossip key, mode 0600.
	Gossip string `yaml:"gossip"`
	// File with this member's own key, mode 0600. The cluster accepts no store of this node without it.
	Member string `yaml:"member"`
	// File with the public keys of the key custodians, written by `dsvctl init`. They unseal this node when
	// the keepers have lost its root key. Default: none; the node's data is then lost with the keepers' shares.
	Custodians string `yaml:"people,omitempty"`
}

// CacheConfig configures the reloads that compare the tokens and roles in a node's memory with its store.
// Its defaults are zero values, so that the files of `dsvctl init` stay readable for earlier releases.
type CacheConfig struct {
	// Pause before the first reload, and after one that found a difference: 1s to 30 days. It doubles after
	// each reload that finds none. Default: 1m.
	ReloadMin time.Duration `yaml:"reload_min,omitempty"`
	// Longest pause between two reloads: `reload_min` to 30 days. Default: 24h.
	ReloadMax time.Duration `yaml:"reload_max,omitempty"`
}

// BackupConfig says how recent the backups must be. The node makes none itself.
type BackupConfig struct {
	// Status warns if the newest set of backups that can be restored is older: 1s to 10 years. Default: 26h.
	MaxAge time.Duration `yaml:"max_age,omitempty"`
}

// RepairConfig configures the repair of missing shards.
type RepairConfig struct {
	// A read that finds at most k + trigger_buffer good shards has the missing ones repaired before all
	// others: 0 to n - k.
	TriggerBuffer int `yaml:"trigger_buffer,omitempty"`
	// A read waits 50ms for the repair that it began.
	Deadline time.Duration `yaml:"deadline,omitempty" deprecated:"true"`
	// Repair adapts its pace to the other nodes.
	ScanRate int `yaml:"scan_rate,omitempty" deprecated:"true"`
}

// LimitsConfig bounds the memory and disk space that a node uses.
type LimitsConfig struct {
	// Total size of the shards that are staged and not yet decided: at least 8 MiB. The writes that come
	// through one node may use half of it. Further writes get 429.
	StagedBytes Size `yaml:"staged_bytes,omitempty"`
	// Free disk space below which writes are refused with 507.
	FreeFloorBytes Size `yaml:"free_floor_bytes,omitempty"`
	// Size of a reserve file. A node deletes it in order to start on a full disk, and writes it again when
	// there is space. 0 turns it off.
	BallastBytes Size `yaml:"ballast_bytes,omitempty"`
}

// TelemetryConfig configures the log output of a process, and the traces of a node.
type TelemetryConfig struct {
	// Lowest level that is logged: debug, info, warn or error.
	LogLevel string `yaml:"log_level,omitempty"`
	// Format of the log output: json or text.
	LogFormat string `yaml:"log_format,omitempty"`
	// OpenTelemetry traces.
	Traces TracesConfig `yaml:"traces,omitempty"`
}

// Default returns a Config with every default. The quorum has none, because it decides how many nodes
// together can read every secret.
func Default() Config {
	return Config{
		API: APIConfig{
			MaxValueBytes:  dsv.MaxValue,
			RequestTimeout: 4 * time.Second,
			MaxInFlight:    1024,
			Drain:          5 * time.Second,
		},
		Log:       LogConfig{Partitions: 12, Keep: 7 * 24 * time.Hour, TLS: true},
		Keepers:   dsv.KeeperSet{Threshold: 2},
		Repair:    RepairConfig{TriggerBuffer: 1},
		Limits:    LimitsConfig{StagedBytes: 256 << 20, FreeFloorBytes: 512 << 20, BallastBytes: 64 << 20},
		Audit:     defaultAudit(),
		Telemetry: TelemetryConfig{LogLevel: "info", LogFormat: "json", Traces: TracesConfig{SampleRatio: 1}},
	}
}

// Self returns this node's row in Members. Check refuses a configuration without one.
func (c *Config) Self() Member {
	i := IndexOf(c.Members, c.Node.ID)
	if i < 0 {
		return Member{}
	}
	return c.Members[i]
}

// IndexOf returns the index of the member with the given ID, or -1.
func IndexOf(members []Member, id dsv.NodeID) int {
	return slices.IndexFunc(members, func(m Member) bool { return m.ID == id })
}
