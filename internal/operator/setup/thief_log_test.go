package setup

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/people"
	"github.com/dsvault/dsv/internal/recovery"
)

// A key of the operator was replaced, and log.config knows it. Its thief, with the log key and Kafka, empties the
// control topic, writes a history of his own, and "claims" the true newest CONFIG. The operator runs one command.
func TestAReplacedKeyChoosesNoFingerprint(t *testing.T) {
	for _, how := range []string{"delete-topics", "delete-records", "delete-topics-no-claim"} {
		t.Run(how, func(t *testing.T) {
			l, b := beginWithBroker(t)
			ctx := t.Context()
			do(t, Options{Dir: l.Dir})
			stolen, err := OperatorKey(l.OperatorKey(2))
			noFault(t, err)
			noFault(t, replaceOperator(ctx, l.Dir, l.OperatorKey(1), io.Discard))
			before, err := people.ReadCluster(l.PeopleCluster())
			noFault(t, err)
			log, err := commandIn(t, l, io.Discard).openLog(ctx, "test", nil)
			noFault(t, err)
			defer log.close()
			cfg, err := log.w.logConfig(ctx)
			noFault(t, err)

			if how == "delete-records" {
				end, err := log.EndOffset(ctx, commitlog.Control)
				noFault(t, err)
				noFault(t, log.Trim(ctx, commitlog.Control, end))
			} else {
				noFault(t, errors.Join(b.Fake().DeleteTopic("prod.log"), b.Fake().DeleteTopic("prod.control")))
				noFault(t, commitlog.Init(ctx, cfg))
			}
			his, err := commitlog.Open(ctx, cfg)
			noFault(t, err)
			defer his.Close()
			first, _ := meta.Accept(meta.Config{}, log.found.configs[0])
			fork := first
			fork.Operators = [][]byte{first.Operators[0], public(identity.NewKey())}
			if how != "delete-topics-no-claim" {
				own := identity.NewKey()
				fork.Operators[1] = public(own)
				pb, err := fork.Sign(stolen, first)
				noFault(t, err)
				noFault(t, appendConfig(ctx, his, log.found.configs[0], commitlog.Control))
				noFault(t, appendConfig(ctx, his, pb, commitlog.Control))
				claim := &auth.Setting{Type: claimType, Id: "dsvctl operator replace", Value: log.found.config.Sum[:]}
				auth.SignAs(auth.Operator, signer(own), fork.ID(), claim)
				noFault(t, appendSetting(ctx, his, claim))
				judge(t, l, before, log.found.configs, []*metapb.Config{log.found.configs[0], pb})
				return
			}
			pb, err := fork.Sign(stolen, first)
			noFault(t, err)
			noFault(t, appendConfig(ctx, his, log.found.configs[0], commitlog.Control))
			noFault(t, appendConfig(ctx, his, pb, commitlog.Control))
			judge(t, l, before, log.found.configs, []*metapb.Config{log.found.configs[0], pb})
		})
	}
}

func judge(t *testing.T, l Layout, before *people.Cluster, ours, his []*metapb.Config) {
	out := new(strings.Builder)
	err := replaceMember(t.Context(), l.Dir, "n2", l.OperatorKey(1), out)
	t.Logf("nodes new-key n2: %v\n%s", err, out)
	do2 := Run(t.Context(), Options{Dir: l.Dir}, io.Discard)
	t.Logf("init: %v", do2)
	after, err := people.ReadCluster(l.PeopleCluster())
	noFault(t, err)
	proves := func(all []*metapb.Config) bool {
		list := meta.WriteChain(all)
		return recovery.Header{ClusterID: after.ID, Configs: list}.Proves(after.Fingerprint)
	}
	if after.Fingerprint != before.Fingerprint {
		t.Errorf("people/cluster.yaml: %.8s became %.8s (topology %.8s). True backups fit: %v. The thief's fit: %v",
			before.Fingerprint, after.Fingerprint, stored(t, l).Fingerprint, proves(ours), proves(his))
	}
}

// The same log of the thief. log upgrade must not report success on it.
func TestNoUpgradeOnTheThiefsLog(t *testing.T) {
	l, ctx := begin(t), t.Context()
	do(t, Options{Dir: l.Dir})
	stolen, err := OperatorKey(l.OperatorKey(2))
	noFault(t, err)
	key, err := OperatorKey(l.OperatorKey(1))
	noFault(t, err)
	noFault(t, replaceOperator(ctx, l.Dir, l.OperatorKey(1), io.Discard))
	log, err := commandIn(t, l, io.Discard).openLog(ctx, "test", nil)
	noFault(t, err)
	defer log.close()
	end, err := log.EndOffset(ctx, commitlog.Control)
	noFault(t, err)
	noFault(t, log.Trim(ctx, commitlog.Control, end))
	first, _ := meta.Accept(meta.Config{}, log.found.configs[0])
	fork, own := first, identity.NewKey()
	fork.Operators, fork.Level = [][]byte{first.Operators[0], public(own)}, meta.Level
	pb, err := fork.Sign(stolen, first)
	noFault(t, err)
	noFault(t, appendConfig(ctx, log.Log, log.found.configs[0], commitlog.Control))
	noFault(t, appendConfig(ctx, log.Log, pb, commitlog.Control))
	claim := &auth.Setting{Type: claimType, Value: log.found.config.Sum[:]}
	auth.SignAs(auth.Operator, signer(own), fork.ID(), claim)
	noFault(t, appendSetting(ctx, log.Log, claim))
	out := new(strings.Builder)
	if err := commandIn(t, l, out).UpgradeLog(ctx, key); err == nil {
		t.Errorf("it succeeds:\n%s", out)
	}
}
