package sim

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/tests/kit/disk"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/patched"
)

// The shards in a table are zeroed under a node that runs. Badger cannot even find the checksums of their blocks, and
// leaves out the rest of the table. The node must end within a minute, and seal no backup meanwhile.
func TestATableIsDamagedUnderItsNode(t *testing.T) {
	patched.Require(t, badger.Patched())
	quorum := long.Choose(dsv.Quorum{N: 3, K: 2, W: 3}, dsv.Quorum{N: 5, K: 3, W: 4})
	for name, next := range map[string]func(*world){
		"nothing": func(*world) {},
		"a backup": func(w *world) {
			if h, err := w.backup(quorum.N - 1); err == nil {
				w.t.Errorf("the backup has no error, and says %q", h.Shortfall())
			}
		},
	} {
		t.Run(name, func(t *testing.T) { withQuorum(t, quorum, 1, func(w *world) { w.zeroShards(next) }) })
	}
}

func (w *world) zeroShards(next func(*world)) {
	key, value := func(i int) dsv.Path { return simPath(fmt.Sprint("K", i)) }, strings.Repeat("v", dsv.MaxValue)
	last := w.quorum.N - 1
	secrets := 20 * w.quorum.K // Each node gets 20 MiB of shards: more than Badger keeps in memory.
	for i := range secrets {
		w.put(0, key(i), value)
	}
	time.Sleep(time.Second)
	w.stopNode(last) // it writes a table, and most of that is shards
	w.start(last)
	w.ready(last)
	time.Sleep(5 * time.Second)
	s := w.nodes[last]
	f, err := os.OpenFile(filepath.Join(s.data, "store", "000001.sst"), os.O_WRONLY, 0)
	w.must(err)
	info, err := f.Stat()
	w.must(err)
	_, err = f.WriteAt(make([]byte, info.Size()*9/10), info.Size()/20)
	w.must(errors.Join(err, f.Close()))

	next(w)
	time.Sleep(time.Minute)
	n := s.take()
	why := n.Err()
	if _ = n.Close(); why == nil {
		w.t.Fatal("the node goes on")
	}
	away, _, err := disk.ParseRefusal("dsvnode: "+why.Error(), s.data)
	w.must(err)
	w.must(os.RemoveAll(away))
	w.start(last)
	w.ready(last)
	c, session, _ := w.session(last)
	for i := range secrets {
		if got, err := c.Secrets.Get(context.Background(), session, key(i), dsv.ReadOptions{}); err != nil || string(got.Value.Reveal()) != value {
			w.t.Errorf("%s has %d bytes: %v", key(i), got.Value.Len(), err)
		}
	}
}
