package custodian

import (
	"fmt"
	"testing"
	"time"

	"github.com/dsvault/dsv"
)

// The key's file names n1 to n3. Since then, n4 has replaced n3.
func TestSurveyFollowsOnlyAMajority(t *testing.T) {
	s := newSite(t)
	var all []Member
	for _, id := range []dsv.NodeID{"n1", "n2", "n3", "n4"} {
		s.renew(id, s.root(id))
		addr, _ := s.sealed(id, nil, time.Hour)
		all = append(all, Member{ID: id, API: addr})
	}
	k := s.keys[0]
	k.Cluster.Nodes = k.Cluster.Nodes[:3]
	before := &Roster{Members: all[:3]}
	after := &Roster{Members: []Member{all[0], all[1], all[3]}, Removed: []dsv.NodeID{"n3"}}
	elsewhere := &Roster{Members: []Member{all[0], all[1], {ID: "n4", API: all[0].API}}}

	survey := func(n1, n2 *Roster, want string) Survey {
		t.Helper()
		s.rosters.Store(dsv.NodeID("n1"), n1)
		s.rosters.Store(dsv.NodeID("n2"), n2)
		found := k.Survey(t.Context())
		got := fmt.Sprintf("added %v moved %v removed %v unconfirmed %v", found.Added, found.Moved, found.Removed, found.Unconfirmed)
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		return found
	}
	survey(nil, nil, "added [] moved [] removed [] unconfirmed []")
	survey(before, before, "added [] moved [] removed [] unconfirmed []")
	survey(after, before, "added [] moved [] removed [] unconfirmed [n4]")
	survey(after, elsewhere, "added [] moved [] removed [] unconfirmed [n4]")
	found := survey(after, after, "added [n4] moved [] removed [n3] unconfirmed []")
	if l := k.SubmitShares(t.Context(), found).Nodes[2]; l.Node != "n4" || !l.Submitted || l.SharesNeeded != 1 {
		t.Errorf("the new node: %+v", l)
	}
	if l := k.QueryNodes(t.Context(), false)[2]; l.Submitted {
		t.Errorf("the removed node got a share: %+v", l)
	}

	k.Cluster.Nodes[2].API = all[0].API
	survey(before, before, "added [] moved [n3] removed [] unconfirmed []")

	k.Cluster.Partial = true
	survey(after, after, "added [] moved [] removed [] unconfirmed []")

	outsider := s.newCustodian("stranger")
	outsider.Cluster = k.Cluster
	if l := outsider.QueryNodes(t.Context(), false)[0]; l.roster != nil {
		t.Error("a stranger was told the members")
	}
}

func TestForgottenKeyAsksButGivesNothing(t *testing.T) {
	s := newSite(t)
	s.renew("n1", s.root("n1"))
	s.sealed("n1", nil, time.Hour)
	if l := s.submit(s.keys[0].DropPrivate()); !l.Sealed || l.SharesNeeded != 2 || l.Submitted || l.Problem != "" {
		t.Errorf("%+v", l)
	}
}
