package dsv_test

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"testing"

	"github.com/dsvault/dsv"
)

// spy gives size bytes, then err, and remembers the buffers it wrote into.
type spy struct {
	size    int
	err     error
	buffers [][]byte
}

func (s *spy) Read(b []byte) (int, error) {
	if s.size == 0 {
		return 0, s.err
	}
	s.buffers = append(s.buffers, b)
	n := min(len(b), s.size, 5000)
	copy(b, bytes.Repeat([]byte{'x'}, n))
	s.size -= n
	return n, nil
}

// left is how many bytes of the secret still stand in the buffers.
func (s *spy) left() (n int) {
	for _, b := range s.buffers {
		n += bytes.Count(b, []byte{'x'})
	}
	return n
}

func TestReadSecret(t *testing.T) {
	for _, tt := range []struct{ size, most, want int }{
		{0, 0, 0}, {0, 10, 0}, {10, 10, 10}, {10, 7, 7}, {10, 1 << 40, 10},
		{16 << 10, 16 << 10, 16 << 10}, {1_000_000, 1_000_000, 1_000_000}, {1_000_000, 1 << 40, 1_000_000}, {1_000_000, 999_999, 999_999},
	} {
		r := &spy{size: tt.size, err: io.EOF}
		s, err := dsv.ReadSecret(r, tt.most)
		if err != nil || !bytes.Equal(s.Reveal(), bytes.Repeat([]byte{'x'}, tt.want)) {
			t.Errorf("%d bytes, at most %d: got %d, %v", tt.size, tt.most, s.Len(), err)
		}
		if s.Wipe(); r.left() != 0 {
			t.Errorf("%d bytes, at most %d: %d stay in buffers that were outgrown", tt.size, tt.most, r.left())
		}
	}
	broken := errors.New("broken")
	r := &spy{size: 100_000, err: broken}
	if s, err := dsv.ReadSecret(r, 1<<40); !errors.Is(err, broken) || s.Len() != 0 || r.left() != 0 {
		t.Errorf("after an error: %v, %d bytes returned, %d left", err, s.Len(), r.left())
	}
}

// A line of a log names a secret as people write it.
func TestNamesInALog(t *testing.T) {
	p, err := dsv.ParsePath("team/app", "K")
	var out bytes.Buffer
	slog.New(slog.NewJSONHandler(&out, nil)).Info("", "path", p, "ns", p.NS)
	if err != nil || !bytes.Contains(out.Bytes(), []byte(`"path":"team/app:K","ns":"team/app"`)) {
		t.Errorf("%s, %v", &out, err)
	}
}
