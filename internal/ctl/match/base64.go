package match

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"

	"github.com/dsvault/dsv/internal/ctl/base64text"
)

const (
	// minSextets is the number of characters that the shortest value takes up in base64.
	minSextets = (MinLength*8 + 5) / 6
	// wrappedLine is the length from which a word is taken for a line of wrapped base64 even without a line end, as
	// "echo $TEXT" prints it.
	wrappedLine = 16
	// wordEvidence is how many bytes of a value an ordinary word must decode to before it is held back beyond its end.
	wordEvidence = 3

	noSextet = base64text.NoDigit
	markBits = 62 // of + and -, which also begin the lines of a diff
)

// sextets has the six bits of each character of the standard and the URL alphabet.
var sextets = base64text.Values

// searchBase64 searches the run of base64 that begins at a position, unless that lies in the previous one.
func (l *layer) searchBase64(start int) {
	run := &l.base64
	if l.below == nil || start < run.end {
		return
	}
	run.read(&l.reader, start, layout{})
	l.searchRun()
	end, perhaps, mayHavePrefix := run.end, run.perhaps, run.mayHavePrefix
	for _, as := range [...]layout{{markColumn: perhaps.markColumn}, {literalPlus: perhaps.literalPlus}} {
		if as != (layout{}) {
			run.read(&l.reader, start, as)
			l.searchRun()
		}
	}
	for rule, isPossible := range mayHavePrefix {
		if isPossible && end > l.prefixedEnd[rule] { // Otherwise the reading from an earlier line has covered this run.
			l.searchBehindPrefixes(start, prefixRule(rule))
		}
	}
	run.end = end
}

// searchRun decodes the run that was read. Nothing says where its groups of four characters begin, so a byte may
// begin at any second bit.
func (l *layer) searchRun() {
	run := &l.base64
	isOpen := run.cut && !l.final
	if run.count < minSextets && !isOpen {
		return
	}
	evidence := l.evidence
	if isOpen {
		evidence = max(evidence, run.evidence(l.text))
		l.noteLastSextet(evidence)
	}
	l.searchHex(run, isOpen, evidence)
	if run.as.prefix != noPrefix && !run.joinsBase64 {
		return
	}
	run.pack(l.text)
	for shift := 0; shift < 8; shift += 2 {
		decoded := run.decode(shift)
		if len(decoded) < MinLength && !isOpen {
			break
		}
		l.below.search(decoded, !isOpen, evidence)
		for _, f := range l.below.found {
			l.noteDecoded(f, (shift+8*f.start)/6, (shift+8*f.end-1)/6)
		}
		if isOpen {
			l.noteOpenBelow(func(i int) int { return run.startOf((shift + 8*i) / 6) })
		}
	}
}

// noteDecoded records an occurrence in the layer below by its first and last sextet, and adds the padding after it.
func (l *layer) noteDecoded(f found, first, last int) {
	run := &l.base64
	f.start = run.startOf(first)
	f.end = run.endOf(last)
	f.chain = run.chainOf(first, last).around(inBase64).around(f.chain)
	for padding := 0; last == run.count-1 && padding < 2; padding++ {
		readings, cut := l.read(f.end)
		if cut {
			l.noteOpen(f.start, true)
		}
		i := slices.IndexFunc(readings, func(r reading) bool { return r.char == '=' })
		if i < 0 {
			break
		}
		f.end = readings[i].end
	}
	l.found = append(l.found, f)
}

// noteLastSextet records that the end of an open run may have the first bits of a value.
func (l *layer) noteLastSextet(evidence int) {
	run := &l.base64
	if run.count == 0 {
		l.noteOpen(run.start, false)
		return
	}
	last := run.pieces[len(run.pieces)-1]
	beginsValue := func(first byte) bool { return first>>2 == last.sextet(l.text, last.count-1) }
	beginsGroup := run.line%4 == 1
	likely := run.gap == 0 && (run.looksEncoded(l.text) || beginsGroup && slices.ContainsFunc(l.matcher.root.keys, beginsValue))
	l.noteOpen(run.startOf(run.count-1), likely && evidence == 0)
}

// evidence returns how many bytes of a value make it likely that an open run goes on. After the end of a word,
// that takes more, or the last letters of many lines would wait for the next line.
func (run *base64Run) evidence(text []byte) int {
	mayBePrompt := bytes.ContainsAny(text[run.end-run.gap:run.end], "#>")
	if run.gap == 0 || run.looksEncoded(text) && !mayBePrompt && run.as.prefix == noPrefix {
		return 0
	}
	return wordEvidence
}

// looksEncoded reports whether the run's last line is long and mixes both cases, unlike words, hashes and most paths.
func (run *base64Run) looksEncoded(text []byte) bool {
	if run.line < wrappedLine {
		return false
	}
	var upper, lower int
	for _, b := range text[run.startOf(max(0, run.count-min(run.line, 2*wrappedLine))):run.end] {
		switch {
		case 'A' <= b && b <= 'Z':
			upper++
		case 'a' <= b && b <= 'z':
			lower++
		}
	}
	return min(upper, lower) > 1
}

// pack joins the sextets of the run, with room behind them so that decode can load whole words.
func (run *base64Run) pack(text []byte) {
	size := run.count*6/8 + 17
	packed := slices.Grow(run.packed[:0], size)[:size]
	var d base64text.Decoder
	n := 0
	for _, p := range run.pieces {
		more, _ := d.Decode(packed[n:], p.chars(text))
		n += more
	}
	packed[n] = byte(d.Bits << (8 - d.Pending))
	run.packed = packed
}

// decode returns the whole bytes that follow the first shift bits of the run. They are valid until the next call.
func (run *base64Run) decode(shift int) []byte {
	size := max(0, run.count*6-shift) / 8
	decoded := slices.Grow(run.decoded[:0], size+8)[:size+8]
	for i := 0; i < size; i += 7 {
		binary.BigEndian.PutUint64(decoded[i:], binary.BigEndian.Uint64(run.packed[i:])<<shift)
	}
	run.decoded = decoded
	return decoded[:size]
}

// pieceOf returns the index of the piece that has a sextet.
func (run *base64Run) pieceOf(sextet int) int {
	return sort.Search(len(run.pieces), func(i int) bool { return run.pieces[i].first > sextet }) - 1
}

func (run *base64Run) startOf(sextet int) int {
	p := run.pieces[run.pieceOf(sextet)]
	return p.start + sextet - p.first
}

func (run *base64Run) endOf(sextet int) int {
	p := run.pieces[run.pieceOf(sextet)]
	return p.end - (p.first + p.count - 1 - sextet)
}

// chainOf returns the escapes from one sextet to another.
func (run *base64Run) chainOf(first, last int) (c chain) {
	for i, p := range run.pieces[run.pieceOf(first) : run.pieceOf(last)+1] {
		if i > 0 || p.escaped != 0 {
			c = c.with(p.chain)
		}
	}
	return c
}
