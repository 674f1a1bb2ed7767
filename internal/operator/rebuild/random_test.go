package rebuild

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

var (
	firstFork = flag.Uint64("fork", 1, "first seed of TestRandomForks")
	forks     = flag.Uint64("forks", long.Choose[uint64](1, 6), "how many seeds TestRandomForks plays")
)

// acked is a change that a caller was told has taken effect.
type acked struct {
	by      int // the node that said so, and so has applied it
	kind    dsv.OpKind
	path    dsv.Path
	version uint64
	value   string
}

// forking is a cluster whose Kafka loses records at random, while nodes lag, are off, or lack shards.
type forking struct {
	*apart
	*rand.Rand
	deaf      []int // they get nothing from the log
	off       int   // -1 if all nodes run
	acked     []acked
	destroyed map[string]bool // versions that somebody has tried to destroy
	writes    int
	closed    bool // then k nodes decide, and no flag is needed to drop what is named
}

// Kafka loses records up to twice, and the operator does what the command advises. It must come to an end, and
// the cluster must take writes again. Each acknowledged change is there afterwards, unless the command has named it.
func TestRandomForks(t *testing.T) {
	for seed := *firstFork; seed < *firstFork+*forks; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &forking{apart: newApartWith(t, core.Options{Disk: true}), Rand: rand.New(rand.NewPCG(seed, 0)), off: -1, destroyed: map[string]bool{}}
				f.play()
				nodes := afterRestart(f.apart, f.off)
				silent := f.Perm(5)[:max(0, f.IntN(5)-2)]
				for _, i := range silent {
					t.Logf("n%d is silent", i+1)
					nodes[i].err = recovery.ErrStoreNotOpen
				}
				newest := f.obey(nodes)
				said := f.said.String()
				f.rebuild(nodes)
				f.check(said, silent, newest)
			})
		})
	}
}

func (f *forking) play() {
	f.change(4)
	time.Sleep(5 * time.Second)
	if f.IntN(3) == 0 {
		f.off = f.IntN(5)
		f.T.Logf("n%d is off", f.off+1)
		f.Nodes[f.off].Stop()
	} else if i := f.IntN(10); i < 5 {
		f.T.Logf("n%d gets no shards", i+1)
		for j := range 5 {
			f.Cut(i, j)
		}
	}
	for range f.IntN(3) {
		f.deafen(f.IntN(5))
		f.RollBackLog(func() {
			f.change(f.IntN(4))
			f.deafen(f.IntN(3))
			f.change(f.IntN(2))
		})
		f.T.Log("Kafka has lost that")
		f.pause()
		for range f.IntN(len(f.deaf) + 2) {
			if len(f.deaf) > 0 {
				f.T.Logf("n%d hears again", f.deaf[0]+1)
				f.ResetLog(f.deaf[0])
				f.HealLog(f.deaf[0])
				f.deaf = f.deaf[1:]
			}
		}
		f.pause()
		f.change(f.IntN(3))
		f.pause()
	}
	for range f.IntN(3) {
		f.deafen(f.IntN(3))
		f.change(1)
	}
	if f.closed = f.IntN(3) == 0 && f.off < 0; f.closed {
		f.T.Log("the log is closed")
		closeCore(f.Cluster)
	}
}

func (f *forking) pause() {
	d := []time.Duration{300 * time.Millisecond, 3 * time.Second, time.Minute}[f.IntN(3)]
	f.T.Log("pause of", d)
	time.Sleep(d)
}

func (f *forking) deafen(count int) {
	for _, i := range f.Perm(5)[:count] {
		if !slices.Contains(f.deaf, i) {
			f.T.Logf("n%d is deaf", i+1)
			f.CutLog(i)
			f.deaf = append(f.deaf, i)
		}
	}
}

// change makes some changes, each through the first node that takes it.
func (f *forking) change(count int) {
	for range count {
		c := acked{kind: dsv.OpPut, path: core.Path("app", fmt.Sprint("K", f.IntN(3)))}
		if before := slices.DeleteFunc(slices.Clone(f.acked), func(a acked) bool { return a.kind != dsv.OpPut }); len(before) > 3 && f.IntN(3) == 0 {
			c = before[f.IntN(len(before))]
			c.kind = []dsv.OpKind{dsv.OpDelete, dsv.OpDestroy}[f.IntN(2)]
		}
		for _, c.by = range f.Perm(5) {
			if c.by != f.off && !slices.Contains(f.deaf, c.by) && f.try(&c) == nil {
				f.T.Logf("n%d: %v %s version %d", c.by+1, c.kind, c.path, c.version)
				f.acked = append(f.acked, c)
				break
			}
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func (f *forking) try(c *acked) error {
	n, op := f.Nodes[c.by], dsv.Op{Kind: c.kind, Key: c.path.Key}
	switch c.kind {
	case dsv.OpPut:
		f.writes++
		c.value = fmt.Sprint("value ", f.writes)
		w, err := n.Put(c.path, c.value)
		c.version = w.Version
		return err
	case dsv.OpDestroy:
		op.Versions, f.destroyed[fmt.Sprint(c.path, c.version)] = []uint64{c.version}, true
	}
	_, err := n.Gateway.Secrets.Write(f.T.Context(), n.Session(), c.path.NS, op, gateway.Meta{})
	return err
}

var leaveOut = regexp.MustCompile(`leave (.*) out of --trust`)

// obey runs the command, and adds the flags that it advises, until it goes on. It reports whether that took --newest.
func (f *forking) obey(nodes []*reported) (newest bool) {
	sure := strings.Split(ids(f.tool.answered(nodes)), ", ")
	f.Shuffle(len(sure), func(i, j int) { sure[i], sure[j] = sure[j], sure[i] })
	some := sure[:1+f.IntN(len(sure))] // at first the operator names only these
	for range 12 {
		got := f.taken(nodes, newest)
		f.T.Logf("--trust %v, --newest %v: %s\n%s", f.tool.trust, newest, got, f.said)
		out := leaveOut.FindStringSubmatch(got)
		switch {
		case !strings.HasPrefix(got, "refused"):
			return newest
		case out != nil:
			sure = slices.DeleteFunc(slices.Clone(sure), func(id string) bool { return strings.Contains(out[1], id) })
			f.tool.trust = slices.DeleteFunc(slices.Clone(f.tool.trust), func(id string) bool { return strings.Contains(out[1], id) })
		case strings.Contains(got, "--trust NODE") && f.tool.trust == nil:
			f.tool.trust = some
		case strings.Contains(got, "--newest") && !newest:
			newest = true
		case strings.Contains(got, "--trust NODE") && len(f.tool.trust) < len(sure):
			f.tool.trust = sure
		default:
			f.T.Fatal("the command advises nothing that he has not tried")
		}
	}
	f.T.Fatal("the advice goes round in circles")
	return newest
}

// check reads all that was acknowledged. What a silent node has acknowledged may be lost without a name.
func (f *forking) check(said string, silent []int, newest bool) {
	for i := range 5 {
		for j := range 5 {
			f.Heal(i, j)
		}
	}
	for _, n := range f.Nodes {
		f.Eventually(time.Minute, func() error { _, err := n.Put(core.Path("app", "NEW"), string(n.ID)); return err })
	}
	n := f.Nodes[f.IntN(5)]
	for i, c := range f.acked {
		got, err := n.Gateway.Secrets.Get(f.T.Context(), n.Session(), c.path, dsv.ReadOptions{Version: c.version})
		var kept bool
		switch c.kind {
		case dsv.OpPut:
			kept = err == nil && string(got.Value.Reveal()) == c.value || f.destroyed[fmt.Sprint(c.path, c.version)] && dsv.KindOf(err) != dsv.KindUnavailable
		case dsv.OpDestroy:
			kept = err != nil
		default:
			_, err = n.Gateway.Secrets.Get(f.T.Context(), n.Session(), c.path, dsv.ReadOptions{})
			kept = dsv.KindOf(err) == dsv.KindNotFound || slices.ContainsFunc(f.acked[i:], func(a acked) bool { return a.kind == dsv.OpPut && a.path == c.path })
		}
		excused := (newest || f.closed) && (strings.Contains(said, c.path.String()) || slices.Contains(silent, c.by))
		if !kept && !excused {
			f.T.Errorf("n%d has acknowledged %v of %s version %d. Now it reads: %v", c.by+1, c.kind, c.path, c.version, err)
		}
	}
}
