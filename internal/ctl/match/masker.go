package match

import (
	"bytes"
	"slices"
)

// Mask replaces a value, or several that touch or overlap.
const Mask = "***"

// Masker replaces the values in one stream. It holds back trailing bytes that are likely to begin a value, however
// long the writer pauses. No value begins with white space, so the last space of a prompt is not held back by itself.
// If an unlikely beginning does turn into a value, the rest of that is masked.
// Each method returns the next bytes of the output.
type Masker struct {
	// Matcher may be replaced between calls by one that knows more values.
	Matcher *Matcher

	text   []byte // the end of the stream, which is searched again
	done   int    // bytes of text that were given out or masked
	inMask bool   // the output ends with a mask
}

// Next takes the next bytes of the stream.
func (k *Masker) Next(text []byte) []byte {
	k.text = append(k.text, text...)
	return k.mask(false)
}

// End ends the stream.
func (k *Masker) End() []byte { return k.mask(true) }

func (k *Masker) mask(final bool) (out []byte) {
	result := k.Matcher.search(k.text, final)
	for _, f := range result.found {
		if f.start >= max(result.likely, k.done) || f.end <= k.done {
			continue
		}
		out = k.appendPlain(out, f.start)
		if !k.inMask {
			out = append(out, Mask...)
		}
		k.inMask = true
		k.done = f.end
	}
	shown := result.likely
	// The end of a masked value often looks like wrapped base64, which must not hold back the line end after it.
	if k.inMask && shown < k.done && len(bytes.Trim(k.text[k.done:], "\r\n")) == 0 {
		shown = len(k.text)
	}
	out = k.appendPlain(out, shown)
	dropped := max(0, result.open-lookbehind)
	k.text = slices.Delete(k.text, 0, dropped)
	k.done -= dropped
	return out
}

func (k *Masker) appendPlain(out []byte, end int) []byte {
	if end > k.done {
		out = append(out, k.text[k.done:end]...)
		k.done = end
		k.inMask = false
	}
	return out
}

// Masked returns a text with its values replaced.
func (m *Matcher) Masked(text string) string {
	k := Masker{Matcher: m, text: []byte(text)}
	return string(k.End())
}
