package e2e

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
)

func FuzzSplit(f *testing.F) {
	for _, seed := range [][]byte{nil, {0, 0, 0}, {255, 255, 255, 255, 1}, Encode(Prepare{}, nil, []byte("shard")), make([]byte, lengthSize*(maxParts+1))} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		parts, err := Split(body)
		if err == nil && (len(parts) == 0 || len(parts) > maxParts || !bytes.Equal(Join(parts...), body)) {
			t.Errorf("%d parts of %x", len(parts), body)
		}
	})
}

func TestTheLargestReadFitsAndALongerListDoesNot(t *testing.T) {
	question := ReadQuery{Key: strings.Repeat("K", dsv.MaxKey), Version: 1, AtMicros: new(int64), Shard: true}
	body := Encode(Read{Queries: slices.Repeat([]ReadQuery{question}, MaxReadQueries)})
	if err := Decode(body[lengthSize:], new(Read)); err != nil || len(body) > MaxBody {
		t.Errorf("%d bytes: %v", len(body), err)
	}
	if Decode([]byte("[{}"+strings.Repeat(",{}", maxElements+1)+"]"), new([]Name)) == nil {
		t.Error("a list that is too long was read")
	}
}
