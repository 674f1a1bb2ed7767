package unpack

import (
	"bytes"
	"slices"
)

// PDF compresses its streams with zlib, and PNG its longer texts. The pixels of a PNG are not opened.

// documentMagics are the end of a PDF's keyword "stream" with the first byte of zlib, and the types of PNG's chunks.
var documentMagics = []string{"m\nx", "m\r\nx", "zTXt", "iTXt"}

// documentPartAt returns the offset of the zlib header that follows one of documentMagics, or 0.
func documentPartAt(head []byte) int {
	const longestFields = 256
	if !slices.ContainsFunc(documentMagics, func(magic string) bool { return hasPrefix(head, magic) }) {
		return 0
	}
	fields := head[:min(len(head), longestFields)]
	at := 0
	skipField := func() { at += bytes.IndexByte(fields[min(at, len(fields)):], 0) + 1 }
	switch head[0] {
	case 'm':
		at = bytes.IndexByte(head, 'x')
	case 'z':
		skipField() // the keyword
		at++        // the method
	case 'i':
		skipField() // the keyword
		at += 2     // whether it is compressed, and the method
		skipField() // the language
		skipField() // the translated keyword
	}
	if at > len(head) || !hasZlibHeader(head[at:]) {
		return 0
	}
	return at
}

func isDocumentPart(head []byte) bool {
	at := documentPartAt(head)
	return at > 0 && isZlib(head[at:])
}

// readDocumentPart ignores the checksum, which some writers of PDFs leave out.
func (l *level) readDocumentPart() error {
	const zlibHeaderLength = 2
	l.pass(int64(documentPartAt(l.head()) + zlibHeaderLength))
	return l.inner(l.name+Separator+"(compressed part)", l.charged(l.inflate()))
}
