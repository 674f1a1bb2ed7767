// Package match finds known values, plain or encoded, in streams of any length. It reports their positions, or masks them.
//
// It decodes the input, since a list of each value's encoded forms cannot cover their combinations. There are two kinds
// of encoding:
//
//   - An escape stands for one character. Nothing says whether a backslash or a percent sign begins one, so a reader lists
//     all that the bytes at a position can mean, and a walk follows each of these readings through the tree of values.
//     A walk begins at the value's first byte, so the bytes before it cannot change what it reads.
//   - Base64, hexadecimal, UTF-16 and UTF-32 change every byte. Each run of them is decoded and searched like the input, as a layer below it.
//
// Filters rule out nearly all positions before a walk begins. A search keeps no state between two writes: it says
// from which position more text could complete a value, and its caller passes the text from there again.
package match

import (
	"bytes"
	"strings"
	"sync"

	"github.com/dsvault/dsv/internal/base/valuepart"
)

// MinLength is the length in bytes of the shortest value that is matched.
const MinLength = valuepart.MinLength

// These limits bound the time and the memory of a search. docs/reference/encodings.md states them.
const (
	maxEscapes = 3   // escapes within each other, in one layer
	maxLayers  = 4   // layers below the input
	maxGap     = 256 // bytes of line ends and margins between two characters
	// An encoded value may take up spanBase bytes, and spanFactor for each byte of the longest value.
	spanBase   = 64 << 10
	spanFactor = 64
)

// marginBytes are the bytes that may precede a line of a value: indentation, empty lines, and the marks of diffs,
// comments and quotes.
const marginBytes = " \t\r\n+-#/>"

// Matcher knows a set of values. It is safe for concurrent use.
type Matcher struct {
	values   []valuepart.Part
	root     node
	filter   *filter
	alphabet *alphabet
	maxSpan  int
	layers   sync.Pool // of *layer
}

// New returns a matcher for those of the values that have at least MinLength bytes. They must not change afterwards.
func New(values []valuepart.Part) *Matcher {
	var patterns []pattern
	longest := 0
	for i, value := range values {
		patterns = appendPatterns(patterns, i, value.Text.Reveal())
		longest = max(longest, value.Text.Len())
	}
	m := &Matcher{values: values, root: newTree(patterns), alphabet: newAlphabet(patterns), maxSpan: spanBase + spanFactor*longest}
	m.filter = newFilter(patterns, m.alphabet)
	m.layers.New = func() any { return newLayer(m, 0) }
	return m
}

// pattern is a text that counts as a value.
type pattern struct {
	text  []byte
	value int
	bare  bool // its lines have lost their margins
}

// appendPatterns adds a value. A walk skips carriage returns and margins only in the input, so a value of several
// lines is also added without its own.
func appendPatterns(patterns []pattern, value int, text []byte) []pattern {
	previous := 0
	add := func(text []byte, bare bool) {
		if len(text) >= MinLength && len(text) != previous {
			patterns = append(patterns, pattern{text, value, bare})
		}
		previous = len(text)
	}
	add(text, false)
	if bytes.Contains(text, []byte("\n")) {
		text = withLineEnds(text, "\n")
		add(text, false)
		add(withoutMargins(text), true)
	}
	return patterns
}

func withLineEnds(text []byte, end string) []byte {
	unix := bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	return bytes.ReplaceAll(unix, []byte("\n"), []byte(end))
}

// withoutMargins removes the margins of all lines but the first.
func withoutMargins(text []byte) []byte {
	bare := make([]byte, 0, len(text))
	for line := range bytes.Lines(text) {
		if len(bare) > 0 {
			line = bytes.TrimLeft(line, marginBytes)
		}
		bare = append(bare, line...)
	}
	return bytes.TrimSpace(bare)
}

func isMargin(c char) bool { return c.isByte() && strings.IndexByte(marginBytes, byte(c)) >= 0 }
