package setup

import (
	"crypto/ed25519"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/proof"
)

// operator replace is interrupted, log rebuild --close carries it into a new log, and the operator runs it again,
// as he is told. Before that the thief of the old key has rewritten the control topic: his CONFIG at epoch 2,
// the true document of epoch 3 signed by him, the true rest.
func TestASplicedHistoryChoosesNoFingerprint(t *testing.T) {
	l, ctx := begin(t), t.Context()
	do(t, Options{Dir: l.Dir})
	stolen, err := OperatorKey(l.OperatorKey(2))
	noFault(t, err)
	interrupt(t, l, "dsvctl operator replace", func(r *Runner, c meta.Config) meta.Config {
		fresh, err := r.ownKey(l.OperatorKey(2) + ".new")
		noFault(t, err)
		c.Operators = [][]byte{c.Operators[0], public(fresh)}
		return c
	})
	makeAnew(t, l)
	text, err := os.ReadFile(l.Topology())
	noFault(t, err)
	w, err := commandIn(t, l, io.Discard).logWork()
	noFault(t, err)
	log, found, err := w.open(ctx, commitlog.Control)
	noFault(t, err)
	defer log.Close()
	ours := found.configs
	noFault(t, commandIn(t, l, io.Discard).remember(ours)) // as RebuildLog ends
	t.Log("CONFIGs:", len(ours), "fingerprint in the topology:", strings.Contains(string(text), "fingerprint"))

	end, err := log.EndOffset(ctx, commitlog.Control)
	noFault(t, err)
	noFault(t, log.Trim(ctx, commitlog.Control, end))
	first, _ := meta.Accept(meta.Config{}, ours[0])
	fork, own := first, identity.NewKey()
	fork.Operators = [][]byte{first.Operators[0], public(own)}
	pb, err := fork.Sign(stolen, first)
	noFault(t, err)
	doc := ours[2].GetDocument()
	again := &metapb.Config{Document: doc, Signature: proof.Sign(ed25519.PrivateKey(signer(own)), proof.Config, fork.ClusterID, fork.Sum[:], doc)}
	his := append([]*metapb.Config{ours[0], pb, again}, ours[3:]...)
	for _, c := range his {
		noFault(t, appendConfig(ctx, log, c, commitlog.Control))
	}
	out := new(strings.Builder)
	err = replaceOperator(ctx, l.Dir, l.OperatorKey(1), out)
	t.Logf("%v\n%s", err, out)
	known, _, _ := commandIn(t, l, io.Discard).known()
	if f := stored(t, l).Fingerprint; f != "" && !slices.Contains(meta.Fingerprints(known), f) {
		t.Errorf("fingerprint %.8s fits neither log.config nor any true backup; the thief's history: %v", f, slices.Contains(meta.Fingerprints(his), f))
	}
	// The thief is shut out, and the log has the true history again.
	end, err = log.EndOffset(ctx, commitlog.Control)
	noFault(t, err)
	noFault(t, log.Trim(ctx, commitlog.Control, end))
	for _, c := range ours {
		noFault(t, appendConfig(ctx, log, c, commitlog.Control))
	}
	if err := replaceMember(ctx, l.Dir, "n2", l.OperatorKey(1), io.Discard); err != nil {
		t.Errorf("on the true log: %v", err)
	}
}

// Two histories that differ at epoch 2 and have the same document at epoch 3.
func TestRestoreSeesSplicedHistories(t *testing.T) {
	l, ctx := begin(t), t.Context()
	do(t, Options{Dir: l.Dir})
	stolen, err := OperatorKey(l.OperatorKey(2))
	noFault(t, err)
	noFault(t, replaceOperator(ctx, l.Dir, l.OperatorKey(1), io.Discard))
	noFault(t, replaceMember(ctx, l.Dir, "n2", l.OperatorKey(1), io.Discard))
	r := commandIn(t, l, io.Discard)
	ours, _, err := r.known()
	noFault(t, err)
	first, _ := meta.Accept(meta.Config{}, ours[0])
	fork, own := first, identity.NewKey()
	fork.Operators = [][]byte{first.Operators[0], public(own)}
	pb, err := fork.Sign(stolen, first)
	noFault(t, err)
	doc := ours[2].GetDocument()
	his := []*metapb.Config{ours[0], pb, {Document: doc, Signature: proof.Sign(signer(own), proof.Config, fork.ClusterID, fork.Sum[:], doc)}}
	for _, all := range [][]*metapb.Config{his, ours, ours} {
		var b Backup
		b.ClusterID, b.Node = first.ClusterID, "n1"
		b.Configs = meta.WriteChain(all)
		r.Restore = append(r.Restore, b)
	}
	if shared, err := compareConfigs(r.Restore, t.Logf); err == nil {
		t.Errorf("no word of different histories; the new directory's fingerprint fits the true ones: %v", slices.Contains(meta.Fingerprints(ours), shared))
	}
}
