package query_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/base/crypt"
)

func (c *cluster) problems() string {
	var found []string
	for _, chain := range crypt.Must(c.query().Verify(ctx)).Chains {
		for _, p := range chain.Problems {
			found = append(found, fmt.Sprint(p.Node, " ", p.Kind))
		}
	}
	return strings.Join(slices.Compact(found), ", ")
}

// segments gives n1 to n3 so many more segments, with one read in each.
func (c *cluster) segments(n int) {
	for range n {
		time.Sleep(keep/16 + 2*time.Minute + time.Second)
		c.fetch(readOf("app", "a", "K"))
	}
}

func TestVerify(t *testing.T) {
	remove := func(name string) func(*node, chain.Volume) {
		return func(n *node, _ chain.Volume) { _ = n.volume.Remove(name) }
	}
	for _, tt := range []struct {
		name, want string
		change     func(n *node, earlier chain.Volume)
	}{
		{"nothing", "", func(*node, chain.Volume) {}},
		{"a bit", "n1 changed", func(n *node, _ chain.Volume) {
			b := crypt.Must(n.volume.Load("000002.seg"))
			b[540] ^= 1
			_ = n.volume.Store("000002.seg", b)
		}},
		{"the first file", "n1 lost", remove("000001.seg")},
		{"a file between", "n1 lost", remove("000002.seg")},
		{"the last file", "n1 lost", remove("000003.seg")},
		{"all files", "n1 ended", func(n *node, _ chain.Volume) { n.volume.Volume = chain.NewMemory() }},
		{"rewritten with the key", "n1 changed", func(n *node, earlier chain.Volume) {
			n.volume.Volume = earlier
			n.start()
			for i := range 20 {
				_ = n.Record(readOf("innocent", "a", fmt.Sprint("K", i)))
			}
			n.Close()
		}},
		{"down", "n1 silent", func(n *node, _ chain.Volume) { n.down = true }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble(t, nil, func(t *testing.T, c *cluster) {
				n1, n2 := c.nodes["n1"], c.nodes["n2"]
				earlier := n1.snapshot()
				c.segments(2)
				minute, cancel := context.WithTimeout(ctx, 61*time.Second)
				defer cancel()
				n2.Witness(minute, c) // One witness is enough, also after its restart.
				n2.whileStopped(func() {})
				n1.whileStopped(func() { tt.change(n1, earlier) })
				same(t, "problems", c.problems(), tt.want)
				same(t, "after newer heads were witnessed", c.problems(), tt.want)
			})
		})
	}
}

func TestOneWitnessFramesNobody(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		c.nodes["n2"].lie = func(r *auditpb.Response) {
			for _, h := range r.Heads {
				if h.Node == "n1" {
					h.Hash[0] ^= 1
				}
				if h.Node == "n3" {
					h.Node = "n9"
				}
			}
		}
		same(t, "problems", c.problems(), "")
	})
}

func TestRecordsExpireWithoutAProblem(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		for range 5 {
			c.segments(4)
			same(t, "problems", c.problems(), "")
		}
		same(t, "reads within the last 48 hours", len(c.events(reads, 100)), 16)
		same(t, "dropping", c.nodes["n1"].Status().Dropping, false)
	})
}

func TestAFullRingSaysSo(t *testing.T) {
	bubble(t, func(n *node) { n.cfg.Room = func() bool { return false } }, func(t *testing.T, c *cluster) {
		cursor := crypt.Must(c.query().Export(ctx, reads, "", 1)).Cursor
		for i := range 10_000 {
			c.record("n1", readOf("app", "a", fmt.Sprintf("%0250d", i)))
			time.Sleep(time.Millisecond)
		}
		same(t, "dropping", c.nodes["n1"].Status().Dropping, true)
		same(t, "problems", c.problems(), "n1 lost")
		same(t, "gaps of an export", len(crypt.Must(c.query().Export(ctx, reads, cursor, 1)).Gaps), 1)
		page := crypt.Must(c.query().Events(ctx, reads, "", 1))
		same(t, "complete only later", page.CompleteSince.After(page.ReadsCompleteSince.Time), true)
	})
}

func TestRecordsOutliveNewKeys(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		n1 := c.nodes["n1"]
		for i := range 3 {
			c.record("n1", readOf("app", "a", fmt.Sprint("K", i)))
			same(t, "problems", c.problems(), "")
			same(t, "handover", n1.Handover(), nil)
			n1.whileStopped(func() { n1.key++ })
		}
		n1.whileStopped(func() {})
		same(t, "events", brief(c.events(reads, 10)), "K2*1[] K1*1[] K0*1[]")
		same(t, "a handover is left", slices.Contains(crypt.Must(n1.volume.List()), "handover"), false)
		n1.whileStopped(func() { n1.key = 0 })
		same(t, "what the first key opens", brief(c.events(reads, 10)), "K0*1[]")
	})
}

func TestExportHasNoGapAndNoDuplicate(t *testing.T) {
	bubble(t, nil, func(t *testing.T, c *cluster) {
		seen := map[string]bool{}
		var cursor, gaps string
		page := func() bool {
			page := crypt.Must(c.query().Export(ctx, reads, cursor, 3))
			for _, r := range page.Records {
				same(t, "seen before", seen[r.ID], false)
				seen[r.ID] = true
			}
			for _, gap := range page.Gaps {
				gaps += fmt.Sprint(gap.Node, " ", gap.Kind, ";")
			}
			cursor = page.Cursor
			return page.More
		}
		n2, n3 := c.nodes["n2"], c.nodes["n3"]
		earlier := n2.snapshot()
		round := func() {
			for i := range 20 {
				n2.down = i%7 < 3
				time.Sleep(20 * time.Minute)
				c.fetch(readOf("app", "a", "K"))
				if i%3 == 0 {
					page()
				}
			}
			for page() {
			}
		}
		round()
		same(t, "records and gaps", fmt.Sprint(len(seen), gaps), "80")
		n2.whileStopped(func() { n2.volume.Volume = earlier })
		n3.whileStopped(func() { n3.volume.Volume = chain.NewMemory() })
		round()
		same(t, "after an old and a new disk", fmt.Sprint(len(seen), " ", gaps), "160 n2 changed;n3 ended;")

		next := crypt.Must(c.query().Events(ctx, reads, "", 1)).Next
		_, err := c.query().Export(ctx, reads, next, 1)
		same(t, "the cursor of a list", dsv.KindOf(err), dsv.KindInvalid)
	})
}
