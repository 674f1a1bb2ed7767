package unpack

import (
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"compress/zlib"
	"encoding/binary"
	"errors"
	"io"
)

const (
	gzipMagic       = "\x1f\x8b\x08"
	bzip2BlockMagic = "1AY&SY" // follows "BZh" and the level
)

// takesTrial reports whether it may take a decoder to tell head from a header.
func takesTrial(head []byte) bool {
	return hasPrefix(head, gzipMagic) || documentPartAt(head) > 0 || len(head) > 4 && hasPrefix(head[4:], bzip2BlockMagic+"\x00")
}

// decodes reports whether r ends regularly, or gives more bytes than data that has its magic by chance would.
func decodes(r io.Reader) bool {
	_, err := io.CopyN(io.Discard, r, 512)
	return err == nil || err == io.EOF
}

func isGzip(head []byte) bool {
	r, err := gzip.NewReader(bytes.NewReader(head))
	if err != nil {
		return false
	}
	r.Multistream(false)
	return decodes(r)
}

// isUsualGzipHeader checks the reserved flags, the level and the system. See RFC 1952, 2.3.
func isUsualGzipHeader(head []byte) bool {
	const lastSystem, unknownSystem = 19, 255
	return head[3] < 0x20 && head[8]&^6 == 0 && (head[9] <= lastSystem || head[9] == unknownSystem)
}

func (l *level) readGzip() error {
	members := &gzipMembers{level: l}
	if err := members.next(); err != nil {
		return err
	}
	return l.inner(l.name, l.charged(members))
}

// gzipMembers reads consecutive members as one text. Unlike gzip.Reader, it passes their headers on, which have a name
// and a comment, and leaves what follows the last member to its level.
type gzipMembers struct {
	level  *level
	member gzip.Reader
}

func (g *gzipMembers) next() error {
	head := g.level.head()
	rest := bytes.NewReader(head)
	if err := g.member.Reset(rest); err != nil {
		return err
	}
	_, _ = g.level.Write(head[:len(head)-rest.Len()])
	g.level.charge(levelCost)
	err := g.member.Reset(g.level.in)
	g.member.Multistream(false)
	return err
}

func (g *gzipMembers) Read(into []byte) (int, error) {
	for g.level.stopped == nil {
		n, err := g.member.Read(into)
		if err != io.EOF || !hasPrefix(g.level.head(), gzipMagic) {
			return n, err
		}
		if err := g.next(); err != nil || n > 0 {
			return n, err
		}
	}
	return 0, g.level.stopped
}

// isBzip2 checks the magic of the first block, and the small number after its checksum, which text cannot have.
// A zero after the magic is taken for the end of a string in a program, unless the block decodes.
func isBzip2(head []byte) bool {
	if len(head) < 15 || head[3] < '1' || head[3] > '9' || !hasPrefix(head[4:], bzip2BlockMagic) || head[14] > 6 {
		return false
	}
	if head[10] != 0 {
		return true
	}
	_, err := bzip2.NewReader(bytes.NewReader(head)).Read(make([]byte, 1))
	_, isMalformed := errors.AsType[bzip2.StructuralError](err)
	return !isMalformed
}

func (l *level) readBzip2() error { return l.inner(l.name, l.charged(bzip2.NewReader(l.in))) }

func hasZlibHeader(head []byte) bool {
	return len(head) >= 2 && head[0]&0x8f == 8 && binary.BigEndian.Uint16(head)%31 == 0
}

// isZlib recognizes a file that is one zlib stream, such as a loose object of git.
func isZlib(head []byte) bool {
	if !hasZlibHeader(head) {
		return false
	}
	r, err := zlib.NewReader(bytes.NewReader(head))
	return err == nil && decodes(r)
}

// openFollowingZlib opens the zlib streams that directly follow other packed data, as in consecutive lines of base64.
func (l *level) openFollowingZlib() {
	for l.stopped == nil && hasPrefix(l.head(), zlibFormat.magic) && isZlib(l.head()) {
		l.open(&zlibFormat)
	}
}

func (l *level) readZlib() error {
	r, err := zlib.NewReader(l.in)
	if err != nil {
		return err
	}
	return l.inner(l.name, l.charged(r))
}
