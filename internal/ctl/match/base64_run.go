package match

import (
	"bytes"
	"cmp"
	"slices"
)

// base64Run is a sequence of characters of base64, which may be escaped, wrapped and indented.
type base64Run struct {
	start, end int
	pieces     []piece
	count      int  // of sextets
	line       int  // characters in the last line
	gap        int  // bytes of line ends and margins at its end
	cut        bool // more text could continue it

	as      layout // how it was read
	perhaps layout // how else it could be meant

	mayHavePrefix [prefixRules]bool // by which rules it could go on in the next line of a log
	prefixedEnd   int               // where its last word ends that such a rule has led to
	joinsBase64   bool              // such a rule has continued a line that looks like base64, and not only hashes

	packed, decoded []byte
}

// layout decides what the start of a line means, since a plus, a minus and a timestamp have characters of base64 too.
type layout struct {
	markColumn  int  // where they are the marks of a diff, from 1; or 0
	literalPlus bool // in a URL, a plus is no space

	prefix          prefixRule
	joinsUnfinished bool // the rule is also applied to a last line that may go on
}

// piece is a part of a run: characters that stand for themselves, or one that is escaped.
type piece struct {
	start, end   int   // in the text
	first, count int   // among the sextets
	chain        chain // of the escape, and of the gap before the piece
	escaped      byte  // or 0
}

// chars returns the characters that the piece stands for.
func (p piece) chars(text []byte) []byte {
	if p.escaped != 0 {
		return []byte{p.escaped}
	}
	return text[p.start:p.end]
}

func (p piece) sextet(text []byte, i int) byte { return sextets[p.chars(text)[i]] }

// read reads the run that begins at a position.
func (run *base64Run) read(r *reader, start int, as layout) {
	*run = base64Run{start: start, end: start, as: as, pieces: run.pieces[:0], packed: run.packed, decoded: run.decoded}
	var skipped chain
	column := 0 // of the next character, as long as its line has only a margin
	isBehindPrefix := false
	for run.gap <= maxGap {
		next, ok := run.next(r, skipped)
		isSextet := ok && next.char.isByte() && sextets[next.char] != noSextet
		if !isSextet && run.endsLongLine(r.text) && run.skipPrefix(r) {
			if run.cut {
				return
			}
			isBehindPrefix = true
			next, ok = run.next(r, 0)
			isSextet = ok && next.char.isByte() && sextets[next.char] != noSextet
		}
		if !ok {
			return
		}
		if isSextet && column > 0 && sextets[next.char] == markBits {
			run.perhaps.markColumn = min(column, cmp.Or(run.perhaps.markColumn, column))
			isSextet = column != as.markColumn
		}
		switch {
		case isSextet:
			column = 0
		case next.char == '\n' || next.char == continuation:
			column = 1
		case column > 0 && next.char > 0:
			column++
		}
		skipped = skipped.with(next.chain)
		if !isSextet {
			isBehindPrefix = false
			run.gap += next.end - run.end
			run.end = next.end
			continue
		}
		run.add(r.text, next, skipped)
		skipped = 0
		if isBehindPrefix {
			run.prefixedEnd = run.end
		}
	}
}

// add adds a character, and the unescaped ones that follow an unescaped one.
func (run *base64Run) add(text []byte, r reading, c chain) {
	p := piece{start: run.end, end: r.end, first: run.count, count: 1, chain: c}
	if r.depth > 0 {
		p.escaped = byte(r.char)
	} else {
		end := p.end
		for end < len(text) && sextets[text[end]] != noSextet {
			end++
		}
		p.end = end
		p.count = end - p.start
	}
	if run.gap > 0 {
		run.line = 0
	}
	run.pieces = append(run.pieces, p)
	run.count += p.count
	run.line += p.count
	run.gap = 0
	run.end = p.end
}

// next returns the reading that continues the run, as a character of it or of a gap. skipped has the escapes of the gap so far.
func (run *base64Run) next(r *reader, skipped chain) (best reading, ok bool) {
	rest := r.text[run.end:]
	if len(rest) == 0 {
		run.cut = true
		return best, false
	}
	if run.gap > 0 {
		if !r.final && bytes.HasPrefix([]byte("//"), rest) {
			return reading{end: len(r.text), char: ' '}, true
		}
		for _, mark := range [...]string{"+ ", "- ", "+\t", "-\t", "// "} {
			if bytes.HasPrefix(rest, []byte(mark)) {
				return reading{end: run.end + len(mark), char: ' '}, true
			}
		}
	}
	b := rest[0]
	mayBeEscaped := beginsCode(b) || b == '\'' || b == '$' || b == '+' && skipped.count(inURL) > 0
	if !mayBeEscaped {
		best = reading{end: run.end + 1, char: char(b)}
		return best, sextets[b] != noSextet || run.isGap(best)
	}
	readings, cut := r.read(run.end)
	run.cut = cut
	for _, next := range readings {
		// A plus is a space only in as many URLs as the line end before it.
		isSpace := next.char == ' ' && next.chain.count(inURL) <= skipped.count(inURL)
		if isSpace && run.gap > 0 {
			isPlus := slices.ContainsFunc(readings, func(other reading) bool { return other.char == '+' })
			run.perhaps.literalPlus = run.perhaps.literalPlus || isPlus
			if !isPlus || !run.as.literalPlus {
				return next, true
			}
		}
		if next.end > best.end && (run.isGap(next) || run.isEscapedSextet(r.text, next)) {
			best = next
		}
	}
	if cut && best.end < len(r.text) { // The rest may yet become one escape.
		return best, false
	}
	return best, best.end > 0
}

// isGap reports whether a reading may stand between two characters of the run.
func (run *base64Run) isGap(r reading) bool {
	switch r.char {
	case '\r', '\n', continuation, nothing:
		return run.count > 0
	case 0:
		return run.count > 0 && r.depth > 0
	case ' ':
		return run.gap > 0 || run.line >= wrappedLine
	case '\t', '#', '>', '\'':
		return run.gap > 0
	}
	return false
}

// isEscapedSextet reports whether a reading is taken for a character of the run. An encoder escapes either all letters
// and digits or none, so a single one is rather a stray percent sign before the run's first characters.
func (run *base64Run) isEscapedSextet(text []byte, r reading) bool {
	if !r.char.isByte() || sextets[r.char] == noSextet {
		return false
	}
	followsEscape := len(run.pieces) > 0 && run.pieces[len(run.pieces)-1].escaped != 0
	return !r.char.isAlphanumeric() || followsEscape || r.end == len(text) || beginsCode(text[r.end])
}
