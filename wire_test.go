package dsv_test

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/dsvault/dsv"
)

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
