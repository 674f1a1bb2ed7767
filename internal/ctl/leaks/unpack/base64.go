package unpack

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/ctl/base64text"
)

// Base64 is opened only from where packed data begins in it. The search of the text itself finds the values in all other.

const (
	// minLine is how many digits a line of base64 must have to begin packed data, or to be continued by the next line.
	minLine = base64text.MinLine
	// maxGap bounds what may stand between the digits of two lines.
	maxGap = 256
)

// errElided ends base64 whose author has replaced the rest by dots. That is no damage, since nothing more is there.
var errElided = errors.New("the rest is left out")

// inBase64 has the formats that are recognized in base64. Their tests need no more than minLine digits, except that of 7z.
var inBase64 = []format{
	{magic: gzipMagic, isHeader: isUsualGzipHeader},
	{magic: zipMagic, isHeader: isUsualZipHeader},
	{magic: "BZh", isHeader: func(head []byte) bool { return hasPrefix(head[4:], bzip2BlockMagic) }},
	{magic: "\xfd7zXZ\x00", isHeader: isXZ},
	{magic: "\x28\xb5\x2f\xfd", isHeader: isUsualZstdHeader},
	{magic: "\x04\x22\x4d\x18", isHeader: isLZ4},
	{magic: "7z\xbc\xaf\x27\x1c", isHeader: is7z},
}

// base64Formats returns the formats for each of inBase64, encoded once and twice. Kubernetes shows Helm's releases twice encoded.
func base64Formats() (all []format) {
	for _, f := range inBase64 {
		magic := f.magic[:3]
		for _, inner := range []string{magic, base64.StdEncoding.EncodeToString([]byte(magic))[:3]} {
			all = append(all, encodingsOf(inner)...)
		}
	}
	return all
}

// encodingsOf returns the formats for a magic of three bytes. Its digits depend on how many bytes of their group of three
// come before it. A digit that it shares with those is left out, and the decoder starts with the magic's bits of it.
func encodingsOf(magic string) (all []format) {
	for before, shared := range []int{0, 4, 2} {
		start := base64text.Decoder{Bits: uint64(magic[0]) >> (8 - shared), Pending: shared}
		digits := base64.StdEncoding.EncodeToString(append(make([]byte, before), magic...))
		digits = digits[(before*8+shared)/6 : (before+len(magic))*8/6]
		for _, spelling := range spellingsOf(digits) {
			all = append(all, format{
				name: "base64", magic: spelling, weak: true, sharedBits: shared,
				isHeader: func(head []byte) bool { return findsPacked(start, head) },
				read:     func(l *level) error { return l.readBase64(start) },
			})
		}
	}
	return all
}

// spellingsOf returns digits in both alphabets, and with the end of a line at each place.
func spellingsOf(digits string) []string {
	all := slices.Compact([]string{digits, strings.NewReplacer("+", "-", "/", "_").Replace(digits)})
	for cut := 1; cut < len(digits); cut++ {
		all = append(all, digits[:cut]+"\n"+digits[cut:], digits[:cut]+"\r\n"+digits[cut:])
	}
	return all
}

// findsPacked reports whether head decodes to the header of packed data. That may go on in the next line.
func findsPacked(d base64text.Decoder, head []byte) bool {
	decoded := make([]byte, 96)
	n, used := d.Decode(decoded, head)
	if rest := head[used:min(len(head), used+maxGap)]; hasPrefix(rest, "\n") || hasPrefix(rest, "\r\n") {
		more, _ := d.Decode(decoded[n:], bytes.TrimSpace(rest))
		n += more
	}
	if decoded = decoded[:n]; d.Digits < minLine {
		return false
	}
	for _, f := range inBase64 {
		if hasPrefix(decoded, f.magic) {
			return f.isHeader(decoded)
		}
	}
	return findsPacked(base64text.Decoder{}, decoded)
}

// readBase64 walks the decoded bytes. The digits are passed on as text too, since a value may be just that text.
func (l *level) readBase64(start base64text.Decoder) error {
	start.Digits = minLine // The first line may have begun before the packed data.
	decoded := &base64Reader{Decoder: start, text: l}
	_ = l.inner(l.base64Name(), l.charged(decoded)) // The level above reports a failure of the source.
	return nil
}

// base64Name names the contents of the base64 with which the level goes on.
func (l *level) base64Name() string {
	return fmt.Sprintf("%s%s(base64 in line %d)", l.name, Separator, l.lineEnds+1)
}

// textSource is a level, or a preview of one.
type textSource interface {
	head() []byte
	pass(n int64)
	failure() error
}

// base64Reader decodes the base64 with which a text goes on, over all its lines.
type base64Reader struct {
	base64text.Decoder // Its Digits are those of the current line.
	text               textSource
	column             int // at which the digits of the current line begin; 0 in the first line
}

func (r *base64Reader) Read(into []byte) (int, error) {
	for {
		head := r.text.head()
		n, used := r.Decode(into, head)
		if used == 0 {
			if hasPrefix(head, "...") || hasPrefix(head, "…") || hasPrefix(head, " ...") || hasPrefix(head, "[...]") {
				return 0, errElided
			}
			used = r.gap(head)
			r.Digits = 0
		}
		if used == 0 {
			return 0, cmp.Or(r.text.failure(), io.EOF)
		}
		r.text.pass(int64(used))
		if n > 0 {
			return n, nil
		}
	}
}

// lineBreak is the end of a line, also after the end of a program's string, or escaped, or turned into a space.
var lineBreak = lazy.Regexp(`\A(?:(?:[ \t"'\x60,+\\]|\\[rn])*(?:\r\n?|\n)|(?:\\+r)?\\+n|(?i:(?:%0d)?%0a|(?:&#13;|&#xd;)?(?:&#10;|&#xa;))| )`)

// gap returns the distance to the digits of the next line, or 0 if the base64 ends here. It skips what stands before
// them, such as indentation, a quote or the timestamp of a log. A wrong guess shows as damage of the packed data.
func (r *base64Reader) gap(head []byte) int {
	if r.Digits < minLine {
		return 0
	}
	lineStart := len(lineBreak().Find(head[:min(len(head), maxGap)]))
	if lineStart == 0 {
		return 0
	}
	rest := head[lineStart:]
	line, _, _ := bytes.Cut(rest[:min(len(rest), maxGap+minLine)], []byte("\n"))
	start := base64text.FirstDigit(line, r.column)
	if start < 0 {
		return 0
	}
	// A preview tests no further headers, since each of those tests could begin another preview.
	if _, isPreview := r.text.(*preview); !isPreview && r.beginsOtherData(rest, start) {
		return 0
	}
	r.column = start
	return lineStart + start
}

// beginsOtherData reports whether the next line, whose digits begin at start, has packed data of its own.
func (r *base64Reader) beginsOtherData(line []byte, start int) bool {
	for i := range start + 2 { // The sign of a diff is a digit too.
		if !hasMagic(line[i:]) {
			continue
		}
		// A header that continues the digits may be that of a member, and the level below finds it in any case.
		if f := recognize(line[i:], false, ""); f != nil {
			continuesDigits := i >= start && start == r.column && (r.Pending+6*(i-start))%8 == f.sharedBits
			if !continuesDigits {
				return true
			}
		}
	}
	return false
}
