package tests

import (
	"fmt"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/dsvault/dsv"

// row is one package of the house. A package imports only packages on lower
// floors, further narrowed by only and never; what it may take from outside
// the module is free unless the library has an owner (owners) or the package
// is a leaf (then outside lists it all).
type row struct {
	pkg     string   // relative to the module; "" is the root package, "x/…" is every package under x
	floor   int      // 0 is the ground
	only    []string // when set: the DSV packages it may import, and no other
	never   []string // DSV packages on lower floors that it must not import all the same
	users   []string // when set: the only packages that may import this one
	outside []string // leaves: the outside libraries (path prefixes) it may import
	why     string
}

// Floors of the house, from the ground up.
const (
	ground = iota
	helpers
	leaf
	backends
	storeLayers
	storeDrivers
	driverList
	judges // auth, keeper: decisions and keys over leaves
	items
	machine
	controlFloor
	snapshots
	copyFloor
	peers
	transactions
	repairs
	reports
	verbs
	files
	doors
	protocols
	assembly
	installation
	development
	transfers
	commands
	plays
)

// house is the table of design: floors, and a reason per row.
var house = []row{
	{pkg: "", floor: ground, why: "the words of the system; imports nothing of DSV, does no I/O"},
	{pkg: "internal/wire", floor: ground, users: []string{"internal/audit", "internal/audit/query", "internal/server/gossip", "internal/state", "internal/server/replica", "internal/server/peer", "internal/server/login", "internal/server/status", "internal/server/node"},
		why: "generated messages between nodes: data, so leaves may use it too"},

	{pkg: "internal/attachment", floor: helpers, only: []string{""}, why: "the labels that tie a rotation record to its secret; nodes and commands read them alike"},
	{pkg: "internal/carried", floor: helpers, only: []string{""}, why: "what a version carries beside its value; the client and every transfer pass it on alike"},
	{pkg: "internal/divergence", floor: helpers, only: []string{""}, why: "whether members disagree about the log; nodes and dsvctl status judge that alike"},
	{pkg: "client", floor: leaf, why: "Go client of the HTTP API: what an outside program may import, so words only"},
	{pkg: "client/spiffe", floor: backends, only: []string{"", "client"}, why: "JWT-SVIDs for the client; apart, so that only its users link gRPC"},
	{pkg: "internal/server/tracing", floor: leaf, outside: []string{"go.opentelemetry.io/otel"}, why: "spans that cost nothing while they are off, and take no name of a secret"},
	{pkg: "internal/server/tracing/otlp", floor: backends, users: []string{"internal/server/node"}, why: "links the SDK and the exporter, which dsvctl should not pay for"},
	{pkg: "internal/base/bearer", floor: leaf, outside: []string{"golang.org/x/oauth2"}, why: "access tokens for a login to Kafka; knows no broker"},
	{pkg: "internal/cli/oidc", floor: leaf, outside: []string{"golang.org/x/oauth2"}, why: "a person's login at a provider; knows no cluster"},
	{pkg: "internal/cli/policyfile", floor: installation, users: []string{"cmd/dsvctl", "internal/cli/vaultpolicy"}, why: "what people write about roles, issuers and bindings, as settings; asks no server"},
	{pkg: "internal/shard", floor: leaf, outside: []string{"github.com/hashicorp/vault/shamir", "github.com/klauspost/reedsolomon",
		"github.com/klauspost/cpuid/v2", "lukechampine.com/blake3"},
		why: "bytes in, n shards out: knows no names, no network, no disk"},
	{pkg: "internal/placement", floor: leaf, why: "failure domains as one pure calculation, so that nodes and commands agree"},
	{pkg: "internal/proof", floor: leaf,
		why: "who signs what, over which bytes: one place for all signatures, so that none counts for two things"},
	{pkg: "internal/commitlog", floor: leaf, outside: []string{"github.com/twmb/franz-go", "github.com/hashicorp/golang-lru/v2", "github.com/klauspost/compress", "github.com/pierrec/lz4/v4"},
		why: "sealed bytes in an order: knows positions, not records"},
	{pkg: "internal/store/badger", floor: backends, only: []string{"", "internal/store", "internal/store/rowcache", "internal/base/crypt", "internal/base/disk", "internal/base/lists", "internal/base/sleep"},
		users: []string{"internal/server/node", "internal/operator/setup"},
		why:   "the store on a local disk; all others use it through the interfaces"},
	{pkg: "internal/store/rowcache", floor: leaf, why: "recently used rows, for Badger and databases alike"},
	{pkg: "internal/store/driver", floor: backends, only: []string{"", "internal/store"}, why: "what a database must offer; links no client library"},
	{pkg: "internal/store/sealed", floor: storeLayers, users: []string{"internal/server/node"}, why: "the store on any database: seals, claims and retries"},
	{pkg: "internal/store/sqltable", floor: storeLayers, only: []string{"internal/store", "internal/store/driver"}, why: "the one table of the SQL drivers"},
	{pkg: "internal/store/etcd", floor: storeDrivers, users: []string{"internal/store/drivers"}, why: "a driver: sees no plain value"},
	{pkg: "internal/store/mysql", floor: storeDrivers, users: []string{"internal/store/drivers"}, why: "a driver: sees no plain value"},
	{pkg: "internal/store/postgres", floor: storeDrivers, users: []string{"internal/store/drivers"}, why: "a driver: sees no plain value"},
	{pkg: "internal/store/sqlite", floor: storeDrivers, users: []string{"internal/store/drivers"}, why: "a driver: sees no plain value"},
	{pkg: "internal/store/drivers", floor: driverList, users: []string{"cmd/dsvnode"}, why: "links the client libraries, which no other program should pay for"},
	{pkg: "internal/store/storetest", floor: plays, why: "the tests that every store passes"},
	{pkg: "internal/store", floor: leaf,
		why: "keys and values with transactions: knows no type of ours"},
	{pkg: "internal/server/gossip", floor: leaf, outside: []string{"github.com/hashicorp/memberlist", "github.com/hashicorp/go-msgpack/v2"},
		why: "hints between nodes: decides nothing, so it must know nothing"},
	{pkg: "internal/cli/secretfile", floor: backends, users: []string{"cmd/dsvctl", "internal/operator/backup/extract", "internal/cli/envplan", "internal/cli/transfer"}, why: "the files of other tools, as names and values; no node links their parsers"},
	{pkg: "internal/cli/render", floor: backends, users: []string{"cmd/dsvctl"}, why: "fills secrets into any text; no node sees such a template"},
	{pkg: "internal/cli/waiting", floor: ground, why: "the note that a command takes long, and Ctrl-C during a wait for input"},
	{pkg: "internal/cli/output", floor: leaf, outside: []string{"go.yaml.in/yaml/v3", "github.com/schollz/progressbar/v3"}, why: "tables, JSON, YAML, notes and progress; knows no command"},
	{pkg: "internal/cli/terminal", floor: leaf, outside: []string{"golang.org/x/term", "golang.org/x/sys"}, why: "prompts that show nothing; differs by operating system"},
	{pkg: "internal/cli/outfile", floor: leaf, outside: []string{"golang.org/x/sys"}, why: "files with secrets, whole or not at all; differs by operating system"},
	{pkg: "internal/cli/lifetime", floor: backends, why: "expiries and due dates; every command that writes a value treats them alike"},
	{pkg: "internal/cli/unchanged", floor: backends, why: "the condition of every write that follows a read or a question"},
	{pkg: "internal/cli/resolve", floor: storeLayers, why: "the references of a template, looked up over the HTTP API"},
	{pkg: "internal/cli/fallback", floor: storeDrivers, users: []string{"cmd/dsvctl", "internal/cli/run"}, why: "a cluster's last answer in an encrypted file, and when that counts"},
	{pkg: "internal/cli/protection", floor: items, why: "what protected prefixes mean for a command, before it sends a value"},
	{pkg: "internal/cli/envplan", floor: installation, why: "what env encrypt, edit and diff store, replace and leave readable"},
	{pkg: "internal/cli/run", floor: installation, users: []string{"cmd/dsvctl", "internal/cli/rotate/command", "internal/cli/unseal"}, why: "programs with secrets, and their supervision; differs by operating system"},
	{pkg: "internal/base/userdir", floor: ground, why: "where a user's settings and state lie"},
	{pkg: "internal/contexts", floor: backends, why: "a user's named clusters; dsvctl reads them, and dsvnode dev adds one"},
	{pkg: "internal/cli/project", floor: installation, users: []string{"cmd/dsvctl"}, why: "a repository's settings, and which of them the user has accepted"},
	{pkg: "internal/cli/savedlogin", floor: installation, users: []string{"cmd/dsvctl"}, why: "the file of dsvctl login, and the renewal of its tokens"},
	{pkg: "internal/cli/unseal", floor: development, users: []string{"cmd/dsvctl"}, why: "a custodian's key, and the service that unseals with it"},
	{pkg: "internal/cli/transfer", floor: transfers, users: []string{"cmd/dsvctl"}, why: "many secrets at once: import, copy and export"},
	{pkg: "internal/cli/rotate", floor: transfers, users: []string{"cmd/dsvctl"}, why: "new passwords on a schedule, over the HTTP API"},
	{pkg: "internal/cli/rotate/target", floor: leaf, why: "what rotation needs of a system that checks passwords; links no driver"},
	{pkg: "internal/cli/rotate/postgres", floor: backends, users: []string{"internal/cli/rotate"}, why: "a target of rotation: knows no cluster"},
	{pkg: "internal/cli/rotate/mysql", floor: backends, users: []string{"internal/cli/rotate"}, why: "a target of rotation: knows no cluster"},
	{pkg: "internal/cli/rotate/redis", floor: backends, users: []string{"internal/cli/rotate"}, why: "a target of rotation: knows no cluster"},
	{pkg: "internal/cli/rotate/command", floor: development, users: []string{"internal/cli/rotate"}, why: "a target of rotation: the user's own commands"},
	{pkg: "internal/cli/migrate/vault", floor: development, why: "reads Vault's KV engines; knows no cluster of ours"},
	{pkg: "internal/cli/vaultpolicy", floor: transfers, users: []string{"cmd/dsvctl"}, why: "Vault's policies and logins as an access file; no node links the parser of HCL"},
	{pkg: "internal/base/textfile", floor: ground, why: "text as editors save it, in UTF-8; every reader of a user's file needs that"},
	{pkg: "internal/dotenv", floor: leaf, outside: []string{"github.com/go-json-experiment/json"}, why: "text in, text out; dsvctl uses it without a node"},
	{pkg: "internal/identity", floor: leaf, outside: []string{"github.com/spiffe/go-spiffe/v2"},
		why: "certificates, TLS and files with secrets; every wire stands on it"},
	{pkg: "internal/base/disk", floor: helpers, why: "locks, private files and room of directories; the store, the broker and dsvctl init have the same disks"},
	{pkg: "internal/base/limit", floor: ground, why: "what each of many senders may hold; keepers, holders and the API have the same rules"},
	{pkg: "internal/base/crypt", floor: ground, why: "derives, uses and wipes keys; the log, the shards, gossip and backups do that in the same way"},
	{pkg: "internal/base/dial", floor: ground, why: "TCP connections by name; nodes, keepers and brokers must all be reached while a name server is silent"},
	{pkg: "internal/base/awscreds", floor: helpers, outside: []string{"gopkg.in/ini.v1"}, why: "finds AWS credentials; backups and the login to Kafka look in the same places"},
	{pkg: "internal/base/tokenfile", floor: ground, why: "a JWT's file while it is rewritten; the client and the login to Kafka both read one"},
	{pkg: "internal/base/lists", floor: ground, why: "what package slices lacks"},
	{pkg: "internal/base/parse", floor: ground, why: "numbers, durations and times; flags, files and HTTP parameters spell them alike"},
	{pkg: "internal/base/flags", floor: leaf, outside: []string{"github.com/spf13/cobra", "github.com/spf13/pflag"}, why: "both programs read their flags alike"},
	{pkg: "internal/base/yamlfile", floor: leaf, outside: []string{"go.yaml.in/yaml/v3"}, why: "limits, lines and causes for every YAML file that people write"},
	{pkg: "internal/base/lazy", floor: ground, why: "regular expressions that a start of dsvctl does not pay for"},
	{pkg: "internal/base/sleep", floor: ground, why: "a pause that ends with its context; every loop that tries again needs one"},
	{pkg: "internal/meta/metapb", floor: leaf, outside: []string{"google.golang.org/protobuf"},
		users: []string{"internal/meta", "internal/request", "internal/direct", "client/e2e", "internal/auth", "internal/control", "internal/state", "internal/server/replica", "internal/server/txn", "internal/server/peer", "internal/recovery", "internal/server/coordinator", "internal/operator/setup", "internal/operator/backup/extract"},
		why:   "generated data of the log's language; whoever builds, judges or reads a record speaks it, leaves and doors do not"},

	{pkg: "internal/auth", floor: judges, never: []string{"internal/store", "internal/commitlog", "internal/server/gossip", "internal/shard"},
		why: "tokens and policies as pure decisions: no I/O at all"},
	{pkg: "internal/keeper", floor: judges, never: []string{"internal/store", "internal/commitlog", "internal/server/gossip"},
		why: "the root key and its keepers: a keeper has no disk, no log and no view of the cluster"},
	{pkg: "internal/people", floor: items, only: []string{"", "internal/base/textfile", "internal/base/yamlfile", "internal/base/limit", "internal/base/crypt", "internal/base/dial", "internal/base/lists", "internal/identity", "internal/keeper"},
		why: "people who open nodes that no keeper can: both sides of that conversation; above keeper, as it takes the root key's shares"},
	{pkg: "internal/control/datastore", floor: items, only: []string{"", "internal/base/parse", "internal/store"},
		why: "typed items, their indexes and queries, over any store; knows no type of ours"},
	{pkg: "internal/meta", floor: machine, only: []string{"", "internal/attachment", "internal/base/lists", "internal/store", "internal/proof", "internal/meta/metapb"},
		why: "the deterministic machine: no clock, no randomness, no log, no network"},
	{pkg: "internal/control", floor: controlFloor, only: []string{"", "internal/auth", "internal/commitlog", "internal/control/datastore", "internal/meta", "internal/meta/metapb", "internal/store"},
		why: "the state machine of the control topic: deterministic, like meta"},
	{pkg: "internal/request", floor: controlFloor, why: "what a gateway and an end-to-end client both do with a request; no I/O"},
	{pkg: "internal/history", floor: snapshots, why: "the changes of a namespace and what undoes them, for nodes and commands alike; no I/O"},
	{pkg: "internal/direct", floor: snapshots, why: "the protocol between an end-to-end client and a member; both sides link it"},
	{pkg: "client/e2e", floor: doors, never: []string{"internal/server/coordinator", "internal/server/replica", "internal/server/peer", "internal/server/txn"},
		why: "splits and combines in the caller's process; apart, so that package client needs no other module"},
	{pkg: "internal/server/api/holder", floor: protocols, never: []string{"internal/store", "internal/server/replica", "internal/server/peer"},
		why: "the routes of end-to-end clients, on the same pipeline"},
	{pkg: "internal/server/cache", floor: snapshots, never: []string{"internal/shard", "internal/keeper", "internal/server/gossip", "internal/commitlog"},
		why: "the settings in memory, kept equal to the store; holds no value, key or shard"},
	{pkg: "internal/state", floor: snapshots, never: []string{"internal/server/gossip", "internal/keeper", "internal/dotenv"},
		why: "the rows of a store, and snapshots of them; needs no running node"},
	{pkg: "internal/config", floor: controlFloor, never: []string{"internal/store", "internal/meta", "internal/server/gossip"},
		why: "reads and checks configuration files; dsvctl init writes them without linking a node"},
	{pkg: "internal/audit/auditpb", floor: leaf, outside: []string{"google.golang.org/protobuf"}, why: "generated data: audit records, and the questions about them"},
	{pkg: "internal/cli/match", floor: helpers, users: []string{"cmd/dsvctl", "internal/cli/leaks", "internal/cli/run", "internal/cli/secretfile"}, why: "known values in a stream, for scan and run --mask; knows no cluster"},
	{pkg: "internal/cli/leaks", floor: transfers, users: []string{"cmd/dsvctl"}, why: "where values are, in files or other secrets; no node compares them"},
	{pkg: "internal/cli/auditexport", floor: backends, users: []string{"cmd/dsvctl"}, why: "audit records as lines in a file, with a cursor"},
	{pkg: "internal/audit/chain", floor: backends, why: "sealed bytes in a hash chain, in a ring of files: knows nothing of what they say"},
	{pkg: "internal/audit", floor: machine, never: []string{"internal/store", "internal/commitlog", "internal/shard", "internal/keeper"},
		why: "one node's audit log: it waits for no store and no Kafka, and sees no shard"},
	{pkg: "internal/audit/query", floor: controlFloor, never: []string{"internal/store", "internal/commitlog", "internal/audit/chain"},
		why: "joins what all members say of their audit logs, and reads no file"},
	{pkg: "internal/server/health", floor: leaf, why: "what can be wrong, and which requests it stops; knows no part of a node"},
	{pkg: "internal/base/version", floor: ground, why: "the version of this build, which both programs print"},
	{pkg: "internal/server/status", floor: reports, never: []string{"internal/server/gossip", "internal/keeper", "internal/identity", "internal/server/txn"},
		why: "describes the cluster; changes nothing and sees no secret"},
	{pkg: "internal/envfile", floor: snapshots, why: "serves a .env file, in a gateway and in an end-to-end client alike"},
	{pkg: "internal/server/gatewayenv", floor: files, never: []string{"internal/store", "internal/shard", "internal/server/replica", "internal/server/peer", "internal/server/txn"},
		why: "serves a .env file through the reads and writes of the coordinator"},
	{pkg: "internal/server/replica", floor: copyFloor, never: []string{"internal/server/gossip", "internal/keeper", "internal/dotenv"},
		why: "this node's copy: joins log, machine and store; never dials anyone"},
	{pkg: "internal/server/peer", floor: peers, never: []string{"internal/server/gossip", "internal/keeper", "internal/dotenv"},
		why: "node to node; judges each caller again with auth, asks the replica for rows"},
	{pkg: "internal/server/txn", floor: transactions, never: []string{"internal/server/gossip", "internal/keeper", "internal/dotenv", "internal/identity"},
		why: "one transaction for the coordinator; names a store transaction, never opens a store"},
	{pkg: "internal/jwt", floor: backends, only: []string{"", "internal/base/crypt", "internal/proof"},
		why: "JWTs, key sets and proofs of signatures: no I/O and no clock"},
	{pkg: "internal/server/login", floor: transactions, never: []string{"internal/server/gossip", "internal/keeper", "internal/commitlog", "internal/shard"},
		why: "makes and checks passes; sees no shard and writes no record"},
	{pkg: "internal/recovery", floor: peers, never: []string{"internal/server/gossip", "internal/keeper", "internal/dotenv"},
		why: "the log made anew: both sides of the operator's question, and the change of a store to the new log"},
	{pkg: "internal/repair", floor: repairs, never: []string{"internal/auth", "internal/server/gossip", "internal/keeper", "internal/dotenv", "internal/server/txn"},
		why: "sees no request and no policy, and writes no record"},
	{pkg: "internal/server/coordinator", floor: verbs, never: []string{"internal/server/gossip", "internal/keeper", "internal/identity"},
		why: "knows a request and a caller, not where the root key or a peer's certificate comes from"},
	{pkg: "internal/server/api", floor: doors, never: []string{"internal/store", "internal/shard", "internal/keeper", "internal/commitlog", "internal/server/replica", "internal/server/peer", "internal/server/txn", "internal/meta", "internal/server/gossip"},
		why: "HTTP only: a handler that could reach a shard or a key would be a way around the guard"},
	{pkg: "internal/server/api/v1", floor: protocols, never: []string{"internal/store", "internal/shard", "internal/keeper", "internal/commitlog", "internal/server/replica", "internal/server/peer", "internal/server/txn", "internal/meta", "internal/server/gossip"},
		why: "the native wire format: routes, JSON and problem answers; the pipeline runs them"},
	{pkg: "internal/server/api/vault", floor: protocols, never: []string{"internal/store", "internal/shard", "internal/keeper", "internal/commitlog", "internal/server/replica", "internal/server/peer", "internal/server/txn", "internal/meta", "internal/server/gossip"},
		why: "Vault's wire format, over the same secrets and on the same pipeline"},
	{pkg: "internal/console", floor: leaf, why: "the pages of the web console; nodes and dsvctl serve the same"},
	{pkg: "internal/cli/relay", floor: machine, only: []string{"", "client", "internal/cli/protection", "internal/console"}, why: "the console on loopback, as a client of the cluster"},
	{pkg: "internal/server/api/ui", floor: protocols, only: []string{"", "internal/server/api", "internal/console"}, why: "the console on the API port: files, and no data"},
	{pkg: "internal/server/node", floor: assembly, why: "builds the one node that main and the tests run; the only place that knows all parts"},
	{pkg: "internal/operator/setup", floor: installation, never: []string{"internal/server/node", "internal/server/api", "internal/server/coordinator", "internal/server/replica", "internal/server/peer", "internal/server/gossip"},
		why: "the operator's side: writes what a node reads, and links no server"},

	{pkg: "deploy/systemd", floor: ground, users: []string{"internal/operator/machine"}, why: "the units, for machines without the package"},
	{pkg: "internal/operator/bundle", floor: backends, only: []string{"internal/base/yamlfile", "internal/base/crypt", "internal/base/lazy"}, why: "the archive of one machine's files; touches no disk"},
	{pkg: "internal/operator/machine", floor: installation, users: []string{"internal/operator/doctor", "internal/operator/rollout", "internal/operator/restore", "cmd/dsvctl"}, why: "users, folders, units and SSH; no node links what acts as root"},
	{pkg: "internal/operator/rollout", floor: development, users: []string{"cmd/dsvctl", "internal/operator/restore"}, why: "the order in which brokers are formatted, started and restarted"},
	{pkg: "internal/operator/restore", floor: transfers, users: []string{"cmd/dsvctl"}, why: "the order of a restore's steps, from empty machines to a healthy cluster"},
	{pkg: "internal/operator/doctor", floor: development, users: []string{"cmd/dsvctl"}, why: "checks a machine from outside its processes, so that it works before their start"},
	{pkg: "internal/cli/migrate", floor: installation, users: []string{"cmd/dsvctl", "internal/cli/leaks", "internal/cli/migrate/vault", "internal/cli/transfer"}, why: "secrets with their history from another vault, over the HTTP API"},
	{pkg: "internal/operator/backup", floor: development, users: []string{"cmd/dsvctl", "internal/operator/backup/extract"}, why: "where backups lie; apart from setup, so that no node links a client of S3"},
	{pkg: "internal/operator/backup/extract", floor: transfers, users: []string{"cmd/dsvctl"}, never: []string{"internal/server/replica", "internal/server/peer", "internal/server/coordinator", "internal/server/node"},
		why: "secrets out of backups, without a cluster: no node may be able to do that"},
	{pkg: "internal/server/dev", floor: development, why: "a whole cluster in one process for `dsvnode dev` and tests: sets up, then runs the same nodes"},

	{pkg: "cmd/dsvctl", floor: commands, only: []string{"", "client", "client/e2e", "client/spiffe", "internal/carried", "internal/cli/protection", "internal/cli/output", "internal/cli/outfile", "internal/cli/terminal", "internal/cli/waiting", "internal/cli/lifetime", "internal/cli/unchanged", "internal/cli/resolve", "internal/cli/envplan", "internal/cli/rotate", "internal/cli/run", "internal/cli/savedlogin", "internal/contexts", "internal/cli/project", "internal/cli/fallback", "internal/cli/unseal", "internal/cli/transfer", "internal/cli/migrate/vault", "internal/cli/oidc", "internal/cli/relay", "internal/cli/auditexport", "internal/cli/leaks", "internal/cli/match", "internal/cli/policyfile", "internal/cli/vaultpolicy", "internal/dotenv", "internal/base/disk", "internal/base/textfile", "internal/base/flags", "internal/base/parse", "internal/base/yamlfile", "internal/cli/secretfile", "internal/cli/render", "internal/cli/migrate", "internal/operator/bundle", "internal/operator/machine", "internal/operator/doctor", "internal/operator/rollout", "internal/operator/restore", "internal/operator/setup", "internal/divergence", "internal/placement", "internal/operator/backup", "internal/operator/backup/extract", "internal/people", "internal/auth", "internal/base/sleep", "internal/base/lists", "internal/base/version"},
		why: "what a user meets goes over the HTTP API; init is done before there is a cluster, unseal while it cannot open, and an administrator signs on his own machine"},
	{pkg: "cmd/dsvnode", floor: commands, never: []string{"internal/store", "internal/shard", "internal/meta", "internal/server/coordinator", "internal/server/replica"},
		why: "flags and environment -> a Config -> Run"},

	{pkg: "tests", floor: plays, why: "plays with the whole house; may import anything"},
	{pkg: "tests/…", floor: plays, why: "demo, bench, a Kafka to test on, an API without nodes: any test may import them, no code of the house may"},
}

// owners: one owner per outside library, and nobody else.
var owners = map[string]string{
	"filippo.io/bigmod":                "internal/jwt",
	"filippo.io/nistec":                "internal/jwt",
	"github.com/hashicorp/hcl":         "internal/cli/vaultpolicy",
	"github.com/hashicorp/vault":       "internal/shard",
	"github.com/klauspost/reedsolomon": "internal/shard",
	"github.com/twmb/franz-go":         "internal/commitlog",
	"github.com/dgraph-io/badger":      "internal/store/badger",
	"go.etcd.io/etcd":                  "internal/store/etcd",
	"github.com/go-sql-driver/mysql":   "internal/store/mysql",
	"github.com/jackc/pgx":             "internal/store/postgres",
	"github.com/gomodule/redigo":       "internal/cli/rotate/redis",
	"modernc.org/sqlite":               "internal/store/sqlite",
	"github.com/hashicorp/memberlist":  "internal/server/gossip",
	"github.com/google/renameio":       "internal/base/disk",
	"github.com/go-chi/chi":            "internal/server/api",
	"github.com/minio/minio-go":        "internal/operator/backup",
}

// lent names the packages of an owned module that one more package may use.
var lent = map[string]string{
	"github.com/minio/minio-go/v7/pkg/credentials": "internal/base/awscreds", // it links no client of S3
	"github.com/jackc/pgx/v5/pgconn":               "internal/cli/rotate/postgres",
	"github.com/go-sql-driver/mysql":               "internal/cli/rotate/mysql",
}

// within names the only packages of an owned module that even its owner uses.
var within = map[string]string{
	"github.com/hashicorp/vault": "github.com/hashicorp/vault/shamir", // the rest of the module is BUSL-1.1
}

// imports of one package, tests apart: paths as written in the source.
type imports struct{ code, tests []string }

// graph maps a package, relative to the module, to its imports.
type graph map[string]imports

func TestLayers(t *testing.T) {
	g, err := readGraph("..")
	if err != nil {
		t.Fatal(err)
	}
	if len(g) < 5 {
		t.Fatalf("read only %d packages: the graph is not being read", len(g))
	}
	for _, f := range faults(house, g) {
		t.Error(f)
	}
	for _, r := range house {
		needs := func(pkg, imp string) {
			if !slices.ContainsFunc(g[pkg].code, func(p string) bool { return under(p, imp) }) {
				t.Errorf("%s does not import %s any more: take it out of the table", name(pkg), imp)
			}
		}
		for _, imp := range r.outside {
			needs(r.pkg, imp)
		}
		for _, pkg := range r.only {
			needs(r.pkg, path.Join(module, pkg))
		}
		for _, pkg := range r.users {
			needs(pkg, module+"/"+r.pkg)
		}
	}
}

// TestLayersCanFail feeds the check graphs with one wrong arrow each.
func TestLayersCanFail(t *testing.T) {
	own := module + "/"
	for _, c := range []struct{ name, pkg, imp, want string }{
		{"upstairs", "internal/store", own + "internal/meta", "upstairs"},
		{"the root imports a leaf", "", own + "internal/shard", "upstairs"},
		{"sideways between leaves", "internal/server/gossip", own + "internal/commitlog", "sideways"},
		{"api reaches the store", "internal/server/api", own + "internal/store", "must not"},
		{"repair sees policy", "internal/repair", own + "internal/auth", "must not"},
		{"dsvctl reaches inside", "cmd/dsvctl", own + "internal/server/peer", "may import only"},
		{"record language in a door", "internal/server/api", own + "internal/meta/metapb", "is for"},
		{"chi outside api", "internal/server/peer", "github.com/go-chi/chi/v5", "belongs to internal/server/api"},
		{"shamir outside shard", "internal/keeper", "github.com/hashicorp/vault/shamir", "belongs to internal/shard"},
		{"the rest of vault", "internal/shard", "github.com/hashicorp/vault/helper", "only github.com/hashicorp/vault/shamir"},
		{"a leaf with another library", "internal/shard", "github.com/spf13/cobra", "is not in its row"},
		{"help for tests in code", "internal/server/node", own + "tests/kit/apitest", "help for tests"},
		{"a package without a row", "internal/utils", "fmt", "has no row"},
		{"an import without a row", "internal/server/node", own + "internal/utils", "has no row"},
	} {
		t.Run(c.name, func(t *testing.T) {
			for kind, imp := range map[string]imports{"code": {code: []string{c.imp}}, "test": {tests: []string{c.imp}}} {
				got := faults(house, graph{c.pkg: imp})
				lenient := kind == "test" && slices.Contains([]string{"sideways", "must not", "may import only", "is for", "help for tests", "is not in its row"}, c.want)
				switch {
				case lenient && len(got) != 0:
					t.Errorf("%s: %q, want none: tests only may not look upstairs or borrow owned libraries", kind, got)
				case !lenient && (len(got) != 1 || !strings.Contains(got[0], c.want)):
					t.Errorf("%s: %q, want one fault with %q", kind, got, c.want)
				}
			}
		})
	}
	good := graph{
		"internal/meta":  {code: []string{"fmt", module, own + "internal/store", own + "internal/meta/metapb"}},
		"internal/shard": {code: []string{"github.com/hashicorp/vault/shamir"}},
		"tests/demo":     {code: []string{own + "internal/server/node", "github.com/twmb/franz-go/pkg/kgo"}},
	}
	if got := faults(house, good); len(got) != 0 {
		t.Errorf("good arrows are refused: %q", got)
	}
}

// TestHouseTable: every row has a reason, one row per package, and each name
// in it is a row itself.
func TestHouseTable(t *testing.T) {
	seen := map[string]bool{}
	for _, r := range house {
		if r.why == "" || seen[r.pkg] {
			t.Errorf("%q: no reason, or twice", r.pkg)
		}
		seen[r.pkg] = true
	}
	for _, r := range house {
		for _, p := range slices.Concat(r.only, r.never, r.users) {
			if !seen[p] {
				t.Errorf("%q names %q, which has no row", r.pkg, p)
			}
		}
	}
	for lib, o := range owners {
		if !seen[o] {
			t.Errorf("%s is owned by %q, which has no row", lib, o)
		}
	}
}

// faults lists everything in g that the table forbids.
func faults(table []row, g graph) []string {
	var out []string
	for _, pkg := range slices.Sorted(maps.Keys(g)) {
		from, ok := find(table, pkg)
		if !ok {
			out = append(out, fmt.Sprintf("%s has no row in the table of floors: add one with a reason", name(pkg)))
			continue
		}
		for _, imp := range g[pkg].code {
			out = append(out, arrow(table, from, pkg, imp, false)...)
		}
		for _, imp := range g[pkg].tests {
			out = append(out, arrow(table, from, pkg, imp, true)...)
		}
	}
	return out
}

// arrow judges one import. Test files may look sideways, so that a leaf's
// test can use another leaf; never upstairs, never at another's library.
func arrow(table []row, from row, pkg, imp string, test bool) []string {
	if from.floor == plays {
		return nil
	}
	fault := func(format string, a ...any) []string {
		return []string{fmt.Sprintf("%s imports %s: ", name(pkg), imp) + fmt.Sprintf(format, a...)}
	}
	target, ours := strings.CutPrefix(imp, module)
	target = strings.TrimPrefix(target, "/")
	if !ours {
		return outside(from, pkg, imp, test, fault)
	}
	to, ok := find(table, target)
	switch {
	case !ok:
		return fault("%s has no row in the table of floors", name(target))
	case target == pkg || test && to.floor == plays:
		return nil
	case to.floor == plays:
		return fault("it is help for tests (%s)", to.why)
	case to.floor > from.floor:
		return fault("the arrow points upstairs (%s)", from.why)
	case test:
		return nil
	case to.floor == from.floor:
		return fault("the arrow points sideways (%s)", from.why)
	case slices.Contains(from.never, target):
		return fault("it must not (%s)", from.why)
	case from.only != nil && !slices.Contains(from.only, target):
		return fault("it may import only %q (%s)", from.only, from.why)
	case to.users != nil && !slices.Contains(to.users, pkg):
		return fault("%s is for %q (%s)", target, to.users, to.why)
	}
	return nil
}

func outside(from row, pkg, imp string, test bool, fault func(string, ...any) []string) []string {
	for lib, owner := range owners {
		if !under(imp, lib) {
			continue
		}
		if borrower, isLent := lent[imp]; isLent && borrower == pkg {
			continue
		}
		if owner != pkg {
			return fault("the library belongs to %s", owner)
		}
		if w, ok := within[lib]; ok && imp != w {
			return fault("only %s of that module may be used", w)
		}
	}
	std := !strings.Contains(strings.Split(imp, "/")[0], ".")
	if std || test || from.floor != leaf || from.pkg == "client" {
		return nil
	}
	if !slices.ContainsFunc(from.outside, func(p string) bool { return under(imp, p) }) {
		return fault("a leaf uses the root package, the standard library and its own library; this one is not in its row")
	}
	return nil
}

func under(imp, prefix string) bool { return imp == prefix || strings.HasPrefix(imp, prefix+"/") }

func find(table []row, pkg string) (row, bool) {
	for _, r := range table {
		if r.pkg == pkg {
			return r, true
		}
	}
	for _, r := range table {
		if p, ok := strings.CutSuffix(r.pkg, "/…"); ok && strings.HasPrefix(pkg, p+"/") {
			return r, true
		}
	}
	return row{}, false
}

func name(pkg string) string {
	if pkg == "" {
		return "the root package"
	}
	return pkg
}

// readGraph reads every package of the module under root, whatever its build
// tags; modules of their own, testdata and hidden folders are left out.
func readGraph(root string) (graph, error) {
	g := graph{}
	err := filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			return skip(root, p, d.Name())
		}
		if !strings.HasSuffix(p, ".go") {
			return nil
		}
		f, err := parser.ParseFile(token.NewFileSet(), p, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(root, filepath.Dir(p))
		if err != nil {
			return err
		}
		pkg := path.Clean(filepath.ToSlash(rel))
		if pkg == "." {
			pkg = ""
		}
		im := g[pkg]
		for _, s := range f.Imports {
			v := strings.Trim(s.Path.Value, "\"`")
			if strings.HasSuffix(p, "_test.go") {
				im.tests = append(im.tests, v)
			} else {
				im.code = append(im.code, v)
			}
		}
		g[pkg] = im
		return nil
	})
	return g, err
}

func skip(root, p, base string) error {
	if p == root {
		return nil
	}
	_, err := os.Stat(filepath.Join(p, "go.mod"))
	if err == nil || base == "testdata" || strings.HasPrefix(base, ".") || strings.HasPrefix(base, "_") {
		return filepath.SkipDir
	}
	return nil
}
