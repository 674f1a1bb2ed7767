package leaks

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/dsvault/dsv/internal/base/valuepart"
	"github.com/dsvault/dsv/internal/ctl/leaks/unpack"
	"github.com/dsvault/dsv/internal/ctl/match"
)

// Scan searches inputs for values, and adds to its report.
type Scan struct {
	results
	ExceptPaths ExceptPaths

	matcher   *match.Matcher
	sources   []Source // of the matcher's values
	walker    *unpack.Walker
	histories []*history
	named     map[string]bool // the inputs that the user has given
}

// NewScan returns a scan for the values of versions. Call [Scan.Finish] after the last input.
func NewScan(versions []Version, wanted Wanted) *Scan {
	s := &Scan{walker: new(unpack.Walker), named: map[string]bool{"-": true}}
	s.results = results{Report: Report{Findings: []Finding{}, Unread: []Unread{}}, room: maxFindings}
	var values []valuepart.Part
	for _, v := range versions {
		if v.Live && v.Mark.Misses(v.Value) {
			s.Mislabeled = append(s.Mislabeled, v.Path.String())
		}
		for _, part := range wanted.parts(v, &s.Report) {
			values = append(values, part)
			s.sources = append(s.sources, v.source(part))
		}
	}
	s.ShortNames = slices.Compact(slices.Sorted(slices.Values(s.ShortNames)))
	s.Ordinary = slices.Compact(slices.Sorted(slices.Values(s.Ordinary)))
	s.matcher = match.New(values)
	return s
}

// aside returns a scan for the same values with results of its own, for an input whose findings may not count.
func (s *Scan) aside(room int) *Scan {
	other := *s
	other.results = results{room: room}
	return &other
}

// Stream searches one input, and all that is packed in it. The name of standard input is "-".
func (s *Scan) Stream(ctx context.Context, name string, input io.Reader) {
	s.Files++
	unread := len(s.Unread)
	size := s.walker.Walk(ctx, name, input, contents{s})
	if name == "-" && size == 0 && len(s.Unread) == unread {
		s.noteUnread(name, errors.New("standard input is empty: check the command that should write to it"))
	}
}

// contents searches what an input is unpacked to.
type contents struct{ *Scan }

func (c contents) Text(name string) io.WriteCloser { return text{c.matcher.Scanner(c.collector(name))} }

func (c contents) Member(name, path string) bool {
	if c.leavesOut(path) {
		return false
	}
	c.searchName(name, path)
	return true
}

// Unread counts a picture only if the user has named it. Nearly every project has icons, and an exit code that is never
// 0 would hide the archives that were not searched.
func (c contents) Unread(name string, reason error) {
	if !errors.Is(reason, unpack.ErrPicture) || c.named[name] {
		c.noteFailure(name, reason)
	}
}

type text struct{ *match.Scanner }

func (t text) Close() error {
	t.End()
	return nil
}

// searchName searches the part of a file's name that is its own.
func (s *Scan) searchName(name, own string) {
	if len(own) < match.MinLength {
		return
	}
	add := s.collector(name)
	scanner := s.matcher.Scanner(func(m match.Match) {
		m.Line = 0
		add(m)
	})
	_, _ = scanner.Write([]byte(own))
	scanner.End()
}

// collector returns a function that adds the matches of one text to the report.
func (s *Scan) collector(name string) func(match.Match) {
	var covered map[Source]int64 // A match within another of the same version adds nothing.
	return func(m match.Match) {
		if covered == nil {
			covered = map[Source]int64{}
			name = s.matcher.Masked(name)
		}
		source := s.sources[m.Value]
		if m.End <= covered[source.whole()] {
			return
		}
		covered[source.whole()] = m.End
		s.add(Finding{File: name, Line: m.Line, Column: m.Column, Form: m.Form, Source: source})
	}
}
