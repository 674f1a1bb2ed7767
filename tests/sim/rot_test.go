package sim

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/disk"
)

// A table is damaged under a node that runs. Badger then shows the rows of an older table, and strict reads gave
// their values. Badger cannot even find the checksum of a zeroed block, so that is noticed within a minute only.
func TestATableIsDamagedUnderItsNode(t *testing.T) {
	withPartitions(t, 1, func(w *world) {
		key := func(i int) dsv.Path { return simPath(fmt.Sprint("K", i)) }
		for _, value := range []string{"old", "new"} {
			for i := range 50 {
				w.put(0, key(i), value)
			}
			time.Sleep(time.Second)
			w.stopNode(4) // it writes a table
			w.start(4)
			w.ready(4)
		}
		s := w.nodes[4]
		f, err := os.OpenFile(filepath.Join(s.data, "store", "000002.sst"), os.O_WRONLY, 0)
		w.must(err)
		info, err := f.Stat()
		w.must(err)
		_, err = f.WriteAt(make([]byte, info.Size()*3/4), 0) // its index is at the end
		w.must(err)
		w.must(f.Close())

		time.Sleep(time.Minute)
		n := s.take()
		why := n.Err()
		if _ = n.Close(); why == nil {
			t.Fatal("the node goes on")
		}
		away, _, err := disk.Refusal("dsvnode: "+why.Error(), s.data)
		w.must(err)
		w.must(os.RemoveAll(away))
		w.start(4)
		w.ready(4)
		c, session, _ := w.session(4)
		for i := range 50 {
			if got, err := c.Get(context.Background(), session, key(i), dsv.ReadOptions{}); err != nil || string(got.Value.Reveal()) != "new" {
				t.Errorf("%s is %q: %v", key(i), got.Value.Reveal(), err)
			}
		}
	})
}
