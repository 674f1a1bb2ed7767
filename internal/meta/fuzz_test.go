package meta

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// sampleLog returns a log with each basic kind of record and operation, from which the fuzzer begins.
func sampleLog(t testing.TB) []Input {
	w := newWorld(t)
	w.ok(create, "A")
	w.ok(update, "A", ifv(1))
	w.one(keep, "A", keeping(2))
	w.ok(del, "A")
	w.ok(undelete, "A")
	w.ok(destroy, "A", named(1))
	w.refused(dsv.CodeExists, create, "A")
	for range 2 {
		w.run([]*metapb.Op{w.op(put, "A"), w.op(put, "B")}, idem("k"))
	}
	w.ok(destroy, "B", all)
	w.do(w.join("n1", 2, 9))
	w.passE(3 * MaxStep)
	return w.log
}

// A fuzzed log is records one after the other: step of the append time
// (varint), length (uvarint), body.
func packLog(ins []Input) (b []byte) {
	last := int64(start)
	for _, in := range ins {
		b = binary.AppendVarint(b, in.AppendTime-last)
		last = in.AppendTime
		var body []byte
		if in.Record != nil {
			body, _ = Encode(in.Record)
		}
		b = binary.AppendUvarint(b, uint64(len(body)))
		b = append(b, body...)
	}
	return b
}

func unpackRecord(b *bytes.Reader, in *Input) (body []byte, ok bool) {
	step, err := binary.ReadVarint(b)
	if err != nil {
		return nil, false
	}
	in.AppendTime += step
	n, err := binary.ReadUvarint(b)
	if err != nil {
		return nil, false
	}
	body = make([]byte, min(n, uint64(b.Len())))
	_, _ = b.Read(body)
	return body, true
}

// FuzzRecord reads any bytes as one record, with the PREPARE or CONFIG in it. A record that is taken
// is the same when it is written and read again.
func FuzzRecord(f *testing.F) {
	for _, in := range sampleLog(f) {
		if body, err := Encode(in.Record); err == nil {
			f.Add(body)
		}
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		rec := Decode(body)
		if rec == nil {
			return
		}
		if again, err := Encode(rec); err != nil || !proto.Equal(Decode(again), rec) {
			t.Fatalf("%v is read as %v the second time: %v", rec, Decode(again), err)
		}
		if c := rec.GetCommit(); c != nil && len(DecodeCommit(c, 5, func(Root) bool { return true }, DecodePrepare).acks) > 5 {
			t.Fatal("more acknowledgements count than there are holders")
		}
		if c := rec.GetConfig(); c != nil {
			_, _ = configOf(c.GetDocument(), Config{})
		}
	})
}

// FuzzDecodeApply: whatever bytes lie in the log, there is no panic, no error,
// and no broken invariant.
func FuzzDecodeApply(f *testing.F) {
	f.Add(packLog(sampleLog(f)))
	f.Add([]byte{})
	st := newStore(f) // it stays empty
	f.Fuzz(func(t *testing.T, data []byte) {
		tx, err := st.Begin(context.Background(), store.ReadWrite)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = tx.Abort() }()
		r := bytes.NewReader(data)
		in := Input{AppendTime: start}
		for {
			body, ok := unpackRecord(r, &in)
			if !ok {
				break
			}
			in.Record = Decode(body)
			eff, err := Apply(tx, in)
			if err != nil {
				t.Fatalf("Apply at %d: %v", in.Offset, err)
			}
			if in.Record == nil && eff.Void != VoidUnreadable {
				t.Fatalf("unreadable, but %+v", eff)
			}
			in.Offset++
		}
		if err := AssertInvariants(tx, in.Partition); err != nil {
			t.Fatal(err)
		}
	})
}

func TestDecodeRefuses(t *testing.T) {
	good := record(&metapb.Commit{Prepare: make([]byte, 26), Acks: []*metapb.Ack{{Holder: 1, StoreId: make([]byte, 32)}}})
	b, err := Encode(good)
	if err != nil {
		t.Fatal(err)
	}
	if back := Decode(b); !proto.Equal(back, good) {
		t.Fatalf("round trip: %v", back)
	}
	marshal := func(r *metapb.Record) []byte {
		b, err := proto.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	unknown := append(bytes.Clone(b), 0xa2, 0x06, 0x01, 'x') // field 100
	var inAck []byte
	{
		r := proto.CloneOf(good)
		r.GetCommit().GetAcks()[0].ProtoReflect().SetUnknown([]byte{0xa2, 0x06, 0x01, 'x'})
		inAck = marshal(r)
	}
	inBarrier := record(&metapb.Barrier{})
	inBarrier.GetBarrier().ProtoReflect().SetUnknown([]byte{0xa2, 0x06, 0x01, 'x'})
	for name, b := range map[string][]byte{
		"nothing": nil, "cut": b[:len(b)-1], "text": []byte("hello"), "unknown field": unknown, "in an ack": inAck,
		"in a tick": marshal(inBarrier), "another body": {0x08, 1, 0xa2, 0x06, 0},
		"no body": marshal(&metapb.Record{Version: 1}), "version 0": marshal(&metapb.Record{Body: good.Body}),
		"a CONFIG that older versions cannot read": marshal(&metapb.Record{Version: 2, Body: &metapb.Record_Config{Config: &metapb.Config{}}}),
		"a later version":                          marshal(&metapb.Record{Version: format.Newest + 1, Body: good.Body}),
		"too long":                                 marshal(&metapb.Record{Version: 1, Body: &metapb.Record_Setting{Setting: &metapb.Setting{Value: make([]byte, MaxRecord)}}}),
	} {
		if rec := Decode(b); rec != nil {
			t.Errorf("%s: %v", name, rec)
		}
	}
	for name, r := range map[string]*metapb.Record{
		"no body": {}, "bad text": record(&metapb.Join{Node: "\xff"}),
		"too long": record(&metapb.Setting{Value: make([]byte, MaxRecord)}),
	} {
		if _, err := Encode(r); !errors.Is(err, ErrRecord) {
			t.Errorf("Encode %s: %v", name, err)
		}
	}
}

// A field that this version does not know makes a PREPARE void: nodes of a later one
// could decide otherwise.
func TestUnknownFieldsOfAPrepare(t *testing.T) {
	w := newWorld(t)
	for _, in := range []func(*metapb.Prepare) proto.Message{
		func(p *metapb.Prepare) proto.Message { return p },
		func(p *metapb.Prepare) proto.Message { return p.GetOps()[0] },
	} {
		id := w.begin([]*metapb.Op{w.op(put, "A")})
		in(w.txs[id].prepare).ProtoReflect().SetUnknown([]byte{0xa2, 0x06, 0x01, 'x'})
		w.voided(VoidMalformed, w.commitOf(id))
	}
}

// Apply also handles records that Decode would never return.
func TestApplyIsTotal(t *testing.T) {
	w := newWorld(t)
	bad := "\xff"
	for _, rec := range []*metapb.Record{
		{}, {Version: 1, Body: &metapb.Record_Commit{}},
		{Version: 1, Body: &metapb.Record_Join{}}, {Version: 1, Body: &metapb.Record_Config{}},
		record(&metapb.Config{Document: []byte(bad)}),
	} {
		w.off++
		w.write(func(tx store.Txn) {
			if eff, err := Apply(tx, Input{Offset: w.off, AppendTime: w.now, Record: rec}); err != nil || eff.Void == "" {
				t.Errorf("%v: %+v %v", rec, eff, err)
			}
		})
	}
	id := w.begin([]*metapb.Op{w.op(put, "A")})
	c := w.commitOf(id)
	c.Acks = w.acks(0, 1, 2, 3, 4)
	c.Acks[0] = nil
	if d := w.only(w.do(c), id); d.Status.State != TxCommitted {
		t.Fatalf("got %+v", d.Status)
	}
}
