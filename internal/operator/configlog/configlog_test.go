package configlog_test

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"io"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/configlog"
	"github.com/dsvault/dsv/internal/operator/logio"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/internal/recovery"
)

// A key of the operator was replaced, and log.config knows it. An attacker with that key, the log key and Kafka,
// empties the control topic, writes a forged history, and "claims" the true newest CONFIG. The operator runs one
// command.
func TestAReplacedKeyChoosesNoFingerprint(t *testing.T) {
	for _, how := range []string{"delete-topics", "delete-records", "delete-topics-no-claim"} {
		t.Run(how, func(t *testing.T) {
			l, b := setuptest.BeginWithBroker(t)
			ctx := t.Context()
			setuptest.Init(t, setup.Options{Dir: l.Dir})
			compromised, err := setup.OperatorKey(l.OperatorKey(2))
			setuptest.Must(t, err)
			setuptest.Must(t, setuptest.ReplaceOperator(ctx, l.Dir, l.OperatorKey(1), io.Discard))
			before, err := custodian.ReadCluster(l.CustodianCluster())
			setuptest.Must(t, err)
			log, err := configlog.Open(ctx, setuptest.View(t, l, io.Discard), "test", nil)
			setuptest.Must(t, err)
			defer log.Close()
			cfg, err := log.Access.Config(ctx)
			setuptest.Must(t, err)

			if how == "delete-records" {
				end, err := log.EndOffset(ctx, commitlog.Control)
				setuptest.Must(t, err)
				setuptest.Must(t, log.Trim(ctx, commitlog.Control, end))
			} else {
				setuptest.Must(t, errors.Join(b.Fake().DeleteTopic("prod.log"), b.Fake().DeleteTopic("prod.control")))
				setuptest.Must(t, commitlog.Init(ctx, cfg))
			}
			forged, err := commitlog.Open(ctx, cfg)
			setuptest.Must(t, err)
			defer forged.Close()
			first, _ := meta.Accept(meta.Config{}, log.Found.Configs[0])
			fork := first
			fork.Operators = [][]byte{first.Operators[0], setuptest.Public(identity.NewKey())}
			if how != "delete-topics-no-claim" {
				own := identity.NewKey()
				fork.Operators[1] = setuptest.Public(own)
				pb, err := fork.Sign(compromised, first)
				setuptest.Must(t, err)
				setuptest.Must(t, setuptest.AppendConfig(ctx, forged, log.Found.Configs[0], commitlog.Control))
				setuptest.Must(t, setuptest.AppendConfig(ctx, forged, pb, commitlog.Control))
				claim := &auth.Setting{Type: logio.ClaimType, Id: "dsvctl operator replace", Value: log.Found.Config.Sum[:]}
				auth.SignAs(auth.Operator, setuptest.Signer(own), fork.ID(), claim)
				setuptest.Must(t, logio.AppendSetting(ctx, forged, claim))
				checkFingerprint(t, l, before, log.Found.Configs, []*metapb.Config{log.Found.Configs[0], pb})
				return
			}
			pb, err := fork.Sign(compromised, first)
			setuptest.Must(t, err)
			setuptest.Must(t, setuptest.AppendConfig(ctx, forged, log.Found.Configs[0], commitlog.Control))
			setuptest.Must(t, setuptest.AppendConfig(ctx, forged, pb, commitlog.Control))
			checkFingerprint(t, l, before, log.Found.Configs, []*metapb.Config{log.Found.Configs[0], pb})
		})
	}
}

func checkFingerprint(t *testing.T, l setup.Layout, before *custodian.Cluster, ours, forged []*metapb.Config) {
	out := new(strings.Builder)
	err := setuptest.ReplaceMember(t.Context(), l.Dir, "n2", l.OperatorKey(1), out)
	t.Logf("nodes new-key n2: %v\n%s", err, out)
	do2 := setup.Run(t.Context(), setup.Options{Dir: l.Dir}, io.Discard)
	t.Logf("init: %v", do2)
	after, err := custodian.ReadCluster(l.CustodianCluster())
	setuptest.Must(t, err)
	proves := func(all []*metapb.Config) bool {
		list := meta.WriteChain(all)
		return recovery.Header{ClusterID: after.ID, Configs: list}.MatchesFingerprint(after.Fingerprint)
	}
	if after.Fingerprint != before.Fingerprint {
		t.Errorf("people/cluster.yaml: %.8s became %.8s (topology %.8s). True backups fit: %v. The attacker's fit: %v",
			before.Fingerprint, after.Fingerprint, setuptest.Stored(t, l).Fingerprint, proves(ours), proves(forged))
	}
}

// Records that are void for the nodes do not stop the operator's commands: one that the log key does not
// open, and a first CONFIG of somebody's own in a partition that was trimmed.
func TestJunkStopsNoCommand(t *testing.T) {
	l, ctx := setuptest.Begin(t), t.Context()
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	log, err := configlog.Open(ctx, setuptest.View(t, l, io.Discard), "test", nil)
	setuptest.Must(t, err)
	defer log.Close()
	key, own := identity.NewKey(), log.Found.Config
	own.Operators = [][]byte{setuptest.Public(key)}
	pb, err := own.Sign(setuptest.Signer(key), meta.Config{})
	setuptest.Must(t, err)
	setuptest.Must(t, setuptest.AppendConfig(ctx, log.Log, pb, 1))
	setuptest.Must(t, log.Trim(ctx, 1, 1))
	cfg, err := log.Access.Config(ctx)
	setuptest.Must(t, err)
	cfg.Key = key
	outsider, err := commitlog.Open(ctx, cfg)
	setuptest.Must(t, err)
	defer outsider.Close()
	setuptest.Must(t, setuptest.AppendRaw(ctx, outsider, []byte("junk"), commitlog.Control))
	setuptest.Must(t, setuptest.ReplaceMember(ctx, l.Dir, "n1", l.OperatorKey(1), io.Discard))
}

// Two copies of the directory are used at once. The CONFIG that loses is never seen, so nobody can bring it into
// a partition. A command that was interrupted behind its claim goes on, and no other does.
func TestOneConfigOfAnEpochIsSeen(t *testing.T) {
	l, ctx := setuptest.Begin(t), t.Context()
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	key, err := setup.OperatorKey(l.OperatorKey(1))
	setuptest.Must(t, err)
	open := func() *configlog.Log {
		log, err := configlog.Open(ctx, setuptest.View(t, l, io.Discard), "test", nil)
		setuptest.Must(t, err)
		t.Cleanup(log.Close)
		return log
	}
	change := func(log *configlog.Log, software string) meta.Config {
		next := log.Found.Config
		next.Software = software
		return next
	}
	a, b := open(), open()
	setuptest.Must(t, a.Activate(ctx, change(a, "a"), key))
	if err := b.Activate(ctx, change(b, "b"), key); dsv.KindOf(err) != dsv.KindConflict {
		t.Errorf("the second of two: %v", err)
	}

	if len(a.Found.Config.Salt) == 0 {
		t.Error("a node could have known this CONFIG in advance")
	}
	next := change(a, "interrupted")
	next.Salt = configlog.Salt(key, a.Found.Config)
	_, err = next.Sign(key, a.Found.Config)
	setuptest.Must(t, err)
	for _, c := range []struct { // a claim without an operator key does not count
		key ed25519.PrivateKey
		sum []byte
	}{{setuptest.Signer(identity.NewKey()), []byte("other")}, {key, next.Sum[:]}} {
		claim := &auth.Setting{Type: logio.ClaimType, Value: c.sum}
		auth.SignAs(auth.Operator, c.key, a.Found.Config.ID(), claim)
		setuptest.Must(t, logio.AppendSetting(ctx, a.Log, claim))
	}
	if b = open(); dsv.KindOf(b.Activate(ctx, change(b, "b"), key)) != dsv.KindConflict {
		t.Error("another change passes one that has begun")
	}
	setuptest.Must(t, b.Activate(ctx, change(b, "interrupted"), key))

	for at, rec := range setuptest.ReadLog(t, l) {
		doc := new(metapb.ConfigDocument)
		if setuptest.Must(t, proto.Unmarshal(rec.GetConfig().GetDocument(), doc)); doc.GetSoftware() == "b" {
			t.Errorf("the CONFIG that lost stands at %s", at)
		}
	}
}

// A key of the operator was replaced long ago. An attacker makes a log with it, which the nodes pass over.
// So do the commands.
func TestToolPassesOverTheLogOfAReplacedKey(t *testing.T) {
	l, ctx := setuptest.Begin(t), t.Context()
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	compromised, err := setup.OperatorKey(l.OperatorKey(2))
	setuptest.Must(t, err)
	setuptest.Must(t, setuptest.ReplaceOperator(ctx, l.Dir, l.OperatorKey(1), io.Discard))
	log, err := configlog.Open(ctx, setuptest.View(t, l, io.Discard), "test", nil)
	setuptest.Must(t, err)
	defer log.Close()
	ours, err := log.Access.Config(ctx)
	setuptest.Must(t, err)
	was := log.Found.Config

	cfg := ours // the attacker: the replaced key, the log key, Kafka
	cfg.Generation = 1
	setuptest.Must(t, commitlog.Init(ctx, cfg))
	forged, err := commitlog.Open(ctx, cfg)
	setuptest.Must(t, err)
	defer forged.Close()
	first, _ := meta.Accept(meta.Config{}, log.Found.Configs[0])
	chunk, fork := &metapb.Chunk{}, first
	fork.Generation = 1
	for range forged.Partitions() {
		fork.Starts = append(fork.Starts, meta.LogStart{Next: 1, Sum: [32]byte(meta.ChainSum(meta.RowsSum(chunk), nil))})
	}
	pb, err := fork.Sign(compromised, first)
	setuptest.Must(t, err)
	setuptest.Must(t, setuptest.AppendConfig(ctx, forged, log.Found.Configs[0], commitlog.Control))
	setuptest.Must(t, setuptest.AppendConfig(ctx, forged, pb, commitlog.Control))
	setuptest.Must(t, logio.AppendSetting(ctx, forged, recovery.FilledSetting(fork, compromised, ours.Key, false)))
	body, err := meta.Encode(&metapb.Record{Body: &metapb.Record_Chunk{Chunk: chunk}})
	setuptest.Must(t, err)
	setuptest.Must(t, setuptest.AppendRaw(ctx, forged, body, commitlog.Control))
	if g, err := recovery.NewestGeneration(ctx, ours, was); g != 0 || err != nil {
		t.Fatalf("nodes would follow log %d, %v", g, err)
	}

	out := new(strings.Builder)
	setuptest.Must(t, setuptest.ReplaceMember(ctx, l.Dir, "n2", l.OperatorKey(1), out))
	again, err := commitlog.Open(ctx, ours)
	setuptest.Must(t, err)
	defer again.Close()
	found, err := logio.Read(ctx, again, log.Found.Configs[0], again.Partitions())
	setuptest.Must(t, err)
	if bytes.Equal(found.Config.KeyOf("n2"), was.KeyOf("n2")) {
		t.Errorf("in the log of the nodes n2's old key still counts (epoch %d), and the tool said:\n%s", found.Config.Epoch, out)
	}
}
