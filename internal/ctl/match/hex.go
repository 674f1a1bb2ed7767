package match

import "slices"

// minNibbles is the number of characters that the shortest value takes up in hexadecimal.
const minNibbles = 2 * MinLength

// nibbles has the four bits of each hexadecimal digit, and noSextet for other bytes.
var nibbles = func() (table [256]byte) {
	for i := range table {
		table[i] = noSextet
		if digit := char(i).digit(); digit < 16 {
			table[i] = byte(digit)
		}
	}
	return table
}()

// searchHex searches the hexadecimal parts of the run that was read. Their digits are characters of base64 too, so the
// run has already joined their lines.
func (l *layer) searchHex(run *base64Run, isOpen bool, evidence int) {
	l.nibbles = slices.Grow(l.nibbles[:0], run.count)
	digits := l.nibbles[:run.count]
	count := 0 // of the digits directly before a character
	for _, p := range run.pieces {
		for i, b := range p.chars(l.text) {
			nibble := nibbles[b]
			if count >= minNibbles && nibble == noSextet {
				l.searchNibbles(run, digits[:count], p.first+i-count, false, 0)
			}
			digits[count] = nibble
			count = (count + 1) & (int(nibble>>7) - 1) // A branch would often be mispredicted.
		}
	}
	if count >= minNibbles || isOpen && count > 0 {
		l.searchNibbles(run, digits[:count], run.count-count, isOpen, evidence)
	}
}

// searchNibbles decodes digits that begin at the character first of a run. A byte may begin at any of them.
func (l *layer) searchNibbles(run *base64Run, digits []byte, first int, isOpen bool, evidence int) {
	for shift := range 2 {
		size := (len(digits) - shift) / 2
		decoded := slices.Grow(run.decoded[:0], size)[:size]
		for i := range decoded {
			decoded[i] = digits[shift+2*i]<<4 | digits[shift+2*i+1]
		}
		run.decoded = decoded
		if !isOpen && !l.mayHaveValue(decoded) {
			continue
		}
		l.below.search(decoded, !isOpen, evidence)
		for _, f := range l.below.found {
			from, to := first+shift+2*f.start, first+shift+2*f.end-1
			l.found = append(l.found, found{f.value, run.startOf(from), run.endOf(to), run.chainOf(from, to).around(inHex).around(f.chain)})
		}
		if isOpen {
			l.noteOpenBelow(func(i int) int { return run.startOf(first + shift + 2*i) })
		}
	}
}

// mayHaveValue rules out the bytes of most hashes and ids, which have neither the beginning of a value nor a text.
func (l *layer) mayHaveValue(decoded []byte) bool {
	const notASCII = 0x8080808080808080
	for ; len(decoded) >= MinLength; decoded = decoded[1:] {
		if head := headOf(decoded); head&notASCII == 0 || l.matcher.filter.heads.has(head) {
			return true
		}
	}
	return false
}

func endsInHex(text []byte) bool {
	return len(text) >= minNibbles && !slices.ContainsFunc(text[len(text)-minNibbles:], func(b byte) bool { return nibbles[b] == noSextet })
}
