package sim

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/tests/kit/disk"
	"github.com/dsvault/dsv/tests/kit/long"
)

var flips = flag.Int("flips", 0, "flip so many bits in the files of nodes in each random run, instead of its other faults")

// What is counted.
const (
	flipIn    = "flipped bit in "
	tableFlip = flipIn + "store/*.sst"
	goesOn    = ": the node goes on"
	ends      = ": the node ends, and says what to move away"
)

// TestFlippedBits: a flipped bit on one disk, or on n-k at once, gives no wrong answer and loses nothing.
func TestFlippedBits(t *testing.T) {
	long.Only(t)
	all := newTotals()
	for _, s := range []uint64{3, 4} { // 2 of 4, and 3 of 5
		t.Run(fmt.Sprint("seed=", s), func(t *testing.T) { all.add(playWith(t, s, func(r *run) { r.flipBits(25) })) })
	}
	t.Log(all)
	// A few bytes of a table mean nothing. But if nodes went on more often, most flips would only have met rows that nobody reads.
	if all.n[tableFlip+ends] == 0 || all.n[tableFlip+goesOn] > 1 {
		t.Error("damaged tables are not noticed")
	}
}

// flipBits ends nodes, flips one bit in a file of each, and starts them, until n bits are flipped. Each node
// must get in sync, or end once and name what to move away.
func (r *run) flipBits(n int) {
	rnd := r.random(1)
	r.flips, r.damaged = n, map[*slot]string{}
	for n > 0 {
		r.pass(time.Duration(rnd.IntN(2000)) * time.Millisecond)
		var some []*slot
		for _, i := range rnd.Perm(len(r.nodes))[:min(n, pick(rnd, []int{1, 1, 1, r.quorum.N - r.quorum.K}))] {
			// A write that was just acknowledged survives only w-k lost disks. But while one node is off, all
			// others store each new write. So it is enough that they have the older ones before the next goes.
			if len(some) > 0 {
				r.pass(time.Second)
				r.awaitInSync()
			}
			s := r.nodes[i]
			if some = append(some, s); rnd.IntN(2) == 0 {
				r.kill(true, s)
			} else {
				r.must(s.take().Close())
			}
		}
		for _, s := range some {
			r.flip(s, rnd)
			if err := r.tryBoot(s, false); err != nil {
				r.setAside(s, err)
			}
		}
		r.awaitInSync()
		for s, class := range r.damaged {
			r.done.add(flipIn + class + goesOn)
			delete(r.damaged, s)
		}
		n -= len(some)
	}
}

// awaitInSync waits until all nodes that run have their shards.
func (r *run) awaitInSync() {
	r.until(3*time.Minute, "a node is not whole", func() error {
		for _, s := range r.nodes {
			if s.get() != nil && !s.inSync() {
				return errors.New(string(s.id))
			}
		}
		return nil
	})
}

// flip draws one of the classes of files that the node has, and flips a bit in a file of it.
func (r *run) flip(s *slot, rnd *rand.Rand) {
	var classes []string
	r.must(fs.WalkDir(os.DirFS(s.data), ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		if digits := strings.TrimSuffix(e.Name(), filepath.Ext(path)); strings.Trim(digits, "0123456789") == "" {
			path = filepath.Join(filepath.Dir(path), "*"+filepath.Ext(path))
		}
		if !slices.Contains(classes, path) {
			classes = append(classes, path)
		}
		return nil
	}))
	for _, class := range classes { // these hold the rows
		if ext := filepath.Ext(class); ext == ".sst" || ext == ".mem" {
			classes = append(classes, class, class)
		}
	}
	for {
		d := disk.Damage{Files: pick(rnd, classes), How: pick(rnd, []string{"flip", "flip", "flip", "head"})}
		file, err := d.Do(rnd, s.data)
		if !errors.Is(err, disk.ErrNoFile) {
			r.must(err)
			r.say("flipped bit: %s, %s, %s", s.id, file, d.How)
			if r.damaged[s] = d.Files; d.Files == "store/*.mem" { // Badger reads it up to the damage, and repair brings the rest
				delete(r.intact, s)
			}
			return
		}
	}
}

// setAside does for a node that has ended what docs/runbooks/disk-damaged.md says.
func (r *run) setAside(s *slot, why error) {
	r.say("%s has ended: %v", s.id, why)
	away, _, err := disk.ParseRefusal("dsvnode: "+why.Error(), s.data)
	r.must(err)
	r.must(os.RemoveAll(away))
	r.done.add(flipIn + r.damaged[s] + ends)
	delete(r.damaged, s)
	delete(r.intact, s)
	r.boot(s, false)
}
