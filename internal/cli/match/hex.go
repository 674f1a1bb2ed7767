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
	digits := l.nibbles[:0]
	for _, p := range run.pieces {
		for i, b := range p.chars(l.text) {
			if nibbles[b] != noSextet {
				digits = append(digits, nibbles[b])
				continue
			}
			if len(digits) >= minNibbles {
				l.searchNibbles(run, digits, p.first+i-len(digits), false, 0)
			}
			digits = digits[:0]
		}
	}
	if len(digits) >= minNibbles || isOpen && len(digits) > 0 {
		l.searchNibbles(run, digits, run.count-len(digits), isOpen, evidence)
	}
	l.nibbles = digits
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
