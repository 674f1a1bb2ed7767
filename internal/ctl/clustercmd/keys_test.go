package clustercmd

import (
	"testing"

	"github.com/dsvault/dsv"
)

// A node of release 0.4 names no key, so the generations of its shares must tell.
func TestTheRootKeyOfAnEarlierRelease(t *testing.T) {
	status := func(key string, generations ...uint64) dsv.Status {
		s := dsv.Status{Members: []dsv.MemberStatus{{RootKey: key}}}
		for i, g := range generations {
			s.Keepers = append(s.Keepers, dsv.KeeperStatus{Keeper: []dsv.NodeID{"k1", "k2", "k3"}[i], Holds: g > 0, Generation: g})
		}
		return s
	}
	for name, c := range map[string]struct {
		before, now dsv.Status
		same        bool
	}{
		"taken back":                {status("", 1, 1, 1), status("", 1, 1, 1), true},
		"one keeper had the new":    {status("", 1, 1, 1), status("", 3, 1, 1), true},
		"new":                       {status("", 1, 1, 1), status("", 2, 2, 2), false},
		"new, and a keeper is off":  {status("", 1, 1, 1), status("", 2, 2, 0), false},
		"named, and unsealed again": {status("a", 1, 1, 1), status("a", 129, 129, 129), true},
	} {
		if got := hasSameRootKey(c.before, c.now); got != c.same {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
