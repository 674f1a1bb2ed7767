package setup

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/people"
	"github.com/dsvault/dsv/internal/recovery"
)

// One key of the operator is lost: the other one replaces it, and can be replaced by the new
// one. The lost key counts no more.
func TestReplaceOperator(t *testing.T) {
	l := begin(t)
	if out := do(t, Options{Dir: l.Dir}); !strings.Contains(out, l.OperatorKey(1)) || !strings.Contains(out, l.OperatorKey(2)) {
		t.Errorf("init does not say where the operator's keys belong:\n%s", out)
	}
	safe := filepath.Join(t.TempDir(), "operator-1.key")
	move(t, l.OperatorKey(1), safe)
	lost, err := os.ReadFile(l.OperatorKey(2))
	if err != nil {
		t.Fatal(err)
	}
	replace := func(with string) error { return replaceOperator(t.Context(), l.Dir, with, new(strings.Builder)) }
	if err := replace(l.MemberKey("n1")); dsv.KindOf(err) != dsv.KindInvalid {
		t.Errorf("with a member's key: %v", err)
	}
	said := new(strings.Builder)
	if err := replaceOperator(t.Context(), l.Dir, safe, said); err != nil || !strings.Contains(said.String(), "n5 may not have read this") || !strings.Contains(said.String(), "prod.control.N with an N above 0,") {
		t.Fatalf("while no node runs: %v\n%s", err, said)
	}
	do(t, Options{Dir: l.Dir}) // it keeps the fingerprint
	top, _ := LoadTopology(l.Topology())
	all, now, _ := (&Runner{lay: l, t: top}).known()
	if c, err := people.ReadCluster(l.PeopleCluster()); err != nil || c.Fingerprint != meta.Fingerprints(all)[1] || c.Fingerprint == c.ID {
		t.Errorf("the people are given %+v, and the CONFIG is %s: %v", c, now.ID(), err)
	}
	fresh, err := identity.ReadKeyFile(l.OperatorKey(2))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(safe+".lost", lost, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := replace(safe + ".lost"); dsv.KindOf(err) != dsv.KindInvalid {
		t.Errorf("with the lost key: %v", err)
	}
	if err := replace(l.OperatorKey(2)); err != nil {
		t.Errorf("with the new key: %v", err)
	}

	if err := replaceMember(t.Context(), l.Dir, "n9", l.OperatorKey(2), new(strings.Builder)); dsv.KindOf(err) != dsv.KindInvalid {
		t.Errorf("of no member: %v", err)
	}
	if err := replaceMember(t.Context(), l.Dir, "n2", l.OperatorKey(2), new(strings.Builder)); err != nil {
		t.Fatal(err)
	}
	member, err := identity.ReadKeyFile(l.MemberKey("n2"))
	if err != nil {
		t.Fatal(err)
	}

	// Every partition has followed, as a node reads it.
	conf := map[string]meta.Config{}
	log := readLog(t, l)
	for _, p := range []string{"0", "1", "2", "65535"} {
		for offset := 0; ; offset++ {
			rec := log[p+":"+string(rune('0'+offset))]
			if rec == nil {
				break
			}
			if c, void := meta.Accept(conf[p], rec.GetConfig()); void == "" {
				conf[p] = c
			}
		}
		if c := conf[p]; c.Epoch != 4 || !bytes.Equal(c.MemberKeys[1], public(member)) || c.ClusterID != stored(t, l).Cluster.ID || !bytes.Equal(c.Operators[1], public(fresh)) {
			t.Errorf("partition %s: %+v", p, c)
		}
	}
	do(t, Options{Dir: l.Dir}) // init still knows its log
}

// A thief has put a CONFIG of his own into a partition before his key was replaced. It counts there, and the operator
// learns of it.
func TestThiefBeforeReplaceOperator(t *testing.T) {
	l := begin(t)
	do(t, Options{Dir: l.Dir})
	r := commandIn(t, l, io.Discard)
	log, err := r.openLog(t.Context(), "test", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer log.close()
	stolen, err := OperatorKey(l.OperatorKey(2))
	if err != nil {
		t.Fatal(err)
	}
	his := log.found.config
	his.Operators = his.Operators[1:]
	pb, err := his.Sign(stolen, log.found.config)
	if err != nil {
		t.Fatal(err)
	}
	if err := appendConfig(t.Context(), log.Log, pb, 1); err != nil {
		t.Fatal(err)
	}
	err = replaceOperator(t.Context(), l.Dir, l.OperatorKey(1), new(strings.Builder))
	if dsv.KindOf(err) != dsv.KindConflict || !strings.Contains(err.Error(), "partition 1 ") {
		t.Errorf("got %v", err)
	}
}

// Records that are void for the nodes do not stop the operator's commands: one that the log key does not
// open, and a first CONFIG of somebody's own in a partition that was trimmed.
func TestJunkStopsNoCommand(t *testing.T) {
	l, ctx := begin(t), t.Context()
	do(t, Options{Dir: l.Dir})
	log, err := commandIn(t, l, io.Discard).openLog(ctx, "test", nil)
	noFault(t, err)
	defer log.close()
	key, own := identity.NewKey(), log.found.config
	own.Operators = [][]byte{public(key)}
	pb, err := own.Sign(signer(key), meta.Config{})
	noFault(t, err)
	noFault(t, appendConfig(ctx, log.Log, pb, 1))
	noFault(t, log.Trim(ctx, 1, 1))
	cfg, err := log.w.logConfig(ctx)
	noFault(t, err)
	cfg.Key = key
	stranger, err := commitlog.Open(ctx, cfg)
	noFault(t, err)
	defer stranger.Close()
	noFault(t, appendOne(ctx, stranger, []byte("junk"), commitlog.Control))
	noFault(t, replaceMember(ctx, l.Dir, "n1", l.OperatorKey(1), io.Discard))
}

// Two copies of the directory are used at once. The CONFIG that loses is never seen, so nobody can bring it into
// a partition. A command that was interrupted behind its claim goes on, and no other does.
func TestOneConfigOfAnEpochIsSeen(t *testing.T) {
	l, ctx := begin(t), t.Context()
	do(t, Options{Dir: l.Dir})
	key, err := OperatorKey(l.OperatorKey(1))
	noFault(t, err)
	open := func() *configLog {
		log, err := commandIn(t, l, io.Discard).openLog(ctx, "test", nil)
		noFault(t, err)
		t.Cleanup(log.close)
		return log
	}
	change := func(log *configLog, software string) meta.Config {
		next := log.found.config
		next.Software = software
		return next
	}
	a, b := open(), open()
	noFault(t, a.enforce(ctx, change(a, "a"), key))
	if err := b.enforce(ctx, change(b, "b"), key); dsv.KindOf(err) != dsv.KindConflict {
		t.Errorf("the second of two: %v", err)
	}

	if len(a.found.config.Salt) == 0 {
		t.Error("a node could have known this CONFIG in advance")
	}
	next := change(a, "interrupted")
	next.Salt = salt(key, a.found.config)
	_, err = next.Sign(key, a.found.config)
	noFault(t, err)
	for _, c := range []struct { // a stranger's claim is none
		key ed25519.PrivateKey
		sum []byte
	}{{signer(identity.NewKey()), []byte("other")}, {key, next.Sum[:]}} {
		claim := &auth.Setting{Type: claimType, Value: c.sum}
		auth.SignAs(auth.Operator, c.key, a.found.config.ID(), claim)
		noFault(t, appendSetting(ctx, a.Log, claim))
	}
	if b = open(); dsv.KindOf(b.enforce(ctx, change(b, "b"), key)) != dsv.KindConflict {
		t.Error("another change passes one that has begun")
	}
	noFault(t, b.enforce(ctx, change(b, "interrupted"), key))

	for at, rec := range readLog(t, l) {
		doc := new(metapb.ConfigDocument)
		if noFault(t, proto.Unmarshal(rec.GetConfig().GetDocument(), doc)); doc.GetSoftware() == "b" {
			t.Errorf("the CONFIG that lost stands at %s", at)
		}
	}
}

// The first tokens are the operator's. Without a key of the operator init makes none, and says so.
func TestFirstTokensNeedTheOperator(t *testing.T) {
	l, safe := begin(t), Layout{t.TempDir()}
	carry := func(key int, from, to Layout) {
		if err := os.Rename(from.OperatorKey(key), to.OperatorKey(key)); err != nil {
			t.Fatal(err)
		}
	}
	carry(1, l, safe)
	carry(2, l, safe)
	if err := Run(t.Context(), Options{Dir: l.Dir}, io.Discard); dsv.KindOf(err) != dsv.KindConflict || !strings.Contains(err.Error(), "operator-1.key") {
		t.Errorf("got %v", err)
	}
	move(t, l.MemberKey("n1"), l.OperatorKey(1))
	if err := Run(t.Context(), Options{Dir: l.Dir}, io.Discard); dsv.KindOf(err) != dsv.KindConflict {
		t.Errorf("with another key: %v", err)
	}
	carry(2, safe, l)
	do(t, Options{Dir: l.Dir})
	carry(2, l, safe)
	do(t, Options{Dir: l.Dir})
}

// A key of the operator was replaced long ago. Its thief makes a log of his own, which the nodes pass over.
// So do the commands.
func TestToolPassesOverTheLogOfAReplacedKey(t *testing.T) {
	l, ctx := begin(t), t.Context()
	do(t, Options{Dir: l.Dir})
	stolen, err := OperatorKey(l.OperatorKey(2))
	noFault(t, err)
	noFault(t, replaceOperator(ctx, l.Dir, l.OperatorKey(1), io.Discard))
	log, err := commandIn(t, l, io.Discard).openLog(ctx, "test", nil)
	noFault(t, err)
	defer log.close()
	ours, err := log.w.logConfig(ctx)
	noFault(t, err)
	was := log.found.config

	cfg := ours // the thief: the replaced key, the log key, Kafka
	cfg.Generation = 1
	noFault(t, commitlog.Init(ctx, cfg))
	his, err := commitlog.Open(ctx, cfg)
	noFault(t, err)
	defer his.Close()
	first, _ := meta.Accept(meta.Config{}, log.found.configs[0])
	piece, fork := &metapb.State{}, first
	fork.Generation = 1
	for range his.Partitions() {
		fork.Places = append(fork.Places, meta.Place{Next: 1, Sum: [32]byte(meta.ChainSum(meta.RowsSum(piece), nil))})
	}
	pb, err := fork.Sign(stolen, first)
	noFault(t, err)
	noFault(t, appendConfig(ctx, his, log.found.configs[0], commitlog.Control))
	noFault(t, appendConfig(ctx, his, pb, commitlog.Control))
	noFault(t, appendSetting(ctx, his, recovery.Filled(fork, stolen, ours.Key, false)))
	body, err := meta.Encode(&metapb.Record{Body: &metapb.Record_State{State: piece}})
	noFault(t, err)
	noFault(t, appendOne(ctx, his, body, commitlog.Control))
	if g, err := recovery.Newer(ctx, ours, was); g != 0 || err != nil {
		t.Fatalf("nodes would follow log %d, %v", g, err)
	}

	out := new(strings.Builder)
	noFault(t, replaceMember(ctx, l.Dir, "n2", l.OperatorKey(1), out))
	again, err := commitlog.Open(ctx, ours)
	noFault(t, err)
	defer again.Close()
	found, err := survey(ctx, again, log.found.configs[0], again.Partitions())
	noFault(t, err)
	if bytes.Equal(found.config.KeyOf("n2"), was.KeyOf("n2")) {
		t.Errorf("in the log of the nodes n2's old key still counts (epoch %d), and the tool said:\n%s", found.config.Epoch, out)
	}
}

// The control topic lacks a CONFIG that partitions may have: Kafka has lost it, or it closes the log and did not get
// there. No command signs a second one for its epoch.
func TestNoConfigBesideOneThatWasSent(t *testing.T) {
	l, ctx := begin(t), t.Context()
	do(t, Options{Dir: l.Dir})
	r := commandIn(t, l, io.Discard)
	key, err := OperatorKey(l.OperatorKey(1))
	if err != nil {
		t.Fatal(err)
	}
	first, _ := base64.StdEncoding.DecodeString(r.t.Config)
	stopped := &reported{Report: recovery.Report{Configs: [][]byte{first}, Places: make([]meta.Place, r.t.Log.Partitions+1)}}
	configs, _, err := rebuildIn(r).closedChain([]*reported{stopped}, key)
	noFault(t, err)
	if err := rebuildIn(r).closeLog(ctx, []*reported{stopped}, configs, commitlog.Config{}); err != nil {
		t.Fatal(err)
	}
	before := len(readLog(t, l))
	err = replaceOperator(ctx, l.Dir, l.OperatorKey(1), io.Discard)
	if dsv.KindOf(err) != dsv.KindConflict || !strings.Contains(err.Error(), "log rebuild --close") || len(readLog(t, l)) != before {
		t.Errorf("got %v", err)
	}
}

// A key is replaced, and no node reads that before the log is lost. The new log has the change all the same. Nodes
// that tell of another one are not believed.
func TestANewLogHasWhatOnlyTheDirectoryKnows(t *testing.T) {
	l := begin(t)
	do(t, Options{Dir: l.Dir})
	key, err := OperatorKey(l.OperatorKey(1))
	stolen, err2 := OperatorKey(l.OperatorKey(2))
	if err := errors.Join(err, err2, replaceOperator(t.Context(), l.Dir, l.OperatorKey(1), io.Discard)); err != nil {
		t.Fatal(err)
	}
	r := commandIn(t, l, io.Discard)
	first, _ := base64.StdEncoding.DecodeString(r.t.Config)
	node := &reported{Report: recovery.Report{Configs: [][]byte{first}}}
	if all, now, err := rebuildIn(r).closedChain([]*reported{node}, key); err != nil || len(all) != 3 || !now.Closed || now.HasOperator(stolen) {
		t.Errorf("%d CONFIGs, the replaced key counts: %v, %v", len(all), now.HasOperator(stolen), err)
	}
	if _, _, err := rebuildIn(r).closedChain([]*reported{node}, stolen); dsv.KindOf(err) != dsv.KindInvalid {
		t.Errorf("with the replaced key: %v", err)
	}
	all, his, _ := meta.ReadChain(node.Configs, r.t.Cluster.ID)
	pb, _ := his.Sign(stolen, his)
	node.Configs = meta.WriteChain(append(all, pb))
	if _, _, err := rebuildIn(r).closedChain([]*reported{node}, key); dsv.KindOf(err) != dsv.KindConflict {
		t.Errorf("with a CONFIG of the replaced key: %v", err)
	}
}
