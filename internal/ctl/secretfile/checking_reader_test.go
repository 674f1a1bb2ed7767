package secretfile

import (
	"io"
	"strings"
	"testing"
)

// endless repeats a byte for ever.
type endless byte

func (e endless) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = byte(e)
	}
	return len(p), nil
}

func TestCheckingReaderEndsAnInputEarly(t *testing.T) {
	const enough = maxOtherSize + 2*headSize
	for _, c := range []struct {
		start string
		rest  endless
		most  int64
		want  string
	}{
		{"A=", 'y', maxOtherSize + headSize, "larger than 16 MiB"},
		{"", 0, 2 * headSize, "not text"},
		{`{"a":`, '[', 2 * headSize, "nested too deeply"},
		{`{"a": "`, '[', enough, ""},
		{"[a]\nb = \"", 'y', enough, ""},
		{"[mysqld]\nb = ", 'y', enough, ""},
		{"\xff\xfea\x00:\x00 \x00", 'y', enough, ""},
	} {
		input := io.LimitReader(io.MultiReader(strings.NewReader(c.start), c.rest), enough)
		n, err := io.Copy(io.Discard, CheckingReader(input, "-", ""))
		if n > c.most || (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q and %q: %v after %d bytes, want %q", c.start, c.rest, err, n, c.want)
		}
	}
}
