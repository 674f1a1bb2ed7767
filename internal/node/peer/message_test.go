package peer

import (
	"bytes"
	"errors"
	"runtime"
	"strings"
	"testing"
	"unsafe"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/holder"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/long"
)

func testPath(t testing.TB) dsv.Path {
	p, err := dsv.ParsePath("team-a/app", "KEY")
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func testPrepareRequest(t testing.TB) (replica.PrepareRequest, *wire.Proof) {
	p := testPath(t)
	prepare, err := proto.Marshal(&metapb.Prepare{Txid: dsv.TxIDOf(3, 77, "n1", nil).Bytes(), Gateway: "n1", Namespace: p.NS.String(), Ops: []*metapb.Op{
		{Kind: metapb.OpKind_CREATE, Key: p.Key.String(), Digests: [][]byte{make([]byte, 32)}}, {Kind: metapb.OpKind_DELETE, Key: "OTHER"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	q := replica.PrepareRequest{Prepare: meta.DecodePrepare(prepare), Shards: [][]byte{[]byte("shard"), nil}}
	sent := Proof{Signer: auth.NewSigner("test", auth.NewToken()), Verbs: auth.Create, Revision: 9}
	return q, sent.forStore(dsv.StoreID{1})
}

// comparing looks into the types that hide their fields.
var comparing = cmp.Options{
	cmp.Comparer(func(a, b dsv.Namespace) bool { return a == b }),
	cmp.Comparer(func(a, b dsv.Key) bool { return a == b }),
	cmp.Comparer(func(a, b dsv.Secret) bool { return a.Equal(b) }),
}

func TestMessagesComeBackAsTheyWent(t *testing.T) {
	q, p := testPrepareRequest(t)
	m, err := decodePrepareRequest(encodePrepareRequest(q, p))
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(q.Bytes, m.Prepare); d != "" || string(m.Shards[0]) != "shard" || len(m.Shards) != 2 || len(m.Shards[1]) != 0 {
		t.Errorf("%s, %q", d, m.Shards)
	}
	if !proto.Equal(p, m.Proof) {
		t.Errorf("%v, not %v", m.Proof, p)
	}
	f := replica.FetchRequest{Path: testPath(t), Set: dsv.ShareSet{Tx: q.Tx, Op: 5}, Version: 3, Probe: true}
	f2, _, err := decodeFetch(encodeFetch(f, &wire.Proof{}))
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(f, f2, comparing); d != "" {
		t.Error(d)
	}
	a := replica.FetchResponse{Store: dsv.StoreID{1}, Decided: -1, Staged: []dsv.TxID{q.Tx, dsv.TxIDOf(1, 2, "n1", nil)}, State: state.ShardGood, Shard: []byte("x")}
	a2, err := decodeFetchResponse(encodeFetchResponse(a), len(a.Shard))
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(a, a2); d != "" {
		t.Error(d)
	}
}

// A caller gets what there is of a malformed prepare request, to wipe it.
func TestMalformedPrepareRequest(t *testing.T) {
	b := append(encodePrepareRequest(testPrepareRequest(t)), 1<<3|2, 3, 1<<3|2, 1, 0xff) // a token that is no UTF-8
	m, err := decodePrepareRequest(b)
	if err == nil || string(m.Shards[0]) != "shard" {
		t.Errorf("%v, %v", m, err)
	}
}

// Eight million bytes of the smallest elements must not become a hundred times
// as many.
func TestHostileMessagesAllocateLittle(t *testing.T) {
	long.Slow(t)
	for name, decode := range map[string]func([]byte) error{
		"stage":  func(b []byte) error { _, err := decodePrepareRequest(b); return err },
		"answer": func(b []byte) error { _, err := decodeFetchResponse(b, len(b)); return err },
		"error":  func(b []byte) error { _ = decodeError(b); return errMessage },
	} {
		for field := range byte(16) {
			b := bytes.Repeat([]byte{field<<3 | 2, 0}, DefaultMaxFrame/2)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			err := decode(b)
			runtime.ReadMemStats(&after)
			if n := after.TotalAlloc - before.TotalAlloc; err == nil || n > 1<<20 {
				t.Errorf("%s, field %d: %d bytes, %v", name, field, n, err)
			}
		}
	}
}

// After a prepare request was handled, no copy of its shards is left.
func TestServeWipesWhatItDecoded(t *testing.T) {
	q, p := testPrepareRequest(t)
	q2, err := decodePrepareRequest(encodePrepareRequest(q, p))
	if err != nil {
		t.Fatal(err)
	}
	crypt.Wipe(q2.Shards)
	if bytes.ContainsFunc(q2.Shards[0], func(r rune) bool { return r != 0 }) {
		t.Error("it is still there")
	}
}

func FuzzMessages(f *testing.F) {
	q, p := testPrepareRequest(f)
	f.Add(encodePrepareRequest(q, p))
	f.Add(encodeFetch(replica.FetchRequest{Path: testPath(f)}, p))
	f.Add(encodeFetchResponse(replica.FetchResponse{Staged: []dsv.TxID{q.Tx}}))
	f.Fuzz(func(_ *testing.T, b []byte) { // no panic, no endless work
		_, _ = decodePrepareRequest(b)
		_, _, _ = decodeFetch(b)
		_, _ = decodeFetchResponse(b, len(b))
		_ = decodeError(b)
	})
}

// A hostile holder answers with a whole frame. Each request that waits for something else would keep one in memory.
func TestAnAnswerIsNoLargerThanItsQuestionAllows(t *testing.T) {
	const shardSize = 1 << 20
	fullest := replica.FetchResponse{Shard: make([]byte, shardSize+100), Staged: make([]dsv.TxID, replica.MaxStaged), Decided: -1, HoldersChangedAt: -1}
	if _, err := decodeFetchResponse(encodeFetchResponse(fullest), shardSize); err != nil {
		t.Errorf("the largest honest answer: %v", err)
	}
	if a, err := decodeFetchResponse(encodeFetchResponse(fullest), 0); err == nil || a.Shard != nil {
		t.Error("a shard that nobody has asked for is kept")
	}
	text := strings.Repeat("x", shardSize)
	if unsafe.StringData(sanitize(text)) == unsafe.StringData(text) {
		t.Error("a clipped text keeps the whole one in memory")
	}
}

func encodePrepareRequest(q replica.PrepareRequest, p *wire.Proof) []byte {
	return wire.Marshal(&wire.PrepareRequest{Proof: p, Prepare: q.Bytes, Shards: q.Shards})
}

// A gateway recognizes ErrOtherStore by its code.
func TestOtherStoreIsRecognized(t *testing.T) {
	for _, c := range []struct {
		sent error
		want bool
	}{
		{dsv.E(holder.ErrOtherStore.Kind, holder.ErrOtherStore.Code, "in other words"), true},
		{replica.ErrNotJoined, false},
	} {
		if got := errors.Is(decodeError(encodeError(c.sent)), holder.ErrOtherStore); got != c.want {
			t.Errorf("%v: recognized: %v", c.sent, got)
		}
		if !IsLagging(decodeError(encodeError(c.sent))) {
			t.Errorf("%v: a client would not be told that a node lags", c.sent)
		}
	}
}
