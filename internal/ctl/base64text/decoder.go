package base64text

import "encoding/binary"

// Decoder decodes base64 that comes in pieces. Unlike encoding/base64, it takes both alphabets and escaped digits, and
// can begin and stop within a group of four digits. The zero value begins at a group.
type Decoder struct {
	Bits    uint64 // the latest that were read
	Pending int    // how many of Bits are not decoded yet
	Digits  int    // how many were read; the caller may reset the count
}

// Decode stops when into is full, or at the first byte that is no digit. It returns how many bytes it has decoded, and
// how much of text that took. It may use all of into as scratch space.
func (d *Decoder) Decode(into, text []byte) (n, used int) {
	bits, pending, digits := d.Bits, d.Pending, d.Digits
	for n < len(into) && used < len(text) {
		if used+8 <= len(text) && n+8 <= len(into) {
			if word, ok := eightDigits((*[8]byte)(text[used:])); ok {
				bits = bits<<48 | word
				binary.BigEndian.PutUint64(into[n:], bits>>pending<<16)
				n += 6
				used += 8
				digits += 8
				continue
			}
		}
		value, length := Values[text[used]], 1
		if value == NoDigit {
			if value, length = DigitAt(text[used:]); length == 0 {
				break
			}
		}
		used += length
		digits++
		bits = bits<<6 | uint64(value)
		if pending += 6; pending >= 8 {
			pending -= 8
			into[n] = byte(bits >> pending)
			n++
		}
	}
	*d = Decoder{bits, pending, digits}
	return n, used
}

// eightDigits returns the 48 bits of text, if it has only unescaped digits.
func eightDigits(text *[8]byte) (word uint64, ok bool) {
	var all byte
	for _, b := range text {
		word = word<<6 | uint64(Values[b])
		all |= Values[b]
	}
	return word, all != NoDigit
}
