package replica

import (
	"slices"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

func headAt(offset int64) meta.Head { return meta.Head{Offset: offset, Digest: [32]byte{byte(offset)}} }

// recordsFrom returns records that lead from one headAt to the next.
func recordsFrom(offset int64, bodies ...string) (records [][]byte) {
	for _, body := range bodies {
		before, after := headAt(offset-1), headAt(offset)
		records = append(records, wire.Marshal(&wire.LogRecord{
			Offset: offset, Body: []byte(body), DigestBefore: before.Digest[:], DigestAfter: after.Digest[:],
		}))
		offset++
	}
	return records
}

func TestTally(t *testing.T) {
	a, b, c := &voter{node: "a"}, &voter{node: "b"}, &voter{node: "c"}
	newA := &voter{node: "a", stores: []dsv.StoreID{{1}}}
	all := func(*voter) bool { return true }
	notA := func(v *voter) bool { return v != a }
	xy := recordsFrom(1, "x", "y")
	for _, tt := range []struct {
		name, want string
		then       func(*tally)
	}{
		{"a second voter", "xy", func(t *tally) { t.cast(b, 1, xy) }},
		{"the same voter again", "", func(t *tally) { t.cast(a, 1, xy) }},
		{"the same member with another store", "", func(t *tally) { t.cast(newA, 1, xy) }},
		{"a gap", "", func(t *tally) { t.cast(b, 2, xy[1:]) }},
		{"another second record", "x", func(t *tally) { t.cast(b, 1, recordsFrom(1, "x", "z")) }},
		{"a liar before an honest voter", "xy", func(t *tally) {
			t.cast(b, 1, recordsFrom(1, "z", "y"))
			t.cast(c, 1, xy)
		}},
		{"Kafka delivers the first", "y", func(t *tally) {
			t.advance(headAt(1), all)
			t.cast(b, 1, xy)
		}},
		{"Kafka delivers another first", "", func(t *tally) {
			t.cast(b, 1, xy)
			t.advance(meta.Head{Offset: 1}, all)
			t.cast(a, 1, xy)
			t.cast(b, 1, xy)
		}},
		{"the voter is removed before the agreement", "", func(t *tally) {
			t.advance(headAt(0), notA)
			t.cast(b, 1, xy)
		}},
		{"the first record removes the voter", "", func(t *tally) {
			t.cast(b, 1, xy)
			t.advance(headAt(1), notA)
		}},
	} {
		votes := &tally{k: 2}
		votes.restart(headAt(0))
		votes.cast(a, 1, xy)
		tt.then(votes)
		got := ""
		for _, r := range votes.agreed {
			got += string(r.Body)
		}
		if got != tt.want {
			t.Errorf("%s: agreed on %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestOneVoterCannotFillATally(t *testing.T) {
	votes := &tally{k: 2}
	votes.restart(headAt(0))
	votes.cast(&voter{node: "a"}, 1, slices.Repeat([][]byte{{1}}, 3*MaxPullRecords))
	if wanted := votes.nextRange("a"); wanted.From != 1+MaxPullRecords || wanted.Limit != 0 {
		t.Errorf("it asks for %v", wanted)
	}
}
