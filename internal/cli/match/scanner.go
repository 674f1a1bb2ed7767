package match

import "bytes"

// Match is one occurrence of a value.
type Match struct {
	Value        int    // its index among the matcher's values
	Form         string // plain, diff, base64, URL, JSON, quoted, UTF-16 or indented
	Start, End   int64  // offsets in the stream
	Line, Column int64  // of the start, from 1; a column is a byte
}

// Scanner is a writer that reports the matches in a stream. It keeps no more of it than the longest pattern.
type Scanner struct {
	matcher *Matcher
	report  func(Match)

	undecided []byte
	offset    int64 // of undecided
	lines     int64 // that have ended
	lineStart int64
}

// Scanner returns a scanner that reports all matches, also overlapping ones, by their starts and the longest first.
func (m *Matcher) Scanner(report func(Match)) *Scanner { return &Scanner{matcher: m, report: report} }

// Write never fails.
func (s *Scanner) Write(text []byte) (int, error) {
	s.undecided = append(s.undecided, text...)
	s.scan(false)
	return len(text), nil
}

// End reports the matches at the end of the stream.
func (s *Scanner) End() { s.scan(true) }

func (s *Scanner) scan(final bool) {
	counted := 0
	countTo := func(end int) {
		text := s.undecided[counted:end]
		if n := bytes.Count(text, []byte("\n")); n > 0 {
			s.lines += int64(n)
			s.lineStart = s.offset + int64(counted+bytes.LastIndexByte(text, '\n')+1)
		}
		counted = end
	}
	decided := s.matcher.find(s.undecided, final, func(at int, p pattern) {
		countTo(at)
		start := s.offset + int64(at)
		s.report(Match{
			Value: int(p.value), Form: forms[p.form].name,
			Start: start, End: start + int64(p.length),
			Line: s.lines + 1, Column: start - s.lineStart + 1,
		})
	})
	countTo(decided)
	s.offset += int64(decided)
	s.undecided = append(s.undecided[:0], s.undecided[decided:]...)
}
