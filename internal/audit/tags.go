package audit

import (
	"encoding/binary"
	"hash/crc32"
	"strings"

	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// tags are short hashes of a record's fields. The index is sealed, so they need no key of their own. Their layout is
// stored, and must not change.
type tags uint64

// The bits of each field.
const (
	secretBits    tags = 0xffff << 48
	callerBits    tags = 0xfff << 36
	nameBits      tags = 0x3ff << 26
	topBits       tags = 0xff << 18 // the first segment of the namespace
	secondBits    tags = 0xff << 10 // the second one
	operationBits tags = 0x7f << 3
	failedBit     tags = 1 << 2
	summedBit     tags = 1 << 1
	repeatsBit    tags = 1
)

// pattern selects the tags that have a value in some of their bits. The zero pattern selects all.
type pattern struct{ bits, value tags }

func (p pattern) matches(t tags) bool { return t&p.bits == p.value }

// with adds the hash of a text in the bits of a field.
func (p pattern) with(field tags, text string) pattern {
	lowest := field & -field
	return pattern{p.bits | field, p.value | tags(crc32.ChecksumIEEE([]byte(text)))*lowest&field}
}

func (p pattern) withFlag(bit tags, set bool) pattern {
	p.bits |= bit
	if set {
		p.value |= bit
	}
	return p
}

func (p pattern) withSecret(namespace, key string) pattern {
	return p.with(secretBits, namespace+":"+key)
}

// withTree adds what a namespace has in common with those below it.
func (p pattern) withTree(namespace string) pattern {
	top, rest, _ := strings.Cut(namespace, "/")
	second, _, _ := strings.Cut(rest, "/")
	if top != "" {
		p = p.with(topBits, top)
	}
	if second != "" {
		p = p.with(secondBits, second)
	}
	return p
}

// longFoldOperation takes the place of the operation in the tags of a long fold's records. A search must look for those
// up to a week outside its period, and can then skip all others.
const longFoldOperation = "long fold"

var longFold = pattern{}.with(operationBits, longFoldOperation)

// indexedTime returns the time by which a record's segment is found, and expires. The count of a long fold must be kept
// as long as its last occurrence.
func indexedTime(r *auditpb.Record) int64 {
	if r.Until != 0 && r.Repeats != 0 {
		return r.Time + r.Span
	}
	return r.Time
}

func tagsOf(r *auditpb.Record) (stored chain.Tags) {
	operation := r.Operation
	if r.Until != 0 {
		operation = longFoldOperation
	}
	p := pattern{}.
		withSecret(r.Namespace, r.Key).
		withTree(r.Namespace).
		with(callerBits, r.Caller).
		with(nameBits, r.CallerName).
		with(operationBits, operation).
		withFlag(failedBit, r.Outcome != "").
		withFlag(summedBit, r.Summed).
		withFlag(repeatsBit, r.Repeats != 0)
	binary.BigEndian.PutUint64(stored[:], uint64(p.value))
	return stored
}

func parseTags(stored chain.Tags) tags { return tags(binary.BigEndian.Uint64(stored[:])) }

// describe implements chain.Describe.
func describe(record []byte) (int64, chain.Tags) {
	r := new(auditpb.Record)
	_ = wire.Unmarshal(record, r, 0) // This node has sealed it.
	return indexedTime(r), tagsOf(r)
}
