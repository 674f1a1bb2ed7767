package dsv_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"os"
	"reflect"
	"regexp"
	"slices"
	"testing"
	"time"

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

func TestTimeOnTheWire(t *testing.T) {
	for in, want := range map[string]string{`null`: `null`, `"2026-01-31T01:00:00+01:00"`: `"2026-01-31T00:00:00.000000Z"`, `"2026-01-31T00:00:00.1234567Z"`: `"2026-01-31T00:00:00.123456Z"`} {
		var v dsv.Time
		if err := v.UnmarshalJSON([]byte(in)); err != nil {
			t.Fatal(err)
		}
		if got, _ := v.MarshalJSON(); string(got) != want {
			t.Errorf("%s: %s, want %s", in, got, want)
		}
	}
	var v dsv.Time
	if err := v.UnmarshalJSON([]byte(`"soon"`)); err == nil {
		t.Error("taken: soon")
	}
}

// TestErrorsAreTheSameOnBothSides: a caller reads what the server said, each
// field named once, and nothing of the cause.
func TestErrorsAreTheSameOnBothSides(t *testing.T) {
	for _, e := range []*dsv.Error{
		dsv.Invalid("prefixes", "has a prefix that is empty"),
		dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "there is no such secret"),
		{Kind: dsv.KindUnavailable, Code: dsv.CodeNotEnoughShards, Detail: "too few", Have: 0, Need: 3, Silent: []string{"n1"}, RetryAfter: time.Second / 4,
			Phase: dsv.PhaseWriting, Operation: "op", Index: 2, Faults: []dsv.Fault{{Line: 3, Name: "A", Code: dsv.CodeExists, Detail: "d"}}},
	} {
		b, err := json.Marshal(e.Problem("r1"))
		if err != nil {
			t.Fatal(err)
		}
		var p dsv.Problem
		if err := json.Unmarshal(b, &p); err != nil {
			t.Fatal(err)
		}
		got := p.AsError(p.Status)
		if !reflect.DeepEqual(e, got) || got.Error() != e.Error() {
			t.Errorf("%#v became %#v", e, got)
		}
	}
	if got := dsv.Invalid("prefixes", "has a fault").Problem("r1"); got.Detail != "prefixes has a fault" {
		t.Errorf("the detail alone does not name the field: %q", got.Detail)
	}
}

// TestValuesStandOnlyInTheBuffer: a buffer that was too small is wiped.
func TestValuesStandOnlyInTheBuffer(t *testing.T) {
	key, err := dsv.ParseKey("K")
	if err != nil {
		t.Fatal(err)
	}
	var list []byte
	outgrown := [][]byte{}
	list = append(list, '[')
	for i := range 20 {
		if i > 0 {
			list = append(list, ',')
		}
		before := list
		list = dsv.AppendWithValue(list, dsv.Op{Kind: dsv.OpPut, Key: key}, dsv.SecretOf([]byte("hunter2")))
		if &before[0] != &list[0] {
			outgrown = append(outgrown, before)
		}
		if cap(list)-len(list) < len("]}") {
			t.Fatal("no room for the end of an array")
		}
	}
	list = append(list, ']')
	for _, b := range outgrown {
		for _, c := range b {
			if c != 0 {
				t.Fatalf("left behind: %q", b)
			}
		}
	}
	var back []struct {
		Op, Key string
		Value   []byte
	}
	if err := json.Unmarshal(list, &back); err != nil || len(back) != 20 || string(back[19].Value) != "hunter2" || back[19].Key != "K" {
		t.Errorf("%s: %v", list, err)
	}
}

func TestCodesListsEveryConstant(t *testing.T) {
	source, err := os.ReadFile("errors.go")
	if err != nil {
		t.Fatal(err)
	}
	var declared []dsv.Code
	for _, match := range regexp.MustCompile(`Code = "(\w+)"`).FindAllSubmatch(source, -1) {
		declared = append(declared, dsv.Code(match[1]))
	}
	if !slices.Equal(dsv.Codes(), declared) {
		t.Errorf("Codes returns %v, want %v", dsv.Codes(), declared)
	}
}
