package replica

import (
	"testing"

	"github.com/dsvault/dsv/internal/commitlog"
)

// However much one fetch brings, a transaction holds no more than it may, and every record
// leaves once, in its order.
func TestNextIsBounded(t *testing.T) {
	f := &feed{decode: new(applier).decode}
	const all = 6003
	large := make([]byte, maxBatchBytes/10)
	for i := range int64(all) {
		f.records = append(f.records, commitlog.Record{Offset: i})
		if i > all/2 {
			f.records[i].Body = large
		}
	}
	for next := int64(0); next < all; {
		got, err := f.next(t.Context())
		if err != nil || len(got) == 0 || len(got) > maxBatchRecords {
			t.Fatalf("%d records at once, %v", len(got), err)
		}
		size := 0
		for _, e := range got {
			size += len(e.Body)
			if e.Offset != next {
				t.Fatalf("offset %d, want %d", e.Offset, next)
			}
			next++
		}
		if size > maxBatchBytes+len(large) {
			t.Fatalf("%d bytes at once", size)
		}
	}
}
