package backupset

import (
	"io"
	"slices"
	"testing"

	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

// Two histories that differ at epoch 2 and have the same document at epoch 3.
func TestRestoreSeesSplicedHistories(t *testing.T) {
	l, ctx := setuptest.Begin(t), t.Context()
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	compromised, err := setup.OperatorKey(l.OperatorKey(2))
	setuptest.Must(t, err)
	setuptest.Must(t, setuptest.ReplaceOperator(ctx, l.Dir, l.OperatorKey(1), io.Discard))
	setuptest.Must(t, setuptest.ReplaceMember(ctx, l.Dir, "n2", l.OperatorKey(1), io.Discard))
	r := setuptest.View(t, l, io.Discard)
	ours, _, err := r.KnownConfigs()
	setuptest.Must(t, err)
	first, _ := meta.Accept(meta.Config{}, ours[0])
	fork, own := first, identity.NewKey()
	fork.Operators = [][]byte{first.Operators[0], setuptest.Public(own)}
	pb, err := fork.Sign(compromised, first)
	setuptest.Must(t, err)
	doc := ours[2].GetDocument()
	forged := []*metapb.Config{ours[0], pb, {Document: doc, Signature: proof.Sign(setuptest.Signer(own), proof.Config, fork.ClusterID, fork.Sum[:], doc)}}
	var backups []Backup
	for _, all := range [][]*metapb.Config{forged, ours, ours} {
		var b Backup
		b.ClusterID, b.Node = first.ClusterID, "n1"
		b.Configs = meta.WriteChain(all)
		backups = append(backups, b)
	}
	if shared, err := compareConfigs(backups, t.Logf); err == nil {
		t.Errorf("no word of different histories; the new directory's fingerprint fits the true ones: %v", slices.Contains(meta.Fingerprints(ours), shared))
	}
}
