package survival

// A kind is "record", "op", "setting" or "row", and a name. This file finds the kinds that the code declares, and
// those that a cluster has really stored. Each needs a line.

import (
	"bytes"
	"crypto/tls"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/access/control/datastore"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/tests/compat/release"
	"github.com/dsvault/dsv/tests/kit/disk"
)

type kinds map[string]bool

func (k kinds) sorted() []string { return slices.Sorted(maps.Keys(k)) }

// requireLines fails for each kind that no line has.
func (k kinds) requireLines(t *testing.T, where string) {
	t.Helper()
	for _, kind := range k.sorted() {
		if !slices.ContainsFunc(lines, func(l line) bool { return slices.Contains(l.kinds, kind) }) {
			t.Errorf("%s has the kind %q, and no line of the table writes and reads it: see tests/compat/survival/doc.go", where, kind)
		}
	}
}

func TestEveryKindHasALine(t *testing.T) {
	declared := writtenByClients()
	for _, name := range bodyNames(new(metapb.Record)) {
		declared["record "+name] = true
	}
	for _, index := range control.Indexes() {
		declared["setting "+index.Name()] = true
	}
	declared["setting claim"] = true // Only the operator's commands know it. It precedes each later CONFIG.
	declared["row "+datastore.IndexRows] = true
	// Many rows exist only for a moment, so a store would not show them all.
	declared.addRows(t, "m", `(?m)^\s*(?:const )?kind[A-Z]\w*\s*= '(.)'`, "meta")
	declared.addRows(t, "", `"(r[a-z]{1,2})"`, "store/state", "access/control")

	declared.requireLines(t, "the code")
	for _, l := range lines {
		for _, kind := range l.kinds {
			if !declared[kind] {
				t.Errorf("the line %q has the kind %q, which the code does not declare", l.name, kind)
			}
		}
	}
}

// writtenByClients returns the operations and the settings of the protocol buffers.
func writtenByClients() kinds {
	k := kinds{}
	for number, name := range metapb.OpKind_name {
		if number != 0 {
			k["op "+name] = true
		}
	}
	for _, name := range bodyNames(new(metapb.PolicyItem)) {
		k["setting "+name] = true
	}
	return k
}

func body(m proto.Message) protoreflect.OneofDescriptor {
	return m.ProtoReflect().Descriptor().Oneofs().ByName("body")
}

func bodyNames(m proto.Message) (names []string) {
	fields := body(m).Fields()
	for i := range fields.Len() {
		names = append(names, string(fields.Get(i).Name()))
	}
	return names
}

// addRows adds the prefixes of keys that the sources of some packages spell out.
func (k kinds) addRows(t *testing.T, prefix, pattern string, packages ...string) {
	for _, name := range packages {
		files, _ := filepath.Glob(filepath.Join(release.Root(t), "internal", name, "*.go"))
		for _, file := range slices.DeleteFunc(files, func(f string) bool { return strings.HasSuffix(f, "_test.go") }) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, match := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
				k["row "+prefix+string(match[1])] = true
			}
		}
	}
}

func kindOfRow(key []byte) string {
	switch {
	case key[0] == 'm' && len(key) > 3: // The partition stands between the two letters.
		return "row m" + string(key[3])
	case bytes.HasPrefix(key, []byte(datastore.ItemRows)):
		name, _, _ := bytes.Cut(key[len(datastore.ItemRows):], []byte(":"))
		return "setting " + string(name)
	case bytes.HasPrefix(key, []byte("rj")):
		return "row " + string(key[:min(len(key), 3)])
	}
	return "row " + string(key[:min(len(key), 2)])
}

func (s *site) topology() setup.Topology {
	topology, err := setup.LoadTopology(s.Layout().Topology())
	s.must(err)
	return topology
}

// checkLog requires a line for all that the first log has. With everything, the lines must also have written each
// operation and setting, so that naming a kind is not enough.
func (s *site) checkLog(everything bool) {
	topology := s.topology()
	operator, err := identity.Load(setup.Identity(s.Layout().Operator()))
	s.must(err)
	key, err := identity.ReadKeyFile(s.Layout().LogKey())
	s.must(err)
	log, err := commitlog.Open(s.ctx, commitlog.Config{
		Brokers: topology.Log.Brokers, TLS: operator.BrokerTLS, Cluster: topology.Cluster.Name, ClusterID: topology.Cluster.ID,
		Partitions: topology.Log.Partitions, Key: key, Incarnation: dsv.NewIncarnation(),
	})
	s.must(err)
	defer func() { _ = log.Close() }()
	records, err := disk.ReadLog(s.ctx, log)
	s.must(err)

	found := kinds{}
	for _, r := range records {
		if record := meta.Decode(r.Body); record != nil {
			s.must(found.addRecord(record))
		}
	}
	found.requireLines(s.t, "the log")
	for _, kind := range writtenByClients().sorted() {
		if everything && !found[kind] {
			s.t.Errorf("no line has written the kind %q into the log", kind)
		}
	}
}

func (k kinds) addRecord(record *metapb.Record) error {
	k["record "+string(record.ProtoReflect().WhichOneof(body(record)).Name())] = true
	if setting := record.GetSetting(); setting != nil {
		k["setting "+setting.GetType()] = true
	}
	prepares := [][]byte{record.GetCommit().GetPrepare()}
	for _, commit := range record.GetGroup().GetCommits() {
		prepares = append(prepares, commit.GetPrepare())
	}
	for _, encoded := range prepares {
		prepare := new(metapb.Prepare)
		if err := proto.Unmarshal(encoded, prepare); err != nil {
			return err
		}
		for _, op := range prepare.GetOps() {
			k["op "+op.GetKind().String()] = true
		}
	}
	return nil
}

// checkRows stops the first node, and requires a line for each row in its store. It reads only Badger's.
func (s *site) checkRows() {
	status, err := s.nodes[0].Status(s.ctx)
	s.must(err)
	if slices.ContainsFunc(status.Members, func(m dsv.MemberStatus) bool { return m.Store == "sqlite" }) {
		return
	}
	root := s.rootKey(0)
	defer root.Wipe()
	s.must(s.Node(0).Stop())
	st, err := badger.Open(badger.Options{Dir: filepath.Join(s.DataDir(0), "store"), EncryptionKey: root.Derive("store")})
	s.must(err)
	defer func() { _ = st.Close() }()
	found := kinds{}
	s.must(store.View(s.ctx, st, func(tx store.Txn) error {
		return store.Scan(tx, nil, func(row store.Row) error {
			found[kindOfRow(row.Key)] = true
			return nil
		})
	}))
	if !found["row rs"] {
		s.t.Errorf("the store has no shard, but only %q", found.sorted())
	}
	found.requireLines(s.t, "the store")
}

// rootKey collects a node's root key from the keepers, as the node does.
func (s *site) rootKey(node int) *keeper.Root {
	own, err := identity.Load(setup.Identity(s.Layout().Node(s.NodeID(node))))
	s.must(err)
	check, err := keeper.ReadCheck(filepath.Join(s.DataDir(node), "root.check"))
	s.must(err)
	keepers := s.Topology().Keepers
	c, err := keeper.NewClient(keeper.ClientConfig{
		Keepers: keepers.Keepers, Threshold: keepers.Threshold, Cluster: s.topology().Cluster.ID, Node: s.NodeID(node),
		TLS: func(k dsv.NodeID) *tls.Config { return own.ClientTLS(own.ID().Peer(identity.RoleKeeper, k)) },
	})
	s.must(err)
	defer c.Close()
	root, _, err := c.Obtain(s.ctx, keeper.ObtainOptions{Known: &check})
	s.must(err)
	return root
}
