package unpack

import (
	"bufio"
	"compress/zlib"
	"errors"
	"io"
	"slices"
	"sync"

	"github.com/dsvault/dsv/internal/ctl/base64text"
)

// The header of zlib has only two bytes, which other base64 and words such as FileNotFound have by chance. A stream in
// base64 therefore counts only if it begins with a group of four digits, and a trial shows that it decodes.

const (
	// maxZlibTrial is how many bytes of a stream a trial decodes.
	maxZlibTrial = 2 << 10
	// minUncheckedZlib is how many bytes a stream must have to count although a trial has not reached its checksum.
	minUncheckedZlib = 256

	// pixelsMagic is the end of "IDAT" in base64. It comes before the zlib stream of a PNG's pixels, which is not opened.
	pixelsMagic = "REFU"
)

// base64ZlibMagics has the first three digits for each of the four levels of compression that a header can name. The
// third digit also has two bits of the byte after the header.
var base64ZlibMagics = []string{
	"eAE", "eAF", "eAG", "eAH",
	"eF4", "eF5", "eF6", "eF7",
	"eJw", "eJx", "eJy", "eJz",
	"eNo", "eNp", "eNq", "eNr",
}

// trialDecoders has readers of zlib for reuse, since a new one costs far more than a trial that fails.
var trialDecoders sync.Pool

func base64ZlibFormats() []format {
	all := []format{{name: "base64", magic: pixelsMagic, weak: true, isHeader: mayPrecedePixels, read: (*level).passPixelsHeader}}
	for _, magic := range base64ZlibMagics {
		all = append(all, format{name: "zlib", magic: magic, weak: true, isHeader: isBase64Zlib, read: (*level).readBase64Zlib})
	}
	return all
}

func hasBase64ZlibMagic(head []byte) bool {
	return slices.ContainsFunc(base64ZlibMagics, func(magic string) bool { return hasPrefix(head, magic) })
}

// preview is the head of a level, which can be read without consuming it there.
type preview struct{ rest []byte }

func (p *preview) head() []byte   { return p.rest }
func (p *preview) pass(n int64)   { p.rest = p.rest[n:] }
func (p *preview) failure() error { return nil }

// isBase64Zlib reports whether head decodes to a stream with the right checksum, or to a long beginning of one.
func isBase64Zlib(head []byte) bool {
	const bufferSize = 32 // Most trials fail within a few bytes.
	decoded := &io.LimitedReader{R: &base64Reader{text: &preview{head}}, N: maxZlibTrial}
	stream := bufio.NewReaderSize(decoded, bufferSize)
	if start, _ := stream.Peek(3); len(start) < 3 || isPaddedStoredBlock(start[2]) {
		return false
	}
	err := inflateOnTrial(stream)
	hasEnded := errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, errElided)
	return err == nil || hasEnded && maxZlibTrial-decoded.N >= minUncheckedZlib
}

// isPaddedStoredBlock recognizes an uncompressed block with unused bits that are set. Decoders accept that, but only
// chance writes it. See RFC 1951, 3.2.4.
func isPaddedStoredBlock(first byte) bool {
	const blockType, unused = 0x06, 0xf8
	return first&blockType == 0 && first&unused != 0
}

// inflateOnTrial reads a zlib stream to its end, and discards the contents.
func inflateOnTrial(stream io.Reader) (err error) {
	decoder, isReused := trialDecoders.Get().(io.ReadCloser)
	if isReused {
		err = decoder.(zlib.Resetter).Reset(stream, nil)
	} else {
		decoder, err = zlib.NewReader(stream)
	}
	if err != nil {
		return err
	}
	defer trialDecoders.Put(decoder)
	_, err = io.Copy(io.Discard, decoder)
	return err
}

// readBase64Zlib stops in the line in which the stream ends, so the level itself finds the streams of later lines.
func (l *level) readBase64Zlib() error {
	name := l.base64Name()
	contents, err := zlib.NewReader(&base64Reader{text: l})
	if err != nil {
		return err
	}
	if err := l.inner(name, l.charged(contents)); !errors.Is(err, errElided) {
		return err
	}
	return nil
}

// mayPrecedePixels checks that the first digit of zlib or the end of a line follows pixelsMagic.
func mayPrecedePixels(head []byte) bool {
	rest := head[len(pixelsMagic):]
	_, length := base64text.DigitAt(rest)
	return length == 0 || rest[0] == 'e'
}

// passPixelsHeader passes pixelsMagic and the first byte of the stream on as text, so that no trial begins there.
func (l *level) passPixelsHeader() error {
	head := l.head()
	text := &preview{head}
	decoded := &base64Reader{Decoder: base64text.Decoder{Digits: minLine}, text: text}
	_, _ = io.CopyN(io.Discard, decoded, int64(len("DATx")))
	l.pass(int64(len(head) - len(text.rest)))
	return nil
}
