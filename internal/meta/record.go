package meta

import (
	"bytes"
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// ErrTooOld stops a node before it applies a CONFIG of a level above format.Newest.
var ErrTooOld = errors.New("this version of DSV is too old")

// MaxRecord is the greatest length of an encoded record in bytes. Kafka's default limit is
// 1 MiB.
const MaxRecord = 1_000_000

// ErrRecord is wrapped by the errors of Encode, and of a CONFIG that cannot be read.
var ErrRecord = errors.New("meta: not a record")

var deterministic = proto.MarshalOptions{Deterministic: true}

// Decode reads a record. It returns nil for anything that is not a record of a level
// up to format.Newest, has unknown fields, or is longer than MaxRecord. A nil record is void.
func Decode(body []byte) *metapb.Record {
	rec := new(metapb.Record)
	if len(body) > MaxRecord || !unmarshalKnown(body, rec) {
		return nil
	}
	if v := format.Level(rec.GetVersion()); !v.Includes(format.First) || !v.IsKnown() || v != format.First && rec.GetConfig() != nil { // every version must read a CONFIG alike
		return nil
	}
	if rec.GetBody() == nil {
		return nil
	}
	// Of two bodies, protobuf keeps the last. But to a version without GROUP, an earlier one is an unknown field.
	if rec.GetGroup() == nil && hasField(body, groupField) {
		return nil
	}
	return rec
}

// groupField is the number of Record.group.
const groupField protowire.Number = 13

// hasField reports whether an encoded message has a field.
func hasField(b []byte, field protowire.Number) bool {
	for {
		number, _, n := protowire.ConsumeField(b)
		if n < 0 {
			return false
		}
		if number == field {
			return true
		}
		b = b[n:]
	}
}

// Encode marshals a record, of level 1 if it names none. A record that Decode
// would refuse for its length is an error.
func Encode(rec *metapb.Record) ([]byte, error) {
	if rec.GetBody() == nil {
		return nil, fmt.Errorf("%w: no body", ErrRecord)
	}
	rec.Version = max(rec.Version, format.First)
	b, err := deterministic.Marshal(rec)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRecord, err)
	}
	if len(b) > MaxRecord {
		return nil, fmt.Errorf("%w: %d bytes", ErrRecord, len(b))
	}
	return b, nil
}

// unmarshalKnown reports whether b is a message without unknown fields, and reads it into msg.
func unmarshalKnown(b []byte, msg proto.Message) bool {
	if (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(b, msg) != nil {
		return false
	}
	// Nothing was discarded if the same bytes come out again. That is much faster than a search by reflection.
	again, err := proto.MarshalOptions{}.MarshalAppend(make([]byte, 0, len(b)), msg)
	if err == nil && bytes.Equal(again, b) {
		return true
	}
	return proto.Unmarshal(b, msg) == nil && !hasUnknownFields(msg)
}

// hasUnknownFields reports whether a message, or one inside it, has fields that this version does not know. Such fields
// would end up in rows, and nodes of a later version could decide differently. The messages have no maps.
func hasUnknownFields(msg proto.Message) bool {
	m := msg.ProtoReflect()
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		switch f := fields.Get(i); {
		case f.Message() == nil || !m.Has(f):
		case f.IsList():
			list := m.Get(f).List()
			for j := range list.Len() {
				if hasUnknownFields(list.Get(j).Message().Interface()) {
					return true
				}
			}
		case hasUnknownFields(m.Get(f).Message().Interface()):
			return true
		}
	}
	return len(m.GetUnknown()) > 0
}
