package match

import (
	"encoding/binary"
	"unicode/utf16"
	"unicode/utf8"
)

// wideEncoding is UTF-16 or UTF-32 in one byte order.
type wideEncoding struct {
	name      chain
	unit      int // in bytes
	bigEndian bool
	signAt    int // where a character has the two bytes that the filter knows
}

var wideEncodings = [...]wideEncoding{{inUTF16, 2, false, 0}, {inUTF16, 2, true, 0}, {inUTF32, 4, false, 0}, {inUTF32, 4, true, 2}}

// decode returns the first character of a text and its size, which is 0 if the text ends within it.
func (e wideEncoding) decode(text []byte) (r rune, size int) {
	switch {
	case len(text) < e.unit:
		return 0, 0
	case e.unit == 4 && e.bigEndian:
		return rune(binary.BigEndian.Uint32(text)), 4
	case e.unit == 4:
		return rune(binary.LittleEndian.Uint32(text)), 4
	}
	r = e.codeUnit(text)
	switch {
	case !utf16.IsSurrogate(r):
		return r, 2
	case len(text) < 4:
		return 0, 0
	}
	return utf16.DecodeRune(r, e.codeUnit(text[2:])), 4
}

func (e wideEncoding) codeUnit(text []byte) rune {
	if e.bigEndian {
		return rune(binary.BigEndian.Uint16(text))
	}
	return rune(binary.LittleEndian.Uint16(text))
}

// wideRuns is the memory for the runs of UTF-16 and UTF-32 in a text.
type wideRuns struct {
	ends     [len(wideEncodings)][4]int // of the latest run, by encoding and alignment
	asciiEnd int                        // of the latest run of UTF-16 that had only ASCII
	decoded  []byte
	starts   []int // of the character of each decoded byte, and then the run's end
}

func (w *wideRuns) reset() { *w = wideRuns{decoded: w.decoded, starts: w.starts} }

// searchWide searches the runs that begin with the character at a position. A run needs no byte order mark, and ends
// before the first character that no value has.
func (l *layer) searchWide(pos int) {
	if l.below == nil {
		return
	}
	for i, e := range wideEncodings {
		start := pos - e.signAt
		if end := &l.wide.ends[i][start&(e.unit-1)]; start >= *end {
			*end = l.searchWideRun(e, start)
		}
	}
}

func (l *layer) searchWideRun(e wideEncoding, start int) (end int) {
	w := &l.wide
	w.decoded = w.decoded[:0]
	w.starts = w.starts[:0]
	end = start
	r, size := e.decode(l.text[end:])
	for size > 0 && l.matcher.alphabet.has(r) {
		w.decoded = utf8.AppendRune(w.decoded, r)
		for len(w.starts) < len(w.decoded) {
			w.starts = append(w.starts, end)
		}
		end += size
		r, size = e.decode(l.text[end:])
	}
	isOpen := size == 0 && !l.final
	if len(w.decoded) < MinLength && !isOpen {
		return end
	}
	if isASCII := utf8.RuneCount(w.decoded) == len(w.decoded); isASCII && e.name == inUTF16 {
		if end <= w.asciiEnd && !isOpen { // The other byte order had the same characters.
			return end
		}
		w.asciiEnd = end
	}
	w.starts = append(w.starts, end)
	l.below.search(w.decoded, !isOpen, l.evidence)
	for _, f := range l.below.found {
		f.start, f.end = trimZeros(l.text, w.starts[f.start], w.endOf(f.end-1))
		f.chain = e.name.around(f.chain)
		l.found = append(l.found, f)
	}
	l.noteOpenBelow(func(i int) int {
		start, _ := trimZeros(l.text, w.starts[i], end)
		return start
	})
	return end
}

// endOf returns where the character of a decoded byte ends.
func (w *wideRuns) endOf(i int) int {
	start := w.starts[i]
	for w.starts[i] == start {
		i++
	}
	return w.starts[i]
}

// trimZeros leaves out the zero bytes at both ends of a range. Latin text can be read in both byte orders, and so
// both give the same occurrence.
func trimZeros(text []byte, start, end int) (_, _ int) {
	for end-start > 1 && text[start] == 0 {
		start++
	}
	for end-start > 1 && text[end-1] == 0 {
		end--
	}
	return start, end
}
