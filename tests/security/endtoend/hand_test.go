package endtoend

import (
	"cmp"
	"context"
	"crypto/rand"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/e2etest"
)

// hand speaks the protocol step by step, with a valid token.
type hand struct {
	e2etest.View
	ctx    context.Context
	caller *e2etest.Caller
	author string
}

func newHand(t testing.TB, view e2etest.View, token dsv.Secret) *hand {
	signer, err := auth.ParseSigner("", token.Reveal())
	must(t, err)
	h := &hand{View: view, ctx: t.Context(), caller: e2etest.NewCaller(signer.Name(), signer.Key()), author: "token:" + signer.ID}
	t.Cleanup(h.caller.Close)
	return h
}

func (h *hand) ask(member dsv.NodeID, path string, body []byte) (e2etest.Reply, error) {
	return h.caller.Send(h.ctx, "https://"+h.Reported.Addresses[member]+path, body)
}

// call is ask for a request that must succeed.
func (h *hand) call(member dsv.NodeID, path string, body []byte, answer any) error {
	a, err := h.ask(member, path, body)
	if err = cmp.Or(err, a.Err()); err != nil {
		return err
	}
	_, err = e2etest.Decode(a.Body, answer)
	return err
}

// answers returns what each holder answers to a read now, once it has its shard.
func (h *hand) answers(t *testing.T, path dsv.Path) map[dsv.NodeID]e2etest.Reply {
	questions := []e2e.ReadQuery{{Key: path.Key.String(), Shard: true}}
	read := e2e.Encode(e2e.Read{Namespace: path.NS.String(), Queries: questions, Consistency: dsv.Index})
	all := map[dsv.NodeID]e2etest.Reply{}
	for _, member := range h.Config.Members {
		must(t, cluster.Retry(h.ctx, waitTimeout, func() (err error) {
			if all[member], err = h.ask(member, e2e.PathRead, read); err != nil {
				return err
			}
			parts, err := e2etest.Decode(all[member].Body, new([]e2e.Item))
			if err == nil {
				_, err = shard.Parse(parts[1])
			}
			return err
		}))
	}
	return all
}

// draft is a write of one value that has not been sent.
type draft struct {
	path     dsv.Path
	tx       dsv.TxID
	preimage []byte
	gateway  dsv.NodeID

	prepare *metapb.Prepare
	shards  [][]byte // by rank
}

// begin returns a draft that has only its id.
func (h *hand) begin(t testing.TB, path dsv.Path) draft {
	d := draft{path: path, preimage: make([]byte, 32), gateway: h.Config.Members[0]}
	_, _ = rand.Read(d.preimage)
	begin := e2e.Begin{Key: e2e.Key{Namespace: path.NS.String()}, Ops: []e2e.Op{{Kind: metapb.OpKind_PUT, Key: path.Key.String()}}}
	var begun e2e.BeginResponse
	must(t, h.call(d.gateway, e2e.PathBegin, e2e.Encode(begin), &begun))
	d.tx = dsv.TxIDOf(meta.PartitionOf(path.NS, h.Config.Partitions), begun.T0, d.gateway, d.preimage)
	return d
}

// seal returns the draft with PREPARE and the shards of a value.
func (h *hand) seal(d draft, value string) draft {
	ops := []dsv.Op{{Kind: dsv.OpPut, Key: d.path.Key, Value: secret(value)}}
	w := request.NewWrite(request.Author{ID: h.author}, d.path.NS, ops, request.Meta{RequestID: "by-hand"})
	prepare, shards, err := w.Seal(&h.Config, d.tx, d.gateway, request.Basis{})
	d.prepare = meta.DecodePrepare(crypt.Must(prepare, err)).Msg
	d.shards = shards[0]
	return d
}

// write prepares a draft at all holders, and commits it.
func (h *hand) write(d draft) error {
	prepare := crypt.Must(proto.Marshal(d.prepare))
	commit := e2e.Commit{Preimage: d.preimage}
	for rank, member := range h.Config.HoldersOf(d.path.NS) {
		ack := new(metapb.Ack)
		if err := h.call(member, e2e.PathPrepare, e2e.Encode(e2e.Prepare{}, prepare, d.shards[rank]), ack); err != nil {
			return err
		}
		ack.Holder = uint32(rank)
		commit.Acks = append(commit.Acks, ack)
	}
	return h.call(d.gateway, e2e.PathCommit, e2e.Encode(commit, prepare), new(e2e.Verdict))
}
