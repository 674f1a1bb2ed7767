package endtoend

import (
	"bytes"
	"log/slog"
	"net/http"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	protocol "github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/tests/kit/e2etest"
)

// FuzzPrepareAndCommit sends five nodes a valid write with changes. The inputs are appended to the encodings of PREPARE,
// its operation, COMMIT and its first acknowledgement, where they replace or add fields. So they get past the checks of
// ids and digests. skipped has a bit for each rank that gets no prepare request.
func FuzzPrepareAndCommit(f *testing.F) {
	addSeeds(f)
	c, err := dev.Start(f.Context(), dev.Options{Memory: true, Protect: []string{prefix}, Logger: slog.New(slog.DiscardHandler)})
	must(f, err)
	f.Cleanup(func() { _ = c.Close() })
	view, err := e2etest.FetchView(f.Context(), c.Endpoints()[0], c.Fingerprint())
	must(f, err)
	h := newHand(f, view, c.EndToEndToken())
	honest := connect(f, client.Config{Endpoints: c.Endpoints(), Token: c.EndToEndToken(), Fingerprint: c.Fingerprint()}, e2e.Transport{})
	bystander := newPath()
	put(f, honest, bystander, "untouched")

	f.Fuzz(func(t *testing.T, toPrepare, toOp, toCommit, toAck []byte, skipped uint8) {
		d := h.seal(h.begin(t, newPath()), "value")
		d.prepare.Ops[0].ProtoReflect().SetUnknown(toOp)
		prepare := append(crypt.Must(proto.Marshal(d.prepare)), toPrepare...)
		commit := &metapb.Commit{Preimage: d.preimage}
		for rank, member := range h.Config.HoldersOf(d.path.NS) {
			ack := new(metapb.Ack)
			if skipped>>rank&1 == 0 && h.accepts(t, member, protocol.PathPrepare, protocol.Encode(protocol.Prepare{}, prepare, d.shards[rank]), ack) {
				ack.Holder = uint32(rank)
				commit.Acks = append(commit.Acks, ack)
			}
		}
		staged := len(commit.Acks)
		merge := proto.UnmarshalOptions{Merge: true}
		if staged > 0 {
			h.checkStaged(t, meta.DecodePrepare(prepare).Msg)
			_ = merge.Unmarshal(toAck, commit.Acks[0]) // What comes before a fault counts.
		}
		_ = merge.Unmarshal(toCommit, commit)

		var verdict protocol.Verdict
		body := protocol.Encode(protocol.Commit{Preimage: commit.Preimage, Acks: commit.Acks}, prepare)
		committed := h.accepts(t, d.gateway, protocol.PathCommit, body, &verdict) && verdict.Status.State == meta.TxCommitted
		if committed && (staged < five.W || !bytes.Equal(commit.Preimage, d.preimage)) {
			t.Errorf("committed with %d stages and the random bytes %x", staged, commit.Preimage)
		}
		if unchanged := len(slices.Concat(toPrepare, toOp, toCommit, toAck)) == 0; unchanged && staged >= five.W {
			wantValue(t, honest, d.path, 1, "value")
		}
		if _, err := honest.List(t.Context(), d.path.NS, nil); err != nil {
			t.Errorf("the holders no longer agree on the namespace: %v", err)
		}
		wantValue(t, honest, bystander, 1, "untouched")
	})
}

func addSeeds(f *testing.F) {
	add := func(skipped uint8, prepare *metapb.Prepare, op *metapb.Op, commit *metapb.Commit, ack *metapb.Ack) {
		b := lists.Map([]proto.Message{prepare, op, commit, ack}, func(m proto.Message) []byte { return crypt.Must(proto.Marshal(m)) })
		f.Add(b[0], b[1], b[2], b[3], skipped)
	}
	add(0, nil, nil, nil, nil)
	add(0b11, nil, nil, nil, nil)
	add(0, &metapb.Prepare{Caller: "token:0000000000000000"}, nil, nil, nil)
	add(0, &metapb.Prepare{CallerName: "somebody"}, nil, nil, nil)
	add(0, &metapb.Prepare{Namespace: "unprotected"}, nil, nil, nil)
	add(0, &metapb.Prepare{Gateway: "n9", RequestedAtUs: -1}, nil, nil, nil)
	add(0, &metapb.Prepare{Txid: bytes.Repeat([]byte{0x7f}, len(dsv.TxID{}.Bytes()))}, nil, nil, nil)
	add(0, &metapb.Prepare{RequestId: "other", RequestedAtUs: 1 << 62}, nil, nil, nil)
	add(0, nil, &metapb.Op{Kind: metapb.OpKind_UPDATE, IfVersion: new(uint64(3))}, nil, nil)
	add(0, nil, &metapb.Op{Key: "OTHER", PaddedSize: 1 << 31}, nil, nil)
	add(0, nil, nil, &metapb.Commit{Preimage: make([]byte, 32)}, nil)
	add(0b11, nil, nil, &metapb.Commit{Acks: []*metapb.Ack{{Holder: 1}}}, nil)
	add(0b1, nil, nil, nil, &metapb.Ack{StoreId: []byte{1}, Size: 1 << 31})
}

// accepts reports whether a member takes a request. It may refuse, but must not break.
func (h *hand) accepts(t *testing.T, member dsv.NodeID, path string, body []byte, answer any) bool {
	a, err := h.ask(member, path, body)
	if err != nil || a.Status == http.StatusInternalServerError {
		t.Fatalf("%s of %s: %v %s", path, member, err, a.Body)
	}
	_, err = e2etest.Decode(a.Body, answer)
	return a.Status == http.StatusOK && err == nil
}

// checkStaged fails for a PREPARE that no holder may acknowledge.
func (h *hand) checkStaged(t *testing.T, p *metapb.Prepare) {
	if p.GetCaller() != h.author || p.GetCallerName() != "" {
		t.Errorf("staged in the name of %q %q", p.GetCaller(), p.GetCallerName())
	}
	if !h.Config.Protected.Covers(p.GetNamespace()) {
		t.Errorf("staged a value in %q", p.GetNamespace())
	}
}
