// Package match finds known values, plain or encoded, in streams of any length. It reports their positions, or masks them.
//
// A Bloom filter over the first bytes of each pattern rules out nearly all positions, and a radix tree decides the
// rest. An Aho-Corasick automaton would need a state for each byte of each form of each value.
package match

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/maphash"
	"slices"

	iradix "github.com/hashicorp/go-immutable-radix"
)

// MinLength is the length in bytes of the shortest value that is matched. Shorter ones occur in any text.
const MinLength = 8

// headLength bounds what the tree keeps of a pattern, so that the forms of a long value take no more room than those
// of a short one. The rest is encoded again when it is needed.
const headLength = 80

// Matcher knows a set of values. It is safe for concurrent use.
type Matcher struct {
	values  []Part
	starts  bloom
	heads   *iradix.Node // has a []pattern for each head
	seed    maphash.Seed
	longest int
}

// pattern is one form of one value.
type pattern struct {
	value, form int32
	length      int
	sum         uint64
}

// New returns a matcher for those of the values that have at least MinLength bytes. They must not change afterwards.
func New(values []Part) *Matcher {
	m := &Matcher{values: values, seed: maphash.MakeSeed()}
	tree := iradix.New().Txn()
	for v, value := range values {
		if value.Text.Len() < MinLength {
			continue
		}
		var seen [][]byte
		for f, form := range formsOf(value) {
			text := form.encode(value.Text.Reveal())
			if len(text) < MinLength || slices.ContainsFunc(seen, func(s []byte) bool { return bytes.Equal(s, text) }) {
				continue
			}
			seen = append(seen, text)
			head := bytes.Clone(text[:min(len(text), headLength)])
			leaf, _ := tree.Get(head)
			others, _ := leaf.([]pattern)
			tree.Insert(head, append(others, pattern{int32(v), int32(f), len(text), maphash.Bytes(m.seed, text)}))
			m.starts.add(text)
			m.longest = max(m.longest, len(text))
		}
	}
	m.heads = tree.Commit().Root()
	m.heads.Walk(func(_ []byte, leaf any) bool {
		slices.SortStableFunc(leaf.([]pattern), longestFirst)
		return false
	})
	return m
}

func longestFirst(a, b pattern) int { return cmp.Compare(b.length, a.length) }

func (m *Matcher) textOf(p pattern) []byte {
	return forms[p.form].encode(m.values[p.value].Text.Reveal())
}

// find visits the matches in text by their starts, the longest first. Unless the text is final, it stops at the first
// position where more text could complete a pattern. It returns the number of positions that it has decided.
func (m *Matcher) find(text []byte, final bool, visit func(start int, p pattern)) int {
	for i := m.starts.next(text, 0); i < len(text); i = m.starts.next(text, i+1) {
		if !final && m.isUnfinished(text[i:]) {
			return i
		}
		for _, p := range m.prefixesOf(text[i:]) {
			visit(i, p)
		}
	}
	return len(text)
}

// prefixesOf returns the patterns with which text begins, the longest first.
func (m *Matcher) prefixesOf(text []byte) (found []pattern) {
	m.heads.WalkPath(text, func(head []byte, leaf any) bool {
		var sum uint64
		var summed int
		for _, p := range leaf.([]pattern) {
			if p.length > len(text) {
				continue
			}
			if p.length != summed {
				summed = p.length
				sum = maphash.Bytes(m.seed, text[:summed])
			}
			if p.length == len(head) || p.sum == sum && bytes.HasPrefix(text, m.textOf(p)) {
				found = append(found, p)
			}
		}
		return false
	})
	slices.SortStableFunc(found, longestFirst)
	return found
}

// isUnfinished reports whether text is the beginning of a longer pattern.
func (m *Matcher) isUnfinished(text []byte) (found bool) {
	if len(text) >= m.longest {
		return false
	}
	m.heads.WalkPrefix(text[:min(len(text), headLength)], func(_ []byte, leaf any) bool {
		found = slices.ContainsFunc(leaf.([]pattern), func(p pattern) bool {
			return p.length > len(text) && (len(text) <= headLength || bytes.HasPrefix(m.textOf(p), text))
		})
		return found
	})
	return found
}

// bloom is a Bloom filter of the first MinLength bytes of texts. The bits of a text lie in one word, so a test costs
// one access to memory.
type bloom [1 << 16]uint64

func bloomBits(text []byte) (word uint16, bits uint64) {
	hash := binary.LittleEndian.Uint64(text) * 0x9e3779b97f4a7c15 // Fibonacci hashing
	return uint16(hash >> 48), 1<<(hash>>42&63) | 1<<(hash>>36&63) | 1<<(hash>>30&63)
}

func (b *bloom) add(text []byte) {
	word, bits := bloomBits(text)
	b[word] |= bits
}

// next returns the first position from i on that the filter cannot rule out, which includes those near the end.
func (b *bloom) next(text []byte, i int) int {
	for ; i+MinLength <= len(text); i++ {
		if word, bits := bloomBits(text[i : i+MinLength]); b[word]&bits == bits {
			break
		}
	}
	return i
}
