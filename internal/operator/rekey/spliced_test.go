package rekey_test

import (
	"crypto/ed25519"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

// operator replace is interrupted, log rebuild --close carries it into a new log, and the operator runs it again,
// as told. Before that, an attacker with the old key has rewritten the control topic: a forged CONFIG at epoch 2,
// the true document of epoch 3 signed by the attacker, and the true rest.
func TestASplicedHistoryChoosesNoFingerprint(t *testing.T) {
	l, ctx := setuptest.Begin(t), t.Context()
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	compromised, err := setup.OperatorKey(l.OperatorKey(2))
	setuptest.Must(t, err)
	setuptest.Interrupt(t, l, "dsvctl operator replace", func(r *setup.Directory, c meta.Config) meta.Config {
		fresh, err := r.EnsureKey(l.OperatorKey(2) + ".new")
		setuptest.Must(t, err)
		c.Operators = [][]byte{c.Operators[0], fresh}
		return c
	})
	setuptest.RebuildLog(t, l)
	text, err := os.ReadFile(l.Topology())
	setuptest.Must(t, err)
	w, err := setuptest.View(t, l, io.Discard).LogAccess()
	setuptest.Must(t, err)
	log, found, err := w.Open(ctx, commitlog.Control)
	setuptest.Must(t, err)
	defer log.Close()
	ours := found.Configs
	setuptest.Must(t, setuptest.View(t, l, io.Discard).RememberConfigs(ours)) // as rebuild.Run ends
	t.Log("CONFIGs:", len(ours), "fingerprint in the topology:", strings.Contains(string(text), "fingerprint"))

	end, err := log.EndOffset(ctx, commitlog.Control)
	setuptest.Must(t, err)
	setuptest.Must(t, log.Trim(ctx, commitlog.Control, end))
	first, _ := meta.Accept(meta.Config{}, ours[0])
	fork, own := first, identity.NewKey()
	fork.Operators = [][]byte{first.Operators[0], setuptest.Public(own)}
	pb, err := fork.Sign(compromised, first)
	setuptest.Must(t, err)
	doc := ours[2].GetDocument()
	again := &metapb.Config{Document: doc, Signature: proof.Sign(ed25519.PrivateKey(setuptest.Signer(own)), proof.Config, fork.ClusterID, fork.Sum[:], doc)}
	forged := append([]*metapb.Config{ours[0], pb, again}, ours[3:]...)
	for _, c := range forged {
		setuptest.Must(t, setuptest.AppendConfig(ctx, log, c, commitlog.Control))
	}
	out := new(strings.Builder)
	err = setuptest.ReplaceOperator(ctx, l.Dir, l.OperatorKey(1), out)
	t.Logf("%v\n%s", err, out)
	known, _, _ := setuptest.View(t, l, io.Discard).KnownConfigs()
	if f := setuptest.Stored(t, l).Fingerprint; f != "" && !slices.Contains(meta.Fingerprints(known), f) {
		t.Errorf("fingerprint %.8s fits neither log.config nor any true backup; the attacker's history: %v", f, slices.Contains(meta.Fingerprints(forged), f))
	}
	// The attacker is shut out, and the log has the true history again.
	end, err = log.EndOffset(ctx, commitlog.Control)
	setuptest.Must(t, err)
	setuptest.Must(t, log.Trim(ctx, commitlog.Control, end))
	for _, c := range ours {
		setuptest.Must(t, setuptest.AppendConfig(ctx, log, c, commitlog.Control))
	}
	if err := setuptest.ReplaceMember(ctx, l.Dir, "n2", l.OperatorKey(1), io.Discard); err != nil {
		t.Errorf("on the true log: %v", err)
	}
}
