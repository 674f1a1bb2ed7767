package match

import (
	"bytes"
	"cmp"
	"slices"
	"sort"
	"strings"

	"github.com/dsvault/dsv"
)

// marginBytes are the bytes that may precede a line of a value: indentation, empty lines, and the marks of diffs,
// comments and quotes.
const marginBytes = " \t\r\n+-#/>"

// Finder finds what a Matcher does, and also values of several lines whose lines have a margin, as in YAML. For those
// it searches a second copy of the stream, from which the margins are left out.
type Finder struct {
	*Matcher
	unindented *Matcher // nil if no value needs the second search
}

// NewFinder is New for a Finder.
func NewFinder(values []Part) *Finder {
	f := &Finder{Matcher: New(values)}
	bare := make([]Part, len(values))
	for i, value := range values {
		// A private key is found by its KeyLine, whatever its margin.
		if text := value.Text.Reveal(); bytes.Contains(text, []byte("\n")) && keyLine(text) == nil {
			text = bytes.TrimSpace(new(unindenter).next(text))
			bare[i] = Part{Piece: anyLine, Text: dsv.SecretOf(text)}
		}
	}
	if slices.ContainsFunc(bare, func(p Part) bool { return p.Text.Len() > 0 }) {
		f.unindented = New(bare)
	}
	return f
}

// streamPos is the position of a byte in a stream, and in the copy without margins.
type streamPos struct{ offset, lines, lineStart, bare int64 }

// unindenter removes margins and carriage returns from a stream, and remembers where the other bytes were.
type unindenter struct {
	at     streamPos
	inLine bool        // the margin of this line has ended
	runs   []streamPos // of the first bytes of the runs that were kept
}

func (u *unindenter) next(text []byte) []byte {
	bare := make([]byte, 0, len(text))
	for len(text) > 0 {
		n := 1
		if text[0] != '\r' && (u.inLine || strings.IndexByte(marginBytes, text[0]) < 0) {
			n = runLength(text)
			u.runs = append(u.runs, u.at)
			bare = append(bare, text[:n]...)
			u.at.bare += int64(n)
			u.inLine = true
		}
		u.at.offset += int64(n)
		if text[n-1] == '\n' {
			u.at.lines++
			u.at.lineStart = u.at.offset
			u.inLine = false
		}
		text = text[n:]
	}
	return bare
}

// runLength counts the bytes before a carriage return, or up to and including a line feed.
func runLength(text []byte) int {
	switch i := bytes.IndexAny(text, "\r\n"); {
	case i < 0:
		return len(text)
	case text[i] == '\n':
		return i + 1
	default:
		return i
	}
}

// runOf returns the index of the run that has a byte of the copy.
func (u *unindenter) runOf(bare int64) int {
	return sort.Search(len(u.runs), func(i int) bool { return u.runs[i].bare > bare }) - 1
}

// posOf returns the position of a byte of the copy, or of the stream's end if that byte has not arrived yet.
func (u *unindenter) posOf(bare int64) streamPos {
	if bare == u.at.bare {
		return u.at
	}
	p := u.runs[u.runOf(bare)]
	p.offset += bare - p.bare
	return p
}

// Search is a writer that reports the matches of a Finder in a stream, in the order of a Scanner.
type Search struct {
	report      func(Match)
	exact, bare *Scanner // bare is nil if the Finder has no use for it
	margins     unindenter
	found       []Match // that wait for the other scanner
}

// Search begins the search of a stream.
func (f *Finder) Search(report func(Match)) *Search {
	s := &Search{report: report}
	if f.unindented == nil {
		s.exact = f.Scanner(report)
		return s
	}
	s.exact = f.Scanner(func(m Match) { s.found = append(s.found, m) })
	s.bare = f.unindented.Scanner(func(m Match) {
		first := s.margins.posOf(m.Start)
		s.found = append(s.found, Match{
			Value: m.Value, Form: indented,
			Start: first.offset, End: s.margins.posOf(m.End-1).offset + 1,
			Line: first.lines + 1, Column: first.offset - first.lineStart + 1,
		})
	})
	return s
}

// Write never fails.
func (s *Search) Write(text []byte) (int, error) {
	_, _ = s.exact.Write(text)
	if s.bare != nil {
		_, _ = s.bare.Write(s.margins.next(text))
		s.reportDecided()
	}
	return len(text), nil
}

// End reports the matches at the end of the stream.
func (s *Search) End() {
	s.exact.End()
	if s.bare != nil {
		s.bare.End()
		s.reportDecided()
	}
}

// reportDecided reports the matches that begin before any match that a scanner may still find.
func (s *Search) reportDecided() {
	decided := min(s.exact.offset, s.margins.posOf(s.bare.offset).offset)
	s.margins.runs = slices.Delete(s.margins.runs, 0, max(0, s.margins.runOf(s.bare.offset)))
	slices.SortStableFunc(s.found, func(a, b Match) int {
		return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(b.End, a.End), cmp.Compare(a.rank(), b.rank()))
	})
	for len(s.found) > 0 && s.found[0].Start < decided {
		s.report(s.found[0])
		s.found = s.found[1:]
	}
}

// indented is the form of a match that a margin may interrupt.
const indented = "indented"

// rank puts an exact form first, if both have found the same bytes.
func (m Match) rank() int {
	if m.Form == indented {
		return 1
	}
	return 0
}
