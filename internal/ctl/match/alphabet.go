package match

import (
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
)

// alphabet has the characters outside of ASCII that occur in the values. No others are worth decoding.
type alphabet struct {
	runes   map[rune]bool
	highest rune
	latin1  [256]rune // what a byte means in Latin-1 or Windows-1252, or 0
}

func newAlphabet(patterns []pattern) *alphabet {
	a := &alphabet{runes: map[rune]bool{}}
	for _, p := range patterns {
		if !utf8.Valid(p.text) {
			continue
		}
		for _, r := range string(p.text) {
			if !isASCIIText(r) {
				a.runes[r] = true
				a.highest = max(a.highest, r)
			}
		}
	}
	for b := utf8.RuneSelf; b < len(a.latin1); b++ {
		for _, r := range []rune{rune(b), charmap.Windows1252.DecodeByte(byte(b))} {
			if a.runes[r] && r != utf8.RuneError {
				a.latin1[b] = r
			}
		}
	}
	return a
}

// has reports whether a character may be part of a value, or of its escapes.
func (a *alphabet) has(r rune) bool { return isASCIIText(r) || r <= a.highest && a.runes[r] }

func isASCIIText(r rune) bool { return 0 < r && r < utf8.RuneSelf }
