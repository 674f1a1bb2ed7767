package sim

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/inspect"
)

// The hostile node runs honest code. A relay on each of its connections changes what it says.

// Frames and requests as package peer has them.
const (
	frameHello, frameRequest, frameResponse, frameError = 1, 4, 5, 6

	helloHead, requestHead = 5, 5
	ownIDs                 = 1 << 60 // requests that the relay makes up have ids from here on
)

var (
	requests = map[byte]proto.Message{1: &wire.PrepareRequest{}, 2: &wire.Abort{}, 3: &wire.Fetch{}, 5: &wire.RepairRequest{}, 6: &wire.MissingShard{}, 12: &wire.PrepareGroupRequest{}, 14: &wire.FetchBatch{}, 15: &wire.Pull{}}
	answers  = map[byte]proto.Message{1: &metapb.Ack{}, 3: &wire.FetchResponse{}, 4: &wire.Info{}, 5: &wire.RepairResponse{}, 12: &wire.PrepareGroupResponse{}, 14: &wire.FetchResponse{}, 15: &wire.Pulled{}}
)

type frame struct {
	typ  byte
	id   uint64
	body []byte
}

func readFrame(c net.Conn) (f frame, err error) {
	var head [13]byte
	if _, err := io.ReadFull(c, head[:]); err != nil {
		return f, err
	}
	f = frame{head[4], binary.BigEndian.Uint64(head[5:]), make([]byte, binary.BigEndian.Uint32(head[:])-9)}
	_, err = io.ReadFull(c, f.body)
	return f, err
}

func (f frame) bytes() []byte {
	b := append(binary.BigEndian.AppendUint32(nil, uint32(9+len(f.body))), f.typ)
	return append(binary.BigEndian.AppendUint64(b, f.id), f.body...)
}

// between puts a relay into a connection between the hostile node and another one.
func (e *enemy) between(from *slot, addr string, far net.Conn) (net.Conn, error) {
	all := e.run.nodes
	if p := e.run.all.Load(); p != nil {
		all = *p
	}
	i := slices.IndexFunc(all, func(s *slot) bool { return s.host+":8401" == addr })
	if i < 0 || !e.is(from) && !e.is(all[i]) {
		return far, nil
	}
	to := all[i]
	caller, err1 := identity.Load(setup.Identity(e.run.lay.Node(from.id)))
	called, err2 := identity.Load(setup.Identity(e.run.lay.Node(to.id)))
	own, near, err3 := e.pair(from.host)
	if err := errors.Join(err1, err2, err3); err != nil {
		_ = far.Close()
		return nil, err
	}
	a, b := tls.Server(near, called.ServerTLS(anybody)), tls.Client(far, caller.ClientTLS(called.ID()))
	l := &relay{enemy: e, rnd: rand.New(rand.NewPCG(e.run.seed, rand.Uint64())), kinds: map[uint64]byte{}, said: map[byte][][]byte{}}
	carry := func(s *slot, in, out *tls.Conn) {
		l.carry(s, in, out)
		_, _ = near.Close(), far.Close()
	}
	e.relays.Go(func() {
		if a.Handshake() != nil || b.Handshake() != nil {
			_, _ = near.Close(), far.Close()
			return
		}
		e.relays.Go(func() { carry(to, b, a) })
		carry(from, a, b)
	})
	return own, nil
}

// pair is a connection within a host.
func (e *enemy) pair(host string) (a, b net.Conn, err error) {
	l, err := e.run.net.Listen("tcp", host+":0")
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = l.Close() }()
	if a, err = e.run.net.DialFrom(host)(context.Background(), "tcp", l.Addr().String()); err == nil {
		b, err = l.Accept()
	}
	return a, b, err
}

// relay is what the enemy knows of one connection.
type relay struct {
	*enemy
	rnd   *rand.Rand
	kinds map[uint64]byte   // of the requests that wait for an answer
	said  map[byte][][]byte // the answers, by kind
}

// carry passes on the frames of one node.
func (l *relay) carry(from *slot, in, out *tls.Conn) {
	for {
		f, err := readFrame(in)
		if err != nil {
			return
		}
		if f.typ == frameHello && !prove(from, &f, out) {
			return
		}
		l.mu.Lock()
		frames := l.hear(f, l.is(from))
		l.mu.Unlock()
		for _, f := range frames {
			if _, err := out.Write(f.bytes()); err != nil {
				return
			}
		}
	}
}

// prove signs a hello again: its proofs count for one connection only.
func prove(from *slot, f *frame, out *tls.Conn) bool {
	state, hello, rep := out.ConnectionState(), new(wire.Hello), from.replica()
	binding, err := state.ExportKeyingMaterial("EXPORTER-dsv-hello", nil, 32)
	if err != nil || rep == nil || proto.Unmarshal(f.body[helloHead:], hello) != nil {
		return false
	}
	hello.Stores = rep.Identity.Hello(binding).Stores
	f.body = append(f.body[:helloHead], wire.Marshal(hello)...)
	return true
}

// hear returns what is sent in the place of a frame.
func (l *relay) hear(f frame, hostile bool) []frame {
	if !hostile && l.hears != nil && l.active.Load() {
		l.hears(f.body)
	}
	if f.typ == frameRequest && f.body[0] != 4 {
		l.asked = append(l.asked, f.body)
	}
	switch {
	case !hostile && f.typ == frameRequest:
		l.kinds[f.id] = f.body[0]
	case !hostile && f.id >= ownIDs:
		return nil
	case hostile && f.typ == frameResponse && l.active.Load():
		out := l.lie(f)
		if len(l.asked) > 0 && l.rnd.IntN(5) == 0 { // it asks what it has heard others ask
			body := pick(l.rnd, l.asked[max(0, len(l.asked)-10):])
			if prepare := new(wire.PrepareRequest); body[0] == 1 && l.rnd.IntN(2) == 0 && proto.Unmarshal(body[requestHead:], prepare) == nil { // it aborts another's write
				body = slices.Concat([]byte{2}, body[1:requestHead], wire.Marshal(&wire.Abort{Txid: meta.DecodePrepare(prepare.Prepare).Msg.GetTxid()}))
			} else if l.rnd.IntN(2) == 0 {
				body = append(slices.Clone(body[:requestHead]), changed(l.rnd, requests[body[0]], body[requestHead:])...)
			}
			out = append(out, frame{frameRequest, ownIDs + l.rnd.Uint64N(ownIDs), body})
		}
		return out
	}
	return []frame{f}
}

// lie returns an answer as it is, another one, or none.
func (l *relay) lie(f frame) []frame {
	kind := l.kinds[f.id]
	delete(l.kinds, f.id)
	l.said[kind] = append(l.said[kind], f.body)
	switch how := l.rnd.IntN(20); {
	case how < 8:
		return []frame{f}
	case how < 9:
		return nil
	case how < 11:
		f.typ, f.body = frameError, wire.Marshal(&wire.Error{Kind: l.rnd.Uint32N(16), Code: string(pick(l.rnd, []dsv.Code{
			dsv.CodeNotFound, dsv.CodeExists, dsv.CodeDestroyed, dsv.CodeVersionMismatch, dsv.CodeDenied, dsv.CodeNotReady, dsv.CodeLogDiverged, dsv.CodeOutcomeUnknown}))})
	case how < 13:
		f.body = pick(l.rnd, l.said[kind])
	case how < 16 && kind == 3: // it knows of no write
		a := new(wire.FetchResponse)
		_ = proto.Unmarshal(f.body, a)
		a.Decided, a.Staged, a.HoldersOffset = -1, nil, 0
		f.body = wire.Marshal(a)
	case how < 18 && kind == 5: // its help with missing shards looks good, and one bit of each part is wrong
		parts := new(wire.RepairResponse)
		_ = proto.Unmarshal(f.body, parts)
		for _, p := range parts.Parts {
			if len(p.Part) > 0 {
				p.Part[l.rnd.IntN(len(p.Part))] ^= 1
			}
		}
		f.body = wire.Marshal(parts)
	case how < 19 && kind == 15:
		f.body = forgedRecords(l.rnd, f.body)
	default:
		f.body = changed(l.rnd, answers[kind], f.body)
	}
	l.run.done.add("(false answer)")
	return []frame{f}
}

// forgedRecords returns an answer to a pull whose records keep their offsets and digests, but are void, backdated, or
// have the body of another.
func forgedRecords(rnd *rand.Rand, answer []byte) []byte {
	var previous []byte
	return inspect.EditPulled(answer, func(rec *wire.LogRecord) {
		if rnd.IntN(2) == 0 {
			rec.AppendTimeUs -= 1000
		} else {
			rec.Body, previous = previous, rec.Body
		}
	})
}

// changed returns the bytes of a message in which some fields are different.
func changed(rnd *rand.Rand, like proto.Message, b []byte) []byte {
	if like == nil {
		return b
	}
	m := like.ProtoReflect().New()
	_ = proto.Unmarshal(b, m.Interface())
	for range 1 + rnd.IntN(1+m.Descriptor().Fields().Len()/2) {
		mangle(rnd, m)
	}
	b, _ = proto.Marshal(m.Interface())
	return b
}

// mangle changes one field, at any depth.
func mangle(rnd *rand.Rand, m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	f := fields.Get(rnd.IntN(fields.Len()))
	if o := f.ContainingOneof(); o != nil && m.WhichOneof(o) != nil {
		f = m.WhichOneof(o)
	}
	switch {
	case rnd.IntN(8) == 0:
		m.Clear(f)
	case f.IsList():
		list := m.Mutable(f).List()
		if list.Len() == 0 {
			list.Append(list.NewElement())
		}
		if i := rnd.IntN(list.Len()); rnd.IntN(4) == 0 {
			list.Append(list.Get(i))
		} else {
			list.Set(i, other(rnd, list.Get(i)))
		}
	case f.Message() != nil:
		mangle(rnd, m.Mutable(f).Message())
	default:
		m.Set(f, other(rnd, m.Get(f)))
	}
}

// other returns a value near v, or at a limit.
func other(rnd *rand.Rand, v protoreflect.Value) protoreflect.Value {
	number := func(n int64) int64 {
		return pick(rnd, []int64{0, -1, n - 1, n + 1, n + 1000, n + dsv.LogPlaces, math.MaxInt64, math.MinInt64})
	}
	switch x := v.Interface().(type) {
	case bool:
		return protoreflect.ValueOf(!x)
	case int64:
		return protoreflect.ValueOf(number(x))
	case uint64:
		return protoreflect.ValueOf(uint64(number(int64(x))))
	case uint32:
		return protoreflect.ValueOf(uint32(number(int64(x))))
	case string:
		return protoreflect.ValueOf(pick(rnd, slices.Concat(namespaces, keys, []string{"n1", "n2", "\n", x + x})))
	case []byte:
		if x = slices.Clone(x); len(x) > 0 && rnd.IntN(3) > 0 {
			x[rnd.IntN(len(x))] ^= 1 << rnd.IntN(8)
			return protoreflect.ValueOf(x)
		}
		return protoreflect.ValueOf(noise(rnd, pick(rnd, []int{1, len(x) / 2, len(x) + 1, 32})))
	case protoreflect.Message:
		mangle(rnd, x)
	}
	return v
}

func noise(rnd *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(rnd.Uint32())
	}
	return b
}
