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
	"strings"

	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/cli/match"
)

// Finding is a location at which a value was found.
type Finding struct {
	File   string `json:"file"` // "-" for standard input
	Line   int64  `json:"line"` // 0 if the value is in the name of the file or folder
	Column int64  `json:"column"`
	Form   string `json:"form"`
	Source
}

// maxFindings bounds the memory of a report. Beyond it, only the first location of each value is listed.
const maxFindings = 10_000

// Report is the result of a scan. It has no value, not even in the name of a file.
type Report struct {
	Findings []Finding `json:"findings"`
	Unlisted int       `json:"unlisted"` // further locations of the same values
	Files    int       `json:"files"`
	Values   int       `json:"values"`    // values and parts that were searched for
	Short    int       `json:"too_short"` // values and parts that were skipped
	Unread   []Unread  `json:"unread"`
}

// Scan searches inputs for values, and adds to its report.
type Scan struct {
	Report
	matcher *match.Finder
	sources []Source // of the matcher's values
	listed  map[int]bool
	buffer  []byte
}

// GCPercent is the GOGC setting for a process that scans. With the default, encoding many long values doubles its memory.
const GCPercent = 50

// NewScan returns a scan for the values of versions.
func NewScan(versions []Version, except Except) *Scan {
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
	s.matcher = match.NewFinder(values)
	return s
}

// Path searches a file, or all files below a folder, and their names.
func (s *Scan) Path(ctx context.Context, name string) {
	s.searchName(name)
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		s.folder(ctx, realPath(name), name)
		return
	}
	s.file(ctx, name)
}

func (s *Scan) searchName(name string) {
	add := s.collector(name)
	scanner := s.matcher.Scanner(func(m match.Match) {
		m.Line = 0
		add(m)
	})
	_, _ = scanner.Write([]byte(filepath.Base(name)))
	scanner.End()
}

func (s *Scan) file(ctx context.Context, name string) {
	file, err := textfile.Open(name)
	if err != nil {
		s.noteFailure(name, err)
		return
	}
	defer file.Close()
	s.Stream(ctx, name, file)
}

// folder searches a folder recursively.
// It skips devices, pipes and links to folders, which may be endless, and git's compressed objects.
func (s *Scan) folder(ctx context.Context, root, dir string) {
	entries, err := os.ReadDir(dir)
	s.noteFailure(dir, err)
	for _, entry := range entries {
		name := filepath.Join(dir, entry.Name())
		s.searchName(name)
		info, err := os.Stat(name)
		switch {
		case ctx.Err() != nil:
			return
		case errors.Is(err, fs.ErrNotExist), filepath.Base(dir) == ".git" && entry.Name() == "objects":
		case err != nil:
			s.noteFailure(name, err)
		case entry.IsDir():
			s.folder(ctx, root, name)
		case info.Mode().IsRegular():
			s.file(ctx, name)
		case info.IsDir() && !isWithin(root, realPath(name)):
			s.noteFailure(name, errors.New("it is a link to a folder elsewhere: scan it by itself"))
		}
	}
}

// realPath returns an absolute path without links, or "" if there is none.
func realPath(name string) string {
	absolute, _ := filepath.Abs(name)
	resolved, _ := filepath.EvalSymlinks(absolute)
	return resolved
}

func isWithin(root, name string) bool {
	relative, err := filepath.Rel(root, name)
	return err == nil && filepath.IsLocal(relative)
}

// collector returns a function that adds the matches of one text to the report.
func (s *Scan) collector(name string) func(match.Match) {
	file := s.matcher.Masked(name)
	covered := map[Source]int64{} // A match within another of the same version adds nothing.
	return func(m match.Match) {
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
	}
}

// Stream searches one input, which may be compressed with gzip. The name of standard input is "-".
func (s *Scan) Stream(ctx context.Context, name string, input io.Reader) {
	s.Files++
	scanner := s.matcher.Search(s.collector(name))
	input, head, err := uncompressed(input)
	if name == "-" && head == "" && err == io.EOF {
		err = errors.New("standard input is empty: check the command that should write to it")
	}
	for magic, format := range packedFormats {
		if strings.HasPrefix(head, magic) {
			s.noteFailure(name, errors.New("it is packed with "+format+": unpack it, and scan its contents"))
		}
	}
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

// packedFormats has the first bytes of the common formats that hide a value from a scan.
var packedFormats = map[string]string{
	"PK\x03\x04": "zip", "\xfd7zXZ\x00": "xz", "\x28\xb5\x2f\xfd": "zstd", "BZh91AY&": "bzip2", "7z\xbc\xaf\x27\x1c": "7z",
}

// uncompressed returns a reader that decompresses input if it is gzip.
// It also returns the first bytes of the original input.
func uncompressed(input io.Reader) (_ io.Reader, head string, _ error) {
	const gzipMagic = "\x1f\x8b\x08"
	buffered := bufio.NewReader(input)
	first, err := buffered.Peek(match.MinLength)
	head = string(first)
	if strings.HasPrefix(head, gzipMagic) {
		unpacked, err := gzip.NewReader(buffered)
		return unpacked, head, err
	}
	return buffered, head, err // An input that ends here is too short for a value.
}

func (s *Scan) noteFailure(name string, err error) {
	if ofPath, ok := errors.AsType[*fs.PathError](err); ok {
		err = ofPath.Err
	}
	if err != nil {
		s.Unread = append(s.Unread, Unread{s.matcher.Masked(name), s.matcher.Masked(err.Error())})
	}
}
