package wire

import (
	"bytes"
	"errors"
	"testing"
)

// The limit on repeated fields holds for the number of elements, whatever else
// the message has.
func TestRepeatedFieldsAreBounded(t *testing.T) {
	element := []byte{3<<3 | 2, 0} // Stage.shards, empty
	head := Marshal(&PrepareRequest{Proof: &Proof{Verbs: 1}, Prepare: []byte("n")})
	for n, ok := range map[int]bool{0: true, 100: true, 101: false, 1 << 20: false} {
		m := new(PrepareRequest)
		err := Unmarshal(append(bytes.Clone(head), bytes.Repeat(element, n)...), m, 100)
		if (err == nil) != ok || err != nil && !errors.Is(err, ErrMalformed) {
			t.Errorf("%d elements: %v", n, err)
		}
		if err != nil && len(m.Shards) > 0 {
			t.Errorf("%d elements were decoded before the refusal", len(m.Shards))
		}
	}
}
