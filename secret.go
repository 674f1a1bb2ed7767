package dsv

import (
	"crypto/subtle"
	"fmt"
	"io"
	"log/slog"
)

// Secret is a value, a data key or a token's secret. It masks itself in fmt,
// slog and encodings, compares in constant time and can be wiped. It owns its
// bytes: whoever hands a slice to SecretOf does not use it again.
//
// The zero Secret is empty. Copies share the bytes.
type Secret struct{ b []byte }

const mask = "[secret]"

// SecretOf takes ownership of b.
func SecretOf(b []byte) Secret { return Secret{b} }

// firstRead is the first buffer of ReadSecret: most secrets fit it.
const firstRead = 16 << 10

// ReadSecret reads r to its end, up to the limit most. The buffer grows only as bytes arrive, so the
// limit may be a length that an untrusted sender announced. Outgrown buffers are wiped, and so are the
// bytes read before an error.
func ReadSecret(r io.Reader, most int) (Secret, error) {
	b := make([]byte, 0, min(most, firstRead))
	for len(b) < most {
		if len(b) == cap(b) {
			grown := append(make([]byte, 0, min(most, 2*cap(b))), b...)
			clear(b)
			b = grown
		}
		n, err := r.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		if err == io.EOF {
			break
		}
		if err != nil {
			clear(b)
			return Secret{}, err
		}
	}
	return Secret{b}, nil
}

// Reveal returns the bytes themselves, not a copy.
func (s Secret) Reveal() []byte { return s.b }

// Len is the number of bytes.
func (s Secret) Len() int { return len(s.b) }

// Equal compares in constant time for equal lengths.
func (s Secret) Equal(o Secret) bool { return subtle.ConstantTimeCompare(s.b, o.b) == 1 }

// Wipe zeroes the bytes; all copies see it.
func (s Secret) Wipe() { clear(s.b) }

func (Secret) String() string                 { return mask }
func (Secret) GoString() string               { return mask }
func (Secret) Format(w fmt.State, _ rune)     { _, _ = io.WriteString(w, mask) }
func (Secret) LogValue() slog.Value           { return slog.StringValue(mask) }
func (Secret) MarshalText() ([]byte, error)   { return []byte(mask), nil } // also JSON and YAML
func (Secret) MarshalBinary() ([]byte, error) { return []byte(mask), nil } // also gob
