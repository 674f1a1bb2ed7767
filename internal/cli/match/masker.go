package match

// Mask replaces a value, or several that touch or overlap.
const Mask = "***"

// Masker replaces the values in one stream. It holds back trailing bytes that may be the beginning of a value, however
// long the writer pauses. No value begins with white space, so the last space of a prompt is not held back by itself.
// Each method returns the next bytes of the output.
type Masker struct {
	// Matcher may be replaced between calls by one that knows more values.
	Matcher *Matcher

	undecided []byte
	done      int  // bytes of undecided that were given out or masked
	inMask    bool // the output ends with a mask
}

// Next takes the next bytes of the stream.
func (k *Masker) Next(text []byte) []byte {
	k.undecided = append(k.undecided, text...)
	return k.mask(false)
}

// End ends the stream.
func (k *Masker) End() []byte { return k.mask(true) }

func (k *Masker) mask(final bool) (out []byte) {
	decided := k.Matcher.find(k.undecided, final, func(start int, p pattern) {
		out = k.appendPlain(out, start)
		if !k.inMask {
			out = append(out, Mask...)
		}
		k.inMask = true
		k.done = max(k.done, start+p.length)
	})
	out = k.appendPlain(out, decided)
	k.done -= decided
	k.undecided = append(k.undecided[:0], k.undecided[decided:]...)
	return out
}

func (k *Masker) appendPlain(out []byte, end int) []byte {
	if end > k.done {
		out = append(out, k.undecided[k.done:end]...)
		k.done = end
		k.inMask = false
	}
	return out
}

// Masked returns a text with its values replaced.
func (m *Matcher) Masked(text string) string {
	k := Masker{Matcher: m, undecided: []byte(text)}
	return string(k.End())
}
