package match

import (
	"encoding/binary"
	"unicode/utf16"
	"unicode/utf8"
)

// The filters load wordSize bytes at a time, of which headMask keeps the first MinLength.
const (
	wordSize = 8
	headMask = 1<<(8*MinLength) - 1
)

// headOf returns the first MinLength bytes of a text, the first in the lowest byte.
func headOf(text []byte) uint64 {
	if len(text) >= wordSize {
		return binary.LittleEndian.Uint64(text) & headMask
	}
	var word [wordSize]byte
	copy(word[:], text[:MinLength])
	return binary.LittleEndian.Uint64(word[:])
}

// prefixKey returns the key in filter.prefixes for the first length bytes of a word.
func prefixKey(word uint64, length int) uint64 {
	return word << uint(8*(wordSize-min(length, MinLength)))
}

// filter rules out positions. A value can only begin where its first MinLength bytes stand unchanged, or where fewer
// of them are followed by an escape.
type filter struct {
	heads    bloom // the first MinLength bytes of each pattern
	prefixes bloom // those and each shorter beginning, with the last byte in the highest of a key
	// pairs says what may begin at two bytes, of which the first is the lower.
	pairs [1 << 16]sign
	// forks has the bytes at which a walk must ask the reader.
	forks [256]bool
	// escapedStart says that a value begins with a character which encoders escape.
	escapedStart bool
}

// sign is a set of reasons to look closer at a position.
type sign uint8

const (
	signSextet sign = 1 << iota // a character of base64, which is a reason only in a run
	signEscape                  // an escape, or something else that a walk may skip
	signJoin                    // something that may continue a run of base64
	signWide                    // a character in UTF-16 or UTF-32
)

func newFilter(patterns []pattern, a *alphabet) *filter {
	f := new(filter)
	var early [256]bool // the bytes within the first MinLength of a value, in UTF-8 and in Latin-1
	earlyRunes := map[rune]bool{}
	for _, p := range patterns {
		head := headOf(p.text)
		f.heads.add(head)
		for i, b := range p.text[:MinLength] {
			f.prefixes.add(prefixKey(head, i+1))
			early[b] = true
			if r, size := utf8.DecodeRune(p.text[i:]); size > 1 {
				earlyRunes[r] = true
			}
		}
		f.escapedStart = f.escapedStart || !char(p.text[0]).isAlphanumeric()
	}
	for i := range 256 {
		b := byte(i)
		isLineEnd := b == '\r' || b == '\n'
		f.forks[b] = beginsEscape[b] || isLineEnd || a.latin1[b] != 0
		var always sign
		if sextets[b] != noSextet {
			always |= signSextet
		}
		if isLineEnd || beginsCode(b) {
			always |= signJoin
		}
		if isLineEnd && early['\n'] || b == '+' && early[' '] || earlyRunes[a.latin1[b]] {
			always |= signEscape
		}
		for next := range 256 {
			f.pairs[i|next<<8] = always
			if mayBeEscape(b, byte(next)) {
				f.pairs[i|next<<8] |= signEscape
			}
		}
	}
	for r := rune(1); r < utf8.RuneSelf; r++ {
		f.addWide(r)
	}
	for r := range a.runes {
		f.addWide(r)
	}
	return f
}

// addWide marks the two bytes by which a character is noticed in UTF-16 and UTF-32, in both byte orders.
func (f *filter) addWide(r rune) {
	for _, unit := range []uint16{uint16(r), utf16.AppendRune(nil, r)[0]} {
		f.pairs[unit] |= signWide
		f.pairs[unit<<8|unit>>8] |= signWide
	}
}

// next returns the first position from i on that needs a closer look, or else the last one.
// run is the number of characters of base64 directly before the position, which is counted on the way.
func (f *filter) next(text []byte, i, run int) (_, _ int) {
	for ; i+wordSize <= len(text); i++ {
		head := binary.LittleEndian.Uint64(text[i:i+wordSize]) & headMask
		signs := f.pairs[uint16(head)]
		if signs > signSextet || run == minSextets || f.heads.has(head) {
			break
		}
		run = (run + 1) & -int(signs)
	}
	for ; i+MinLength > len(text) && i+1 < len(text); i++ {
		signs := f.pairs[binary.LittleEndian.Uint16(text[i:])]
		if signs > signSextet || run == minSextets {
			break
		}
		run = (run + 1) & -int(signs)
	}
	return i, run
}

// before returns the wordSize bytes before a position, the last in the highest byte.
func before(text []byte, end int) (key uint64) {
	if end >= wordSize {
		return binary.LittleEndian.Uint64(text[end-wordSize:])
	}
	for _, b := range text[:end] {
		key = key>>8 | uint64(b)<<56
	}
	return key
}

// firstBytes returns the bytes that a reading and the unambiguous text after it yield, up to MinLength and the first
// in the lowest byte. It returns none if a walk may skip the reading.
func (f *filter) firstBytes(text []byte, r reading) (word uint64, count int) {
	if r.char <= 0 || r.char == '\r' {
		return 0, 0
	}
	var buffer [utf8.UTFMax]byte
	for _, b := range r.char.append(buffer[:0]) {
		word |= uint64(b) << (8 * count)
		count++
	}
	for _, b := range text[r.end:] {
		if count == MinLength || f.forks[b] || r.char == '\n' {
			break
		}
		word |= uint64(b) << (8 * count)
		count++
	}
	return word, count
}

// bloom is a Bloom filter. The bits of a key lie in one word, so a test costs one access to memory.
type bloom [1 << 15]uint64

func bloomBits(key uint64) (word, bits uint64) {
	hash := (key ^ key>>29) * 0x9e3779b97f4a7c15 // Fibonacci hashing
	return hash >> 49, 1<<(hash>>43&63) | 1<<(hash>>37&63)
}

func (b *bloom) add(key uint64) {
	word, bits := bloomBits(key)
	b[word] |= bits
}

func (b *bloom) has(key uint64) bool {
	word, bits := bloomBits(key)
	return b[word]&bits == bits
}
