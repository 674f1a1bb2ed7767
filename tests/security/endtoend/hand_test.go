package endtoend

import (
	"cmp"
	"context"
	"crypto/rand"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/direct"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/request"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/directtest"
)

// hand speaks the protocol step by step, with a valid token.
type hand struct {
	directtest.View
	ctx    context.Context
	caller *directtest.Caller
	author string
}

func newHand(t testing.TB, view directtest.View, token dsv.Secret) *hand {
	signer, err := auth.ParseSigner("", token.Reveal())
	must(t, err)
	h := &hand{View: view, ctx: t.Context(), caller: directtest.NewCaller(signer.Name(), signer.Key()), author: "token:" + signer.ID}
	t.Cleanup(h.caller.Close)
	return h
}

func (h *hand) ask(member dsv.NodeID, path string, body []byte) (directtest.Reply, error) {
	return h.caller.Send(h.ctx, "https://"+h.Reported.Addresses[member]+path, body)
}

// call is ask for a request that must succeed.
func (h *hand) call(member dsv.NodeID, path string, body []byte, answer any) error {
	a, err := h.ask(member, path, body)
	if err = cmp.Or(err, a.Err()); err != nil {
		return err
	}
	_, err = directtest.Decode(a.Body, answer)
	return err
}

// answers returns what each holder answers to a read now, once it has its shard.
func (h *hand) answers(t *testing.T, path dsv.Path) map[dsv.NodeID]directtest.Reply {
	questions := []direct.ReadQuery{{Key: path.Key.String(), Shard: true}}
	read := direct.Encode(direct.Read{Namespace: path.NS.String(), Queries: questions, Consistency: dsv.Index})
	all := map[dsv.NodeID]directtest.Reply{}
	for _, member := range h.Config.Members {
		must(t, cluster.Retry(h.ctx, waitTimeout, func() (err error) {
			if all[member], err = h.ask(member, direct.PathRead, read); err != nil {
				return err
			}
			parts, err := directtest.Decode(all[member].Body, new([]direct.Item))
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
	begin := direct.Begin{Key: direct.Key{Namespace: path.NS.String()}, Ops: []direct.Op{{Kind: metapb.OpKind_PUT, Key: path.Key.String()}}}
	var begun direct.BeginResponse
	must(t, h.call(d.gateway, direct.PathBegin, direct.Encode(begin), &begun))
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
	commit := direct.Commit{Preimage: d.preimage}
	for rank, member := range h.Config.HoldersOf(d.path.NS) {
		ack := new(metapb.Ack)
		if err := h.call(member, direct.PathPrepare, direct.Encode(direct.Prepare{}, prepare, d.shards[rank]), ack); err != nil {
			return err
		}
		ack.Holder = uint32(rank)
		commit.Acks = append(commit.Acks, ack)
	}
	return h.call(d.gateway, direct.PathCommit, direct.Encode(commit, prepare), new(direct.Verdict))
}
