package unpack

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"strings"
	"unicode/utf8"
)

// format is a way to pack data.
type format struct {
	name  string
	magic string
	// isHeader tells a header from other bytes that begin with the magic, such as the constants of a program that reads
	// the format. If it is nil, the format counts only at the start of a file.
	isHeader func(head []byte) bool
	weak     bool // ordinary files begin with the magic too, so isHeader decides even at the start
	onlyHead bool // the format counts only at the start of a file, although it has an isHeader
	// sharedBits is, for base64, how many bits of the packed data lie in the digit before the magic.
	sharedBits int
	// read consumes the packed data, and at least one byte unless it fails. It is nil if the format cannot be opened.
	read func(*level) error
	// refusal is the reason that is reported if read is nil. Without one, the advice is to unpack the data.
	refusal error
}

// ErrPicture is the reason for a picture, which may show a value that its bytes do not have.
var ErrPicture = errors.New("it is a picture, whose pixels are not read: look at it, or scan the text that OCR finds in it")

var (
	errGitPack  = errors.New("it has packed git objects: clone or unpack the repository, and scan that with --git")
	errPDF      = errors.New("it is a PDF, whose typeset text cannot be searched: scan what pdftotext makes of it")
	errDatabase = errors.New("it is a database, which may split or compress a value: scan a dump of it as text")
)

// opaqueMagics has the beginnings of files that can hold a value without having its bytes in a row.
var opaqueMagics = map[error][]string{
	ErrPicture:  {"\x89PNG\r\n", "\xff\xd8\xff", "GIF87a", "GIF89a", "II*\x00", "MM\x00*"},
	errPDF:      {"%PDF-"},
	errDatabase: {"SQLite format 3\x00", "PGDMP\x01", "REDIS00", "PAR1\x15", "Obj\x01"},
}

// isWebP tells a picture from the other contents of a RIFF file.
func isWebP(head []byte) bool { return len(head) > 8 && hasPrefix(head[8:], "WEBP") }

var (
	formats      []format
	tarFormat    format
	zlibFormat   format
	brotliFormat = format{name: "brotli"}

	// magicStarts has the first two bytes of each magic that counts at any offset.
	magicStarts   [1 << 16]bool
	magicsByStart = map[uint16][]string{}
)

// The tables are filled here because the readers refer back to them.
func init() {
	tarFormat = format{name: "tar", read: (*level).readTar}
	zlibFormat = format{name: "zlib", magic: "x", isHeader: isZlib, weak: true, onlyHead: true, read: (*level).readZlib}
	formats = []format{
		{name: "gzip", magic: gzipMagic, isHeader: isGzip, read: (*level).readGzip},
		{name: "zip", magic: zipMagic, isHeader: isZipMember, read: (*level).readZip},
		{name: "bzip2", magic: "BZh", isHeader: isBzip2, weak: true, read: (*level).readBzip2},
		zlibFormat,
		{magic: "PACK\x00\x00\x00", isHeader: isGitPack, refusal: errGitPack},
		{name: "xz", magic: "\xfd7zXZ\x00", isHeader: isXZ},
		{name: "zstd", magic: "\x28\xb5\x2f\xfd", isHeader: isZstd},
		{name: "lz4", magic: "\x04\x22\x4d\x18", isHeader: isLZ4},
		{name: "7z", magic: "7z\xbc\xaf\x27\x1c", isHeader: is7z},
		{name: "rar", magic: "Rar!\x1a\x07", isHeader: isRar},
		{name: "squashfs", magic: "hsqs", isHeader: isSquashfs, weak: true},
		{name: "lzma", magic: "\x5d\x00\x00", isHeader: isLZMA, weak: true, onlyHead: true},
		{name: "lz4", magic: "\x02\x21\x4c\x18"},
		{name: "lzip", magic: "LZIP\x01"},
		{name: "lzop", magic: "\x89LZO\x00\r\n"},
		{name: "compress", magic: "\x1f\x9d\x90"},
		{name: "snappy", magic: "\xff\x06\x00\x00sNaPpY"},
		{name: "cab", magic: "MSCF\x00\x00\x00\x00"},
		{name: "xar", magic: "xar!\x00"},
		{magic: "RIFF", isHeader: isWebP, weak: true, onlyHead: true, refusal: ErrPicture},
	}
	for refusal, magics := range opaqueMagics {
		for _, magic := range magics {
			formats = append(formats, format{magic: magic, refusal: refusal})
		}
	}
	for _, magic := range documentMagics {
		formats = append(formats, format{name: "zlib", magic: magic, isHeader: isDocumentPart, weak: true, read: (*level).readDocumentPart})
	}
	formats = append(formats, base64Formats()...)
	formats = append(formats, base64ZlibFormats()...)
	for _, f := range formats {
		if f.countsAnywhere() {
			start := binary.LittleEndian.Uint16([]byte(f.magic))
			magicStarts[start] = true
			magicsByStart[start] = append(magicsByStart[start], f.magic)
		}
	}
}

func (f *format) countsAnywhere() bool { return f.isHeader != nil && !f.onlyHead }

func hasPrefix(data []byte, prefix string) bool {
	return len(data) >= len(prefix) && string(data[:len(prefix)]) == prefix
}

// recognize returns the format of the data that begins with head, or nil.
func recognize(head []byte, atStart bool, name string) *format {
	if isTar(head) {
		return &tarFormat
	}
	for i := range formats {
		f := &formats[i]
		if !hasPrefix(head, f.magic) || !atStart && !f.countsAnywhere() {
			continue
		}
		if atStart && !f.weak || f.isHeader(head) {
			return f
		}
	}
	if atStart && strings.HasSuffix(name, ".br") && !utf8.Valid(head) { // Brotli has no magic.
		return &brotliFormat
	}
	return nil
}

// nextMagic returns the first offset after 0 at which a header may begin, or end if there is none before it.
func nextMagic(data []byte, end int) int {
	for i := 1; i < end && i+1 < len(data); i++ {
		if magicStarts[binary.LittleEndian.Uint16(data[i:])] && hasMagic(data[i:]) {
			return i
		}
		if i+tarBlock <= len(data) && string(data[i+tarMagicOffset:][:len(tarMagic)]) == tarMagic {
			return i
		}
	}
	return end
}

func hasMagic(data []byte) bool {
	if len(data) < 2 || !magicStarts[binary.LittleEndian.Uint16(data)] {
		return false
	}
	return slices.ContainsFunc(magicsByStart[binary.LittleEndian.Uint16(data)], func(magic string) bool { return hasPrefix(data, magic) })
}

func hasChecksum(sum, data []byte) bool {
	return binary.LittleEndian.Uint32(sum) == crc32.ChecksumIEEE(data)
}

func isXZ(head []byte) bool { return len(head) >= 12 && hasChecksum(head[8:], head[6:8]) }

func is7z(head []byte) bool { return len(head) >= 32 && hasChecksum(head[8:], head[12:32]) }

// isRar checks the first block, which is the archive's header in version 4, and has a checksum in version 5.
func isRar(head []byte) bool {
	if len(head) < 13 {
		return false
	}
	if head[6] == 0 {
		return head[9] == 0x73 && head[12] == 13
	}
	end := 13 + int(head[12])
	return head[6] == 1 && end <= len(head) && hasChecksum(head[8:], head[12:end])
}

// isLZ4 checks the version, the reserved bits and the block size of a frame.
func isLZ4(head []byte) bool {
	return len(head) >= 11 && head[4]&0xc2 == 0x40 && head[5]&0xcf == 0x40
}

// isLZMA checks that the dictionary has a usual size, and that the range coder begins with its zero.
func isLZMA(head []byte) bool {
	if len(head) < 18 {
		return false
	}
	dictionary := binary.LittleEndian.Uint32(head[1:])
	size := int64(binary.LittleEndian.Uint64(head[5:]))
	return dictionary != 0 && dictionary&(dictionary-1) == 0 && (size == -1 || size > 0 && size < 1<<40) && head[13] == 0
}

// isSquashfs checks for version 4, in which the block size is followed by its logarithm.
func isSquashfs(head []byte) bool {
	return len(head) >= 32 && hasPrefix(head[28:], "\x04\x00\x00\x00") && binary.LittleEndian.Uint32(head[12:]) == 1<<head[22]
}

// isZstd follows the blocks of a frame as far as head goes, since its header has no checksum. See RFC 8878, 3.1.1.
func isZstd(head []byte) bool {
	const (
		reservedBits, singleSegment = 0x18, 0x20
		maxWindow                   = 21 << 3 // 2 GiB
		maxBlock                    = 128 << 10
		repeated, reserved          = 1, 3
	)
	if len(head) < 10 || head[4]&reservedBits != 0 || head[4]&singleSegment == 0 && head[5] > maxWindow {
		return false
	}
	at := zstdHeaderLength(head[4])
	for isFirst := true; at+3 <= len(head); isFirst = false {
		block := int(head[at]) | int(head[at+1])<<8 | int(head[at+2])<<16
		isLast, kind, size := block&1 != 0, block>>1&3, block>>3
		switch {
		case kind == reserved, size > maxBlock, size == 0 && (isFirst || !isLast):
			return false
		case isFirst && kind == repeated && size < 8, isFirst && kind == 0 && isLast:
			return false // Such a frame hides nothing.
		case kind == repeated:
			size = 1
		}
		at += 3 + size
		if isLast && at <= len(head) {
			return true
		}
	}
	return len(head) >= lookahead
}

// zstdHeaderLength returns where the first block of a frame with these flags begins.
func zstdHeaderLength(flags byte) int {
	const singleSegment = 0x20
	length := 6 + []int{0, 1, 2, 4}[flags&3] + []int{0, 2, 4, 8}[flags>>6]
	if flags&singleSegment != 0 && flags>>6 != 0 {
		length--
	}
	return length
}

// isUsualZstdHeader checks for a frame without a dictionary, whose first block is compressed.
func isUsualZstdHeader(head []byte) bool {
	const reservedAndDictionary, compressed = 0x1b, 2
	flags := head[4]
	at := zstdHeaderLength(flags)
	return flags&reservedAndDictionary == 0 && head[at]>>1&3 == compressed && head[at+2] <= 0x10
}

// isGitPack checks that the first object has a known type and is compressed with zlib.
func isGitPack(head []byte) bool {
	const refDelta = 7
	if len(head) < 64 || head[7] != 2 && head[7] != 3 {
		return false
	}
	kind := head[12] >> 4 & 7
	_, n := binary.Uvarint(head[12:])
	if n <= 0 {
		return false
	}
	object := head[12+n:]
	if kind == refDelta { // The ID of its base comes first, as SHA-1 or SHA-256.
		return hasZlibHeader(object[20:]) || hasZlibHeader(object[32:])
	}
	return kind >= 1 && kind <= 4 && hasZlibHeader(object)
}
