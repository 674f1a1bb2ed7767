package replica

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
)

// A journal that calls its answer complete has every change, and it does so for all that its ring still holds.
func TestTheJournalKnowsWhatItHasDropped(t *testing.T) {
	const size, partitions = 16, 2
	type added struct {
		at   dsv.Position
		path dsv.Path
	}
	random := rand.New(rand.NewPCG(1, 2))
	j := newJournal(partitions, size)
	var all []added
	offset := int64(0)
	for range 500 {
		offset += random.Int64N(2) // Several changes may share a record.
		at := dsv.Position{Partition: dsv.Partition(random.IntN(partitions)), Offset: offset}
		path := crypt.Must(dsv.ParsePath(fmt.Sprint("ns", random.IntN(4)), fmt.Sprint("K", random.IntN(5))))
		j.add(at, path)
		all = append(all, added{at, path})

		since := offset - random.Int64N(size)
		var wantKeys []dsv.Key
		wantNamespaces := map[dsv.Namespace]bool{}
		dropped := false
		for i, a := range slices.Backward(all) {
			if a.at.Partition != at.Partition || a.at.Offset <= since {
				continue
			}
			dropped = dropped || i < len(all)-size
			wantNamespaces[a.path.NS] = true
			if a.path.NS == path.NS {
				wantKeys = append(wantKeys, a.path.Key)
			}
		}
		keys, complete := j.keys(at.Partition, path.NS, since)
		if complete && !slices.Equal(keys, wantKeys) || !complete && !dropped {
			t.Fatalf("after %d: keys %v, complete %t; want %v", since, keys, complete, wantKeys)
		}
		namespaces, complete := j.namespaces(at.Partition, since)
		if complete == dropped || complete && !maps.Equal(namespaces, wantNamespaces) {
			t.Fatalf("after %d: namespaces %v, complete %t; want %v", since, namespaces, complete, wantNamespaces)
		}
	}
}
