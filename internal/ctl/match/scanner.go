package match

import (
	"bytes"
	"slices"
)

// Match is one occurrence of a value.
type Match struct {
	Value int // its index among the matcher's values
	// Form is plain, diff, indented, JSON, quoted, URL, XML, base64, hex, Latin-1, UTF-16 or UTF-32, or a chain such as
	// "JSON in base64".
	Form         string
	Start, End   int64 // offsets in the stream
	Line, Column int64 // of the start, from 1; a column is a byte
}

// blockSize is how many bytes a scanner searches at a time.
const blockSize = 64 << 10

// Scanner is a writer that reports the matches in a stream. Its memory does not grow with the stream.
type Scanner struct {
	matcher *Matcher
	report  func(Match)

	text      []byte
	decided   int   // bytes of text whose matches were reported and whose lines were counted
	kept      int   // bytes of text that the last search left
	offset    int64 // of text
	lines     int64 // that have ended
	lineStart int64
}

// Scanner returns a scanner that reports all matches, also overlapping ones, by their starts and the longest first.
func (m *Matcher) Scanner(report func(Match)) *Scanner { return &Scanner{matcher: m, report: report} }

// Write never fails. It may leave matches to a later call, or to End.
func (s *Scanner) Write(text []byte) (int, error) {
	for block := range slices.Chunk(text, blockSize) {
		s.text = append(s.text, block...)
		// What was kept is searched again, so at least as much must be new for the time to stay linear.
		if len(s.text) >= max(blockSize, 2*s.kept) {
			s.scan(false)
		}
	}
	return len(text), nil
}

// End reports the remaining matches.
func (s *Scanner) End() { s.scan(true) }

func (s *Scanner) scan(final bool) {
	result := s.matcher.search(s.text, final)
	for _, f := range result.found {
		if f.start < s.decided || f.start >= result.open {
			continue
		}
		s.decide(f.start)
		start := s.offset + int64(f.start)
		s.report(Match{
			Value: f.value, Form: f.chain.name(s.text[f.start:f.end], s.matcher.values[f.value].Text.Reveal()),
			Start: start, End: s.offset + int64(f.end),
			Line: s.lines + 1, Column: start - s.lineStart + 1,
		})
	}
	s.decide(max(s.decided, result.open))
	dropped := max(0, result.open-lookbehind)
	s.text = slices.Delete(s.text, 0, dropped)
	s.offset += int64(dropped)
	s.decided -= dropped
	s.kept = len(s.text)
}

// decide counts the lines up to a position.
func (s *Scanner) decide(end int) {
	text := s.text[s.decided:end]
	if n := bytes.Count(text, []byte("\n")); n > 0 {
		s.lines += int64(n)
		s.lineStart = s.offset + int64(s.decided+bytes.LastIndexByte(text, '\n')+1)
	}
	s.decided = end
}
