package meta

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/dsvault/dsv"
)

// nextOf gives each member a key, and signs c as the CONFIG behind before.
func nextOf(t *testing.T, c *Config, before Config) string {
	t.Helper()
	c.MemberKeys = nil
	for _, m := range c.Members {
		c.MemberKeys = append(c.MemberKeys, publicOf(string(m)))
	}
	got, void := Accept(before, must(c.Sign(keyOf("operator-1"), before))(t))
	if void == "" {
		*c = got
	}
	return void
}

func seven(t *testing.T) Config {
	t.Helper()
	c := Config{Cluster: "test", Members: []dsv.NodeID{"a", "b", "c", "d", "e", "f", "g"}, Q: dsv.Quorum{K: 3, N: 5, W: 4}, Partitions: 14}
	first(&c)
	return c
}

func TestANewClusterSharesTheWork(t *testing.T) {
	c := seven(t)
	for _, m := range c.Members {
		held, first := 0, 0
		for _, holders := range c.Holders {
			if slices.Contains(holders, m) {
				held++
			}
			if holders[0] == m {
				first++
			}
		}
		if held != 10 || first != 2 {
			t.Errorf("%s owns %d of 14 partitions, and is the first of %d", m, held, first)
		}
	}
}

// A spare replaces a holder that leaves.
func TestAHolderKeepsItsRank(t *testing.T) {
	one := seven(t)
	leave := func(c *Config, who dsv.NodeID) {
		c.Members = slices.DeleteFunc(slices.Clone(c.Members), func(m dsv.NodeID) bool { return m == who })
		c.Removed = append(slices.Clone(c.Removed), who)
	}
	give := func(table [][]dsv.NodeID, from, to dsv.NodeID) {
		for _, holders := range table {
			if r := slices.Index(holders, from); r >= 0 {
				holders[r] = to
			}
		}
	}
	for name, x := range map[string]struct {
		void string
		edit func(*Config)
	}{
		"two ranks change hands": {VoidRank, func(c *Config) { c.Holders[0][0], c.Holders[0][1] = c.Holders[0][1], c.Holders[0][0] }},
		"an owner loses a rank":  {VoidRank, func(c *Config) { c.Holders[0][0] = "g" }},
		"an owner has two":       {VoidMalformed, func(c *Config) { c.Holders[0][0] = "b" }},
		"an owner gets another":  {VoidMalformed, func(c *Config) { c.NextHolders = cloneTable(c.Holders); c.NextHolders[0][0] = "b" }},
		"a learner has two": {VoidMalformed, func(c *Config) {
			c.NextHolders = cloneTable(c.Holders)
			c.NextHolders[0][0], c.NextHolders[0][1] = "g", "g"
		}},
		"no member":        {VoidMalformed, func(c *Config) { c.Holders[0][0] = "z" }},
		"a row less":       {VoidMalformed, func(c *Config) { c.Holders = c.Holders[1:] }},
		"a short row":      {VoidMalformed, func(c *Config) { c.Holders[3] = c.Holders[3][:4] }},
		"a short next row": {VoidMalformed, func(c *Config) { c.NextHolders = cloneTable(c.Holders); c.NextHolders[3] = c.NextHolders[3][:4] }},
		"an owner is gone": {VoidMalformed, func(c *Config) { leave(c, "a") }},
		"removed and forgotten": {VoidRank, func(c *Config) {
			leave(c, "a")
			c.Members, c.Removed = append(c.Members, "h"), nil
			give(c.Holders, "a", "h")
		}},
		"removed and there": {VoidMalformed, func(c *Config) { c.Removed = []dsv.NodeID{"g"} }},
		"stolen and there":  {VoidMalformed, func(c *Config) { c.Compromised = []dsv.NodeID{"g"} }},
		"a new member takes its place": {"", func(c *Config) {
			leave(c, "a")
			c.Members = append(c.Members, "h")
			give(c.Holders, "a", "h")
		}},
	} {
		two := one
		two.Holders = cloneTable(one.Holders)
		x.edit(&two)
		if void := nextOf(t, &two, one); void != x.void {
			t.Errorf("%s: void %q, want %q", name, void, x.void)
		}
		if x.void != "" {
			continue
		}
		back := two
		back.Members, back.Removed = append([]dsv.NodeID{"a"}, two.Members...), nil
		if void := nextOf(t, &back, two); void != VoidRank {
			t.Errorf("who was removed comes back: void %q", void)
		}
		late := two
		late.Compromised = []dsv.NodeID{"a"}
		if void := nextOf(t, &late, two); void != VoidRank {
			t.Errorf("who was removed before is stolen: void %q", void)
		}
	}
}

// However an operator's tool goes wrong, no member ever has two ranks in a partition.
func TestNoTablesGiveAMemberTwoRanks(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	conf, accepted := seven(t), 0
	had := map[string]int{}
	for i := range 1000 {
		next := conf
		next.Holders, next.NextHolders = cloneTable(conf.Holders), cloneTable(conf.NextHolders)
		if next.NextHolders == nil && rnd.IntN(2) == 0 {
			next.NextHolders = cloneTable(conf.Holders)
		}
		if rnd.IntN(2) == 0 { // somebody comes
			next.Members = append(slices.Clone(next.Members), dsv.NodeID(fmt.Sprintf("x%04d", i)))
		}
		if len(next.Members) > 5 && rnd.IntN(3) > 0 { // a member leaves, and others take its ranks
			gone := next.Members[rnd.IntN(len(next.Members))]
			next.Members = slices.DeleteFunc(slices.Clone(next.Members), func(m dsv.NodeID) bool { return m == gone })
			if rnd.IntN(10) > 0 {
				next.Removed = append(slices.Clone(next.Removed), gone)
				slices.Sort(next.Removed)
			}
			for p, holders := range next.Holders {
				r := slices.Index(holders, gone)
				if r < 0 {
					continue
				}
				free := slices.DeleteFunc(slices.Clone(next.Members), func(m dsv.NodeID) bool { return next.Rank(dsv.Partition(p), m) >= 0 })
				if next.NextHolders != nil && next.NextHolders[p][r] != gone {
					holders[r] = next.NextHolders[p][r]
				} else if len(free) > 0 {
					holders[r] = free[rnd.IntN(len(free))]
				}
				if next.NextHolders != nil {
					next.NextHolders[p][r] = holders[r]
				}
			}
		}
		if rnd.IntN(5) == 0 {
			table := next.Holders
			if next.NextHolders != nil {
				table = next.NextHolders
			}
			table[rnd.IntN(14)][rnd.IntN(5)] = next.Members[rnd.IntN(len(next.Members))]
		}
		if nextOf(t, &next, conf) != "" {
			continue
		}
		conf, accepted = next, accepted+1
		for p := range dsv.Partition(14) {
			for _, m := range conf.Members {
				r, key := conf.Rank(p, m), fmt.Sprintf("%d %s", p, m)
				if r < 0 {
					continue
				}
				if old, ok := had[key]; ok && old != r {
					t.Fatalf("after %d tables %s has rank %d in partition %d, and had %d", i, m, r, p, old)
				}
				had[key] = r
			}
		}
	}
	if accepted < 100 || len(conf.Removed) < 10 {
		t.Errorf("only %d tables counted, %d left", accepted, len(conf.Removed))
	}
}
