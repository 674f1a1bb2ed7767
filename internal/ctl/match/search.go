package match

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// lookbehind is how many bytes before the undecided ones a search must be given again. They show how long a line
// of base64 was, and have the first bytes of a character in UTF-32.
const lookbehind = 160

// found is an occurrence of a value in a text.
type found struct {
	value, start, end int
	chain             chain
}

// result is what a search knows about a text that may go on.
type result struct {
	found []found
	// No value that more text could complete begins before open.
	open int
	// likely is like open, but leaves out the beginnings that ordinary output is full of, such as the last letters of
	// a line, which could be wrapped base64. They have at most the first two bytes of a value, or whole lines of it.
	likely int
}

// search returns the occurrences in a text by their starts, the longest first. Unless the text is final, more may follow it.
func (m *Matcher) search(text []byte, final bool) result {
	l := m.layers.Get().(*layer)
	defer m.layers.Put(l)
	l.search(text, final, 0)
	l.reset(nil)
	oldest := len(text) - m.maxSpan
	return result{distinct(l.found), max(l.open, oldest), max(l.likely, oldest)}
}

// distinct returns a sorted copy that has only the longest and simplest occurrence of a value at each start.
func distinct(all []found) []found {
	slices.SortFunc(all, func(a, b found) int {
		return cmp.Or(a.start-b.start, a.value-b.value, b.end-a.end, cmp.Compare(a.chain, b.chain))
	})
	all = slices.CompactFunc(all, func(a, b found) bool { return a.start == b.start && a.value == b.value })
	slices.SortStableFunc(all, func(a, b found) int { return cmp.Or(a.start-b.start, b.end-a.end) })
	return slices.Clone(all)
}

// layer searches the input, or one decoded run of the layer above. Its memory serves one text after the other.
type layer struct {
	matcher *Matcher
	depth   int
	below   *layer

	reader
	result
	evidence int // how many bytes of a value make its beginning likely

	walker  walker
	walked  [MinLength]int // the latest starts, plus one
	escapes []reading      // a copy, since a walk reads too
	base64  base64Run
	wide    wideRuns
	nibbles []byte

	prefixedEnd [prefixRules]int // of the latest run that was read by each rule
}

func newLayer(m *Matcher, depth int) *layer {
	l := &layer{matcher: m, depth: depth, reader: reader{latin1: &m.alphabet.latin1}}
	if depth < maxLayers {
		l.below = newLayer(m, depth+1)
	}
	return l
}

// search sets the layer's result.
func (l *layer) search(text []byte, final bool, evidence int) {
	l.reset(text)
	l.result = result{l.found[:0], len(text), len(text)}
	l.final = final
	l.evidence = evidence
	l.walked = [MinLength]int{}
	l.base64.end = 0
	l.prefixedEnd = [prefixRules]int{}
	l.wide.reset()

	f := l.matcher.filter
	run := 0
	for i := 0; i < len(text); i++ {
		i, run = f.next(text, i, run)
		var signs sign
		if i+1 < len(text) {
			signs = f.pairs[binary.LittleEndian.Uint16(text[i:])]
		} else {
			signs = f.pairs[text[i]] &^ signWide
		}
		if signs > signSextet || run == minSextets {
			l.examine(i, run, signs)
		}
		if i+MinLength <= len(text) && f.heads.has(headOf(text[i:])) {
			l.walk(i)
		}
		run = (run + 1) & -int(signs&signSextet)
	}
	if run >= minSextets || run > 0 && !final {
		l.searchBase64(len(text) - run)
	}
	if !final && len(text) > 0 {
		l.walkUpTo(len(text)-1, 0, 0)
		l.noteOpen(max(0, len(text)-3), false) // These may be part of a character in UTF-32.
	}
}

// examine follows the signs at a position, before which run characters of base64 stand.
func (l *layer) examine(i, run int, signs sign) {
	if signs&signEscape != 0 {
		l.walkThrough(i)
	}
	if run == minSextets || signs&signJoin != 0 && (run > 0 || signs&signEscape != 0 || i+1 == len(l.text)) {
		l.searchBase64(i - run)
	}
	if signs&signWide != 0 {
		l.searchWide(i)
	}
}

// walkThrough finds the values that have their first escape or line end at a position.
func (l *layer) walkThrough(pos int) {
	readings, cut := l.read(pos)
	if cut {
		l.walkUpTo(pos, 0, 0)
		return
	}
	if b := l.text[pos]; b != '\r' && b != '\n' {
		readings = readings[1:] // The filter finds the values that have this byte itself.
	}
	l.escapes = append(l.escapes[:0], readings...)
	for _, r := range l.escapes {
		next, count := l.matcher.filter.firstBytes(l.text, r)
		l.walkUpTo(pos, next, count)
	}
}

// walkUpTo finds the values that stand unchanged up to a position among their first MinLength bytes, and go on with
// the count bytes of next.
func (l *layer) walkUpTo(pos int, next uint64, count int) {
	prefixes := &l.matcher.filter.prefixes
	previous := before(l.text, pos)
	for length := min(pos, MinLength-1); length >= 0; length-- {
		head := previous>>uint(64-8*length) | next<<uint(8*length)
		if length+count == 0 || prefixes.has(prefixKey(head, length+count)) {
			l.walk(pos - length)
		}
	}
}

// noteOpen records that more text could complete a value which begins at a position.
func (l *layer) noteOpen(start int, likely bool) {
	if l.final {
		return
	}
	l.open = min(l.open, start)
	if likely {
		l.likely = min(l.likely, start)
	}
}

// noteOpenBelow takes over the open beginnings of the layer below. startOf returns the position of one of its bytes.
func (l *layer) noteOpenBelow(startOf func(int) int) {
	if b := l.below; b.open < len(b.text) {
		l.noteOpen(startOf(b.open), false)
	}
	if b := l.below; b.likely < len(b.text) {
		l.noteOpen(startOf(b.likely), true)
	}
}
