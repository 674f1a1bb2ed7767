package leaks

import (
	"bufio"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"

	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/cli/match"
)

// Finding is a place that has a value.
type Finding struct {
	File   string `json:"file"` // "-" for standard input
	Line   int64  `json:"line"`
	Column int64  `json:"column"`
	Form   string `json:"form"`
	Source
}

// maxFindings bounds the memory of a report. Beyond it, only the first place of each value is listed.
const maxFindings = 10_000

// Report is the result of a scan. It has no value, not even in the name of a file.
type Report struct {
	Findings []Finding `json:"findings"`
	Unlisted int       `json:"unlisted"` // further places of the same values
	Files    int       `json:"files"`
	Values   int       `json:"values"`    // and parts of them, that were searched for
	Short    int       `json:"too_short"` // values and parts that were skipped
	Unread   []Unread  `json:"unread"`
}

// Scan searches inputs for values, and adds to its report.
type Scan struct {
	Report
	matcher *match.Matcher
	sources []Source // of the matcher's values
	listed  map[int]bool
	buffer  []byte
}

// NewScan returns a scan for the values of versions. It has the process collect garbage earlier from then on, since
// the encoding of many long values would otherwise double its memory.
func NewScan(versions []Version, except Except) *Scan {
	debug.SetGCPercent(50)
	s := &Scan{
		Report: Report{Findings: []Finding{}, Unread: []Unread{}},
		listed: map[int]bool{},
		buffer: make([]byte, 256<<10),
	}
	var values []match.Part
	seen := map[Source]bool{}
	for _, v := range versions {
		whole := v.source(match.Part{})
		if seen[whole] {
			continue
		}
		seen[whole] = true
		for _, part := range except.parts(v) {
			if part.Text.Len() < match.MinLength {
				s.Short++
				continue
			}
			values = append(values, part)
			s.sources = append(s.sources, v.source(part))
		}
	}
	s.Values = len(values)
	s.matcher = match.New(values)
	return s
}

// Path searches a file, or all files below a folder.
func (s *Scan) Path(ctx context.Context, name string) {
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		s.folder(ctx, name)
		return
	}
	file, err := textfile.Open(name)
	if err != nil {
		s.noteFailure(name, err)
		return
	}
	defer file.Close()
	s.Stream(ctx, name, file)
}

// folder leaves out devices, pipes and links to folders, which may have no end, and git's compressed objects.
func (s *Scan) folder(ctx context.Context, dir string) {
	entries, err := os.ReadDir(dir)
	s.noteFailure(dir, err)
	for _, entry := range entries {
		name := filepath.Join(dir, entry.Name())
		info, err := os.Stat(name)
		switch {
		case ctx.Err() != nil:
			return
		case errors.Is(err, fs.ErrNotExist), filepath.Base(dir) == ".git" && entry.Name() == "objects":
		case err != nil:
			s.noteFailure(name, err)
		case entry.IsDir() || info.Mode().IsRegular():
			s.Path(ctx, name)
		}
	}
}

// Stream searches one input, which may be compressed with gzip.
func (s *Scan) Stream(ctx context.Context, name string, input io.Reader) {
	s.Files++
	file := s.matcher.Masked(name)
	covered := map[Source]int64{} // A match within another of the same version adds nothing.
	scanner := s.matcher.Scanner(func(m match.Match) {
		source := s.sources[m.Value]
		if m.End <= covered[source.whole()] {
			return
		}
		covered[source.whole()] = m.End
		if len(s.Findings) >= maxFindings && s.listed[m.Value] {
			s.Unlisted++
			return
		}
		s.listed[m.Value] = true
		s.Findings = append(s.Findings, Finding{file, m.Line, m.Column, m.Form, source})
	})
	input, err := uncompressed(input)
	for err == nil && ctx.Err() == nil {
		var n int
		n, err = input.Read(s.buffer)
		_, _ = scanner.Write(s.buffer[:n])
	}
	scanner.End()
	if err != io.EOF {
		s.noteFailure(name, err)
	}
}

func uncompressed(input io.Reader) (io.Reader, error) {
	const gzipMagic = "\x1f\x8b\x08"
	buffered := bufio.NewReader(input)
	magic, err := buffered.Peek(len(gzipMagic))
	if string(magic) == gzipMagic {
		return gzip.NewReader(buffered)
	}
	return buffered, err // An input that ends here is too short for a value.
}

func (s *Scan) noteFailure(name string, err error) {
	if ofPath, ok := errors.AsType[*fs.PathError](err); ok {
		err = ofPath.Err
	}
	if err != nil {
		s.Unread = append(s.Unread, Unread{s.matcher.Masked(name), s.matcher.Masked(err.Error())})
	}
}
