package secretfile

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"strings"
)

const (
	// MaxSize bounds the formats with sections or objects, and all files of a folder together.
	MaxSize = 64 << 20
	// maxOtherSize bounds .env files, CSV and Java properties.
	maxOtherSize = 16 << 20
	// headSize is how much of a file is read to decide which of the two limits applies.
	headSize = 64 << 10
)

// CheckingReader returns a reader that reads from r, and fails as soon as it is clear that the file is too deep, or too
// large for its format. The caller applies MaxSize. name is that of the file, and format is "" if it is to be detected.
func CheckingReader(r io.Reader, name string, format Format) io.Reader {
	return &checkingReader{source: r, name: name, format: format, head: make([]byte, 0, headSize)}
}

type checkingReader struct {
	source  io.Reader
	name    string
	format  Format
	head    []byte
	passed  int
	isSmall bool // the limit is maxOtherSize
}

func (s *checkingReader) Read(p []byte) (int, error) {
	n, err := s.source.Read(p)
	s.passed += n
	if len(s.head) < headSize {
		s.head = append(s.head, p[:min(n, headSize-len(s.head))]...)
		if len(s.head) == headSize {
			err = cmp.Or(s.checkHead(), err)
		}
	}
	if len(s.head) == headSize || err != nil {
		clear(s.head)
	}
	if s.isSmall && s.passed > maxOtherSize {
		return n, errors.New("it is larger than 16 MiB, the limit for a .env file, CSV and Java properties: split it")
	}
	return n, err
}

func (s *checkingReader) checkHead() error {
	head := bytes.ReplaceAll(s.head, []byte{0}, nil) // That leaves the ASCII characters of UTF-16, wherever it is cut off.
	defer clear(head)
	if len(head) == 0 {
		return errors.New("it begins with nothing but NUL bytes, so it is not text")
	}
	head = bytes.TrimLeft(head, "\xff\xfe")
	format := s.format
	if format == "" {
		format, _ = Detect(s.name, head) // A file without a format is refused later, if it is small.
	}
	onlyComments := len(comments.Find(head)) == len(head)
	isFlat := format == "" || format == Env || strings.HasPrefix(string(format), "env:") ||
		format.Syntax() == CSV || format == Properties
	s.isSmall = isFlat && !(onlyComments && s.format == "")
	return checkDepth(head, format)
}
