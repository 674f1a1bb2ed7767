package rebuild

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/tests/kit/inspect"
)

func TestARestoreKeepsThePolicyThatKBackupsHave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApart(t)
		put := func(s *auth.Setting, err error) string {
			a.Must(err)
			a.Append(commitlog.Control, a.Signed(s))
			time.Sleep(time.Second)
			return s.GetId()
		}
		role := func(item auth.Item, prefix string) string {
			return put(auth.RoleSetting(dsv.Role{PolicyItem: item, Rules: []dsv.Rule{{Prefix: prefix, Verbs: []string{"read"}}}}))
		}
		issuer := func(name string) string {
			return put(auth.IssuerSetting(dsv.Issuer{PolicyItem: auth.Item{Name: name}, Kind: dsv.IssuerJWT, Issuer: name, Keys: "{}"}))
		}
		role(auth.Item{Name: "old"}, "shop")
		issuer("old")
		widened := role(auth.Item{Name: "widened"}, "shop")
		binding := put(auth.BindingSetting(dsv.Binding{
			PolicyItem: auth.Item{Name: "b"}, Issuer: "old", Role: "old", Audiences: []string{"old"}, Claims: map[string][]string{"sub": {"a"}},
		}))
		a.snap(0)
		a.snap(1)
		role(auth.Item{Name: "widened", ID: widened, Revision: 1}, "")
		late := issuer("late")
		a.snap(2)
		a.snap(3)
		a.snap(4)

		deletes := func(backups []*reported, want ...string) {
			t.Helper()
			deletions, err := a.tool.policyDeletions(t.Context(), a.tool.answered(backups), backups[4])
			a.Must(err)
			if got := lists.Map(deletions, (*auth.Setting).GetId); !slices.Equal(sortedSet(got), sortedSet(want)) {
				t.Errorf("deleted %v, want %v; it says:\n%s", got, want, a.said)
			}
		}
		deletes(a.honest(0, 1, 2, 3, 4), binding)
		deletes(a.honest(0, 1, 3, 4), binding, widened, late)
		for _, item := range []string{`role "widened"`, `issuer "late"`} {
			if !strings.Contains(a.said.String(), fmt.Sprintf("The %s is deleted: only 2 backups", item)) {
				t.Errorf("the operator is not told of the %s:\n%s", item, a.said)
			}
		}
	})
}

// Three of five backups have the token and the roles as they were, and two know better.
func TestARestoreEndsWhatAnyBackupHasRevoked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApart(t)
		put := func(s *auth.Setting, err error) string {
			a.Must(err)
			a.Append(commitlog.Control, a.Signed(s))
			time.Sleep(time.Second)
			return s.GetId()
		}
		role := func(item auth.Item, prefix string) string {
			return put(auth.RoleSetting(dsv.Role{PolicyItem: item, Rules: []dsv.Rule{{Prefix: prefix, Verbs: []string{"read"}}}}))
		}
		token := func() string {
			return put(auth.Issue(auth.NewToken(), auth.TokenRequest{Name: "app", Roles: []string{"widened"}}))
		}
		deleted := role(auth.Item{Name: "deleted"}, "shop")
		narrowed := role(auth.Item{Name: "narrowed"}, "shop")
		widened := role(auth.Item{Name: "widened"}, "shop/dev")
		kept, revoked := token(), token()
		for i := range 3 {
			a.snap(i)
		}
		put(auth.Revocation(revoked), nil)
		put(auth.Deletion(auth.RoleType, deleted), nil)
		role(auth.Item{Name: "narrowed", ID: narrowed, Revision: 1}, "shop/dev")
		role(auth.Item{Name: "widened", ID: widened, Revision: 1}, "shop")
		a.snap(3)
		a.snap(4)

		backups := a.honest(0, 1, 2, 3, 4)
		a.Must(a.tool.checkKeptTokens(t.Context(), backups, backups[0], []string{kept}))
		err := a.tool.checkKeptTokens(t.Context(), backups, backups[0], []string{kept, revoked})
		if dsv.KindOf(err) != dsv.KindInvalid || !strings.Contains(err.Error(), revoked+" as revoked") {
			t.Errorf("keeping a revoked token: %v", err)
		}
		all, err := readBackupTokens(t.Context(), backups)
		a.Must(err)
		tokens, others := all.keepable(3)
		offered := lists.Map(tokens, func(token BackupToken) string { return token.ID })
		if !slices.Contains(offered, kept) || slices.Contains(offered, revoked) || others != 1 {
			t.Errorf("the list has %v, and leaves out %d", tokens, others)
		}
		deletions, err := a.tool.policyDeletions(t.Context(), backups, backups[0])
		a.Must(err)
		got, want := lists.Map(deletions, (*auth.Setting).GetId), []string{deleted, narrowed}
		if !slices.Equal(sortedSet(got), sortedSet(want)) {
			t.Errorf("deleted %v, want %v; it says:\n%s", got, want, a.said)
		}
	})
}

func TestARebuildKeepsARevocationThatOneNodeHasApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newApart(t)
		_, revoked := a.Grant("leaked", auth.Read, "app")
		_, other := a.Grant("other", auth.Read, "app")
		time.Sleep(time.Second)
		for i := 1; i < len(a.Nodes); i++ {
			a.CutLog(i)
		}
		a.Append(commitlog.Control, a.Signed(auth.Revocation(revoked)))
		child := auth.NewChain(auth.Chain{Static: other, Links: []auth.Link{{ExpiresMicros: 1}}})
		logout, err := auth.LogoutSetting(auth.LogoutTarget{Accessor: child.Accessor().String()}, 0)
		a.Must(err)
		a.Append(commitlog.Control, a.Signed(logout))
		time.Sleep(time.Second)
		nodes := a.stopAll()
		if got := a.taken(nodes, false); !strings.HasPrefix(got, "refused") {
			t.Errorf("without --newest it takes the state of %s", got)
		}
		a.rebuild(nodes)
		time.Sleep(time.Second)
		for _, n := range a.Nodes {
			if !n.Rep.Partitions.Tokens().Policy().HasLoggedOut(child) {
				t.Errorf("%s lacks the logout; it says:\n%s", n.ID, a.said)
			}
			if tokens := n.Rep.Partitions.Tokens(); tokens.Has(revoked) || !tokens.Has(other) {
				t.Errorf("%s has the tokens %v, and %s was revoked; it says:\n%s", n.ID, inspect.TokenIDs(tokens), revoked, a.said)
			}
		}
	})
}
