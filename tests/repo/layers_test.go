package repo

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
)

// A rule keeps some packages away from others. Its paths are relative to the module, and "." is the root package.
// A path stands for a package with all packages below it, "x$" for x alone, and "*x" for each path that ends in x.
type rule struct {
	why    string
	from   []string // The rule is for these packages,
	except []string // but not for these.
	only   []string // If it is set, they may import nothing else of DSV.
	never  []string // They must not import these,
	but    []string // other than these.
	// transitive makes the rule hold through any number of packages in between.
	transitive bool
}

// Imports point down: from cmd to ctl and dev, to node, operator and client, to the shared core, to base.
// Every package under internal/ that is not named here belongs to the shared core.
var (
	ctl       = []string{"internal/ctl"}
	dev       = []string{"internal/dev"}
	node      = []string{"internal/node", "internal/repair"}
	operator  = []string{"internal/operator"}
	aboveCore = slices.Concat(ctl, dev, node, operator)
)

// testCode is what may import anything: the suites, and helpers such as package storetest.
var testCode = []string{"tests", "*test"}

// rules are the layers of the product. Keeping HTTP from shards, or the state machine from the clock, is a security
// property, and a review can miss one import. The rules name folders, so a new package needs no entry. They do not
// apply to the imports of tests.
var rules = []rule{
	{
		why:  "the root package has the types that all others share",
		from: []string{"."}, only: []string{"."},
	},
	{
		why:  "base has helpers that any package may use",
		from: []string{"internal/base"}, only: []string{".", "internal/base"},
	},
	{
		why:  "a program that imports the client links little else",
		from: []string{"client"}, except: []string{"client/e2e"},
		only: []string{
			".", "client$", "internal/base", "internal/protocol/carried", "internal/protocol/erase", "internal/protocol/layers",
		},
	},
	{
		why:  "the end-to-end client links the protocol, and no other part of a node",
		from: []string{"client/e2e"},
		only: []string{
			".", "client$", "internal/base", "internal/format", "internal/protocol/attachment", "internal/access/auth", "internal/protocol/e2e",
			"internal/envfile", "internal/access/jwt", "internal/meta", "internal/protocol/request", "internal/shard",
			"internal/protocol/layers",
		},
	},
	{
		why:  "the shared core knows nothing above it",
		from: []string{"internal"}, except: aboveCore, never: slices.Concat(aboveCore, []string{"client"}),
	},
	{
		why:  "the procedures of operators know no command line",
		from: operator, never: ctl,
	},
	{
		why:   "dsvctl links no node",
		from:  slices.Concat([]string{"cmd/dsvctl"}, ctl, operator),
		never: slices.Concat(node, dev, []string{"internal/store/drivers"}), transitive: true,
	},
	{
		why:   "a node links no command of a user, nothing that acts as root, and nothing that reads backups",
		from:  slices.Concat([]string{"cmd/dsvnode"}, dev, node),
		never: slices.Concat(ctl, []string{"internal/operator/machine", "internal/operator/backup"}), transitive: true,
		but: []string{"internal/ctl/contexts"}, // dsvnode dev saves a context for its user.
	},
	{
		why:  "only the cluster of dsvnode dev sets itself up",
		from: node, never: slices.Concat(dev, operator, []string{"client"}),
	},
	{
		why:  "a handler that could reach a shard or a key would be a way around the check of access",
		from: []string{"internal/node/api"},
		never: []string{
			"internal/commitlog", "internal/keys/keeper", "internal/meta", "internal/shard", "internal/store",
			"internal/node/gossip", "internal/node/holder", "internal/node/peer", "internal/node/replica", "internal/node/txn",
		},
	},
	{
		why:  "a holder decides by its own replica, and asks no other node",
		from: []string{"internal/node/holder"}, never: []string{"internal/node/peer"}, transitive: true,
	},
	{
		why:  "the transport reads no row and no setting",
		from: []string{"internal/node/peer"}, never: []string{"internal/access/control", "internal/store$"},
	},
	{
		why:  "only the package that assembles a node handles its root key, its gossip and the kind of its store",
		from: node, except: []string{"internal/node$"},
		never: []string{"internal/keys/keeper", "internal/node/gossip", "internal/store/badger", "internal/store/sealed"},
	},
	{
		why:  "repair sees no request and no policy, and writes no log record",
		from: []string{"internal/repair"}, never: []string{"internal/access/auth", "internal/protocol/request", "internal/node/txn"},
	},
	{
		why:   "access decisions, keepers and the audit log work without the store and the log",
		from:  []string{"internal/access/auth", "internal/access/jwt", "internal/keys/keeper", "internal/audit"},
		never: []string{"internal/store", "internal/commitlog"},
	},
	{
		why:  "the state machines are deterministic; their own lint_test.go checks which names they use",
		from: []string{"internal/meta", "internal/access/control"},
		only: []string{
			".", "internal/base", "internal/format", "internal/protocol/attachment", "internal/access/auth", "internal/commitlog", "internal/access/control",
			"internal/meta", "internal/protocol/proof", "internal/store$",
		},
	},
	{
		why:  "the product imports no test code",
		from: []string{".", "client", "cmd", "deploy", "internal"}, never: testCode,
	},
}

// owners names the only packages that may import a heavy or sensitive library. Tests may import any.
// The longest path that matches an import decides.
var owners = map[string][]string{
	"filippo.io/bigmod":                            {"internal/access/jwt"},
	"filippo.io/nistec":                            {"internal/access/jwt"},
	"github.com/KimMachineGun/automemlimit":        {"internal/node"},
	"github.com/agnivade/levenshtein":              {"internal/ctl/lookup"},
	"github.com/dgraph-io/badger":                  {"internal/store/badger"},
	"github.com/go-chi/chi":                        {"internal/node/api"},
	"github.com/go-sql-driver/mysql":               {"internal/store/mysql", "internal/ctl/rotate/mysql"},
	"github.com/gomodule/redigo":                   {"internal/ctl/rotate/redis"},
	"github.com/google/renameio":                   {"internal/base/disk"},
	"github.com/hashicorp/hcl":                     {"internal/ctl/vaultpolicy"},
	"github.com/hashicorp/memberlist":              {"internal/node/gossip"},
	"github.com/hashicorp/vault":                   nil, // Except for shamir, this module is under the BUSL.
	"github.com/hashicorp/vault/shamir":            {"internal/shard"},
	"github.com/pires/go-proxyproto":               {"internal/node/api"},
	"github.com/jackc/pgx":                         {"internal/store/postgres"},
	"github.com/jackc/pgx/v5/pgconn":               {"internal/store/postgres", "internal/ctl/rotate/postgres"},
	"github.com/klauspost/reedsolomon":             {"internal/shard"},
	"github.com/minio/minio-go":                    {"internal/operator/backup"},
	"github.com/minio/minio-go/v7/pkg/credentials": {"internal/operator/backup", "internal/base/awscreds"},
	"github.com/twmb/franz-go":                     {"internal/commitlog", "internal/ctl/migrate/legacy"},
	"go.etcd.io/etcd":                              {"internal/store/etcd"},
	"go.opentelemetry.io/otel/exporters":           {"internal/node/tracing/otlp"},
	"go.opentelemetry.io/otel/sdk":                 {"internal/node/tracing/otlp"},
	"modernc.org/sqlite":                           {"internal/store/sqlite"},
	"pault.ag/go/debian":                           {"internal/operator/deb"},
}

func TestLayers(t *testing.T) {
	g := readGraph(t)
	for _, r := range rules {
		for _, violation := range r.violations(g) {
			t.Error(violation)
		}
	}
	for _, violation := range ownerViolations(g) {
		t.Error(violation)
	}
}

// A rule with the former path of a package would forbid nothing.
func TestLayersNameExistingPackages(t *testing.T) {
	packages := readGraph(t).packages()
	var named []string
	for _, r := range rules {
		named = slices.Concat(named, r.from, r.except, r.only, r.never, r.but)
	}
	for _, owner := range owners {
		named = append(named, owner...)
	}
	for _, pattern := range named {
		if !slices.ContainsFunc(packages, func(pkg string) bool { return matches(pkg, pattern) }) {
			t.Errorf("there is no package %s", pattern)
		}
	}
}

// Each chain of imports breaks one rule, and each rule is broken by a chain.
func TestLayersCanFail(t *testing.T) {
	broken := map[string]bool{}
	for _, chain := range [][]string{
		{".", "internal/base/lists"},
		{"internal/base/new", "internal/shard"},
		{"client", "internal/meta"},
		{"client/spiffe", "client/e2e"},
		{"client/e2e", "internal/commitlog"},
		{"internal/new", "internal/node/replica"},
		{"internal/ctl/new", "deploy/new", "internal/node/replica"},
		{"internal/operator/new", "internal/repair"},
		{"internal/operator/new", "internal/ctl/output"},
		{"cmd/dsvnode", "deploy/new", "internal/ctl/output"},
		{"internal/node/new", "internal/operator/setup"},
		{"internal/node/api/v1", "internal/meta/metapb"},
		{"internal/node/peer", "internal/keys/keeper"},
		{"internal/node/holder", "internal/node/login", "internal/node/peer"},
		{"internal/node/peer", "internal/store"},
		{"internal/repair", "internal/access/auth"},
		{"internal/access/auth", "internal/store"},
		{"internal/meta", "internal/store/badger"},
		{"internal/node", "tests/kit/cluster"},
		{"internal/store/sealed", "internal/store/storetest"},
	} {
		g := graph{}
		for i, pkg := range chain[1:] {
			g[chain[i]] = []string{path.Join(module, pkg)}
		}
		var reasons []string
		for _, r := range rules {
			if len(r.violations(g)) > 0 {
				reasons = append(reasons, r.why)
				broken[r.why] = true
			}
		}
		if len(reasons) != 1 {
			t.Errorf("%q breaks the rules %q, want one", chain, reasons)
		}
	}
	for _, r := range rules {
		if !broken[r.why] {
			t.Errorf("no chain breaks the rule that %s", r.why)
		}
	}
}

func TestOwnersCanFail(t *testing.T) {
	for _, c := range []struct {
		pkg, library string
		want         int
	}{
		{"internal/shard", "github.com/hashicorp/vault/shamir", 0},
		{"internal/keys/keeper", "github.com/hashicorp/vault/shamir", 1},
		{"internal/shard", "github.com/hashicorp/vault/helper", 1},
		{"internal/node/api/v1", "github.com/go-chi/chi/v5", 1},
		{"internal/ctl/rotate/postgres", "github.com/jackc/pgx/v5/pgconn", 0},
		{"internal/ctl/rotate/postgres", "github.com/jackc/pgx/v5", 1},
		{"tests/demo", "github.com/twmb/franz-go/pkg/kgo", 0},
	} {
		if got := ownerViolations(graph{c.pkg: {c.library}}); len(got) != c.want {
			t.Errorf("%s with %s: %q, want %d violations", c.pkg, c.library, got, c.want)
		}
	}
}

// violations describes, for each package that breaks the rule, the shortest chain of imports that does.
func (r rule) violations(g graph) []string {
	var found []string
	for _, pkg := range g.packages() {
		if !matches(pkg, r.from...) || matches(pkg, r.except...) || matches(pkg, testCode...) {
			continue
		}
		chain := g.shortestChain(pkg, r.forbids)
		if len(chain) == 2 || len(chain) > 2 && r.transitive {
			found = append(found, fmt.Sprintf("%s, but %s", strings.Join(chain, " imports "), r.why))
		}
	}
	return found
}

func (r rule) forbids(pkg string) bool {
	if matches(pkg, r.but...) {
		return false
	}
	return matches(pkg, r.never...) || r.only != nil && !matches(pkg, r.only...)
}

// ownerViolations describes each import of a library by a package of the product that does not own it.
func ownerViolations(g graph) []string {
	var found []string
	for _, pkg := range g.packages() {
		if matches(pkg, testCode...) {
			continue
		}
		for _, imported := range g[pkg] {
			library := ownedLibrary(imported)
			if library != "" && !slices.Contains(owners[library], pkg) {
				found = append(found, fmt.Sprintf("%s imports %s, which only %q may", pkg, imported, owners[library]))
			}
		}
	}
	return found
}

// ownedLibrary returns the longest key of owners that matches an import, or "".
func ownedLibrary(imported string) string {
	longest := ""
	for library := range owners {
		if matches(imported, library) && len(library) > len(longest) {
			longest = library
		}
	}
	return longest
}

// matches reports whether one of the paths of a rule stands for a package.
func matches(pkg string, patterns ...string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		if suffix, ok := strings.CutPrefix(pattern, "*"); ok {
			return strings.HasSuffix(pkg, suffix)
		}
		return pattern == pkg || pattern == pkg+"$" || strings.HasPrefix(pkg, pattern+"/")
	})
}
