package unpack

import (
	"archive/tar"
	"io"
	"strconv"
	"strings"
)

const (
	tarBlock       = 512
	tarMagic       = "ustar"
	tarMagicOffset = 257
)

// isTar checks the magic and the checksum of a header. In the sum, its own field counts as spaces.
func isTar(head []byte) bool {
	const sumFrom, sumTo = 148, 156
	if len(head) < tarBlock || !hasPrefix(head[tarMagicOffset:], tarMagic) {
		return false
	}
	var sum uint64
	for i, b := range head[:tarBlock] {
		if i >= sumFrom && i < sumTo {
			b = ' '
		}
		sum += uint64(b)
	}
	stated, err := strconv.ParseUint(strings.Trim(string(head[sumFrom:sumTo]), " \x00"), 8, 32)
	return err == nil && stated == sum
}

// readTar walks the members. All other bytes, which include the targets of links, are the text of the archive.
func (l *level) readTar() error {
	// The holes of a sparse member count as unpacked, so what the archive has stored is given back.
	stored := &metered{reader: l.in, onRead: func(n int) { l.budget += int64(n) }}
	headers := l.charged(io.TeeReader(stored, l))
	var source struct{ io.Reader }
	archive := tar.NewReader(&source)
	for l.stopped == nil {
		source.Reader = headers
		header, err := archive.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil && err != tar.ErrInsecurePath {
			return err
		}
		source.Reader = stored
		if err := l.member(header.Name, l.charged(archive)); err != nil {
			return err
		}
	}
	return nil
}

// member consumes the contents of a member of an archive.
func (l *level) member(path string, content io.Reader) error {
	name := l.name + Separator + path
	if l.visitor.Member(name, path) {
		return l.inner(name, content)
	}
	skipped := &level{walk: l.walk, source: content}
	_, err := io.Copy(io.Discard, skipped)
	return err
}
