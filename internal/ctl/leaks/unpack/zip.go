package unpack

import (
	"archive/zip"
	"bytes"
	"compress/flate"
	"encoding/binary"
	"errors"
	"io"
	"math"
)

// A zip is read by the headers before its members. The package archive/zip goes by the directory at the end, for which
// a pipe or a nested archive would have to be kept whole. The directory, with its comments, is the text of the archive.
const (
	zipMagic           = "PK\x03\x04"
	zipDescriptorMagic = "PK\x07\x08"
	zipHeaderLength    = 30
)

var (
	errEncrypted = errors.New("it has encrypted zip members: unpack it, and scan its contents")
	errZipMethod = errors.New("it has zip members that are packed with another method than deflate: unpack it, and scan its contents")
)

// zipHeader is a local file header. See APPNOTE.TXT, 4.3.7.
type zipHeader struct {
	Magic                         [4]byte
	Version, System               uint8
	Flags, Method                 uint16
	Modified, CRC, Size, FullSize uint32
	NameLength, ExtraLength       uint16
}

func parseZipHeader(head []byte) (h zipHeader, path []byte, ok bool) {
	if _, err := binary.Decode(head, binary.LittleEndian, &h); err != nil || len(head) < zipHeaderLength+int(h.NameLength) {
		return h, nil, false
	}
	return h, head[zipHeaderLength:][:h.NameLength], true
}

func (h zipHeader) isEncrypted() bool { return h.Flags&1 != 0 }

// hasDescriptor reports whether the sizes follow the data, because the writer did not know them before.
func (h zipHeader) hasDescriptor() bool { return h.Flags&8 != 0 }

// size returns the length of the packed data, if the header has it.
func (h zipHeader) size(extra []byte) (_ int64, known bool) {
	const zip64 = 1
	size := int64(h.Size)
	for h.Size == math.MaxUint32 && len(extra) >= 20 {
		if binary.LittleEndian.Uint16(extra) == zip64 {
			size = int64(binary.LittleEndian.Uint64(extra[12:]))
			break
		}
		extra = extra[min(len(extra), 4+int(binary.LittleEndian.Uint16(extra[2:]))):]
	}
	return size, size >= 0 && size != math.MaxUint32 && (size > 0 || !h.hasDescriptor())
}

func isZipMember(head []byte) bool {
	_, path, ok := parseZipHeader(head)
	isControl := func(r rune) bool { return r < '\t' }
	return ok && isUsualZipHeader(head) && !bytes.ContainsFunc(path, isControl)
}

// isUsualZipHeader needs no more than the bytes before the name.
func isUsualZipHeader(head []byte) bool {
	const lastVersion, lastSystem, lastMethod = 63, 20, 99
	var h zipHeader
	_, err := binary.Decode(head, binary.LittleEndian, &h)
	return err == nil && h.Version <= lastVersion && h.System <= lastSystem && h.Method <= lastMethod && h.NameLength > 0 && h.NameLength <= 4096
}

// readZip walks the members that follow each other directly.
func (l *level) readZip() error {
	const longestDescriptor = 24
	for l.stopped == nil {
		if err := l.readZipMember(); err != nil {
			return err
		}
		head := l.head()
		next := bytes.Index(head[:min(len(head), longestDescriptor+len(zipMagic))], []byte(zipMagic))
		if next < 0 {
			break
		}
		l.pass(int64(next))
	}
	return nil
}

func (l *level) readZipMember() error {
	h, rawPath, ok := parseZipHeader(l.head())
	if !ok {
		return io.ErrUnexpectedEOF
	}
	path := string(rawPath)
	l.pass(int64(zipHeaderLength + len(path)))
	extra, err := l.in.Peek(int(h.ExtraLength))
	if err != nil {
		return io.ErrUnexpectedEOF
	}
	size, isSizeKnown := h.size(extra)
	l.pass(int64(len(extra)))
	switch {
	case isSizeKnown && size == 0:
		return l.member(path, bytes.NewReader(nil))
	case h.isEncrypted():
		l.refuseMember(path, size, errEncrypted)
	case h.Method == zip.Deflate:
		return l.member(path, l.charged(l.inflate()))
	case h.Method != zip.Store:
		l.refuseMember(path, size, errZipMethod)
	case isSizeKnown:
		return l.member(path, io.LimitReader(l.in, size))
	default:
		return l.member(path, &untilDescriptor{level: l})
	}
	return nil
}

func (l *level) refuseMember(path string, size int64, reason error) {
	if l.visitor.Member(l.name+Separator+path, path) {
		l.report(reason)
	}
	if size != math.MaxUint32 {
		l.pass(size)
	}
}

// inflate returns a reader that consumes no byte beyond the deflated data, since l.in is an io.ByteReader.
func (l *level) inflate() io.Reader {
	if l.inflater == nil {
		l.inflater = flate.NewReader(l.in)
	}
	_ = l.inflater.(flate.Resetter).Reset(l.in, nil) // It never fails.
	return l.inflater
}

// untilDescriptor reads a stored member of unknown size. That ends at a descriptor which has the number of bytes before it.
type untilDescriptor struct {
	level *level
	size  uint32 // modulo 4 GiB, which is also how the larger descriptor of zip64 begins
}

func (u *untilDescriptor) Read(into []byte) (int, error) {
	const sizeOffset = 8
	head := u.level.head()
	isEnd := len(head) >= sizeOffset+4 && hasPrefix(head, zipDescriptorMagic) && binary.LittleEndian.Uint32(head[sizeOffset:]) == u.size
	if isEnd || len(head) == 0 {
		return 0, io.EOF
	}
	n := max(1, len(head)-len(zipDescriptorMagic))
	if i := bytes.Index(head[1:], []byte(zipDescriptorMagic)); i >= 0 {
		n = 1 + i
	}
	n, err := u.level.in.Read(into[:min(n, len(into))])
	u.size += uint32(n)
	return n, err
}
