package mysql

import (
	"strings"
	"testing"
)

// The digests are those of openssl passwd -5. tests/interop/rotation logs in to a real MySQL with a salt of 20 bytes.
func TestSHA256Crypt(t *testing.T) {
	for _, c := range [][3]string{
		{"Hello world!", "saltstring", "5B8vYYiY.CVt1RlTTf8KbXBH3hsxY/GNooZaBBGWEc5"},
		{strings.Repeat("x", 70), "0123456789abcdef", "PtktarChupU2HspS5L2tzUZeyI7SEI/LGbCZCyq.ic5"},
	} {
		if got := sha256Crypt(c[0], c[1]); got != c[2] {
			t.Errorf("%q: got %s, want %s", c[0], got, c[2])
		}
	}
}
