package login_test

import (
	"slices"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/tests/kit/core"
)

func (w *world) lookUp(as dsv.Secret, ref dsv.TokenRef) (gateway.Bearer, error) {
	return w.Nodes[1].Gateway.Logins.LookupToken(w.t.Context(), w.Nodes[1].As(as), ref)
}

func (w *world) revokeOther(as dsv.Secret, ref dsv.TokenRef) error {
	return w.Nodes[1].Gateway.Logins.RevokeToken(w.t.Context(), w.Nodes[1].As(as), ref)
}

func (w *world) narrow(parent dsv.Secret, q dsv.ChildRequest) (dsv.Login, error) {
	return w.Nodes[0].Gateway.Logins.CreateChild(w.t.Context(), w.Nodes[0].As(parent), q)
}

// signedChild makes a child without a node, and so without its checks.
func (w *world) signedChild(parent dsv.Secret, keeps auth.Narrowing) dsv.Secret {
	chain, childSecret, err := w.signer(parent).Child("", auth.Link{ExpiresMicros: time.Now().Add(time.Minute).UnixMicro(), Narrowing: keeps})
	w.Must(err)
	return chain.Text(childSecret, 3)
}

func TestAParentRevokesItsChildByAccessor(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		for _, parent := range []dsv.Secret{w.Token, w.login(0).Token, w.child(w.Token, 0).Token} {
			child := crypt.Must(w.narrow(parent, dsv.ChildRequest{Verbs: []string{"read"}}))
			sibling, grandchild := w.child(parent, 0), w.child(child.Token, 0)
			ref := dsv.TokenRef{Accessor: child.Accessor}
			for _, outsider := range []dsv.Secret{sibling.Token, grandchild.Token, w.login(0).Token} {
				_, err := w.lookUp(outsider, ref)
				w.wantKind(err, dsv.KindDenied)
				w.wantKind(w.revokeOther(outsider, ref), dsv.KindDenied)
			}
			found, err := w.lookUp(parent, ref)
			if err != nil || found.Accessor != child.Accessor || found.Caller.VerbsOn(secret) != auth.Read {
				t.Fatalf("%+v, %v", found, err)
			}
			w.works(child.Token)

			for range 2 {
				w.Must(w.revokeOther(parent, ref))
			}
			w.wantRefused(child.Token, dsv.KindUnauthenticated)
			w.wantRefused(grandchild.Token, dsv.KindUnauthenticated)
			_, err = w.lookUp(parent, ref)
			w.wantKind(err, dsv.KindNotFound)
			w.works(parent)
			w.works(sibling.Token)
		}
	})
}

func TestAMemberFetchesAParentsNote(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		child := w.child(w.Token, 0)
		w.restart(4, func(n *core.Node) {
			n.Crash()
			w.Must(w.revokeOther(w.Token, dsv.TokenRef{Accessor: child.Accessor}))
		})
		w.ExchangeInfo(2)
		w.wantRefused(child.Token, dsv.KindUnauthenticated)
	})
}

func TestMembersRefuseTheNoteOfAnyoneElse(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		child, sibling := w.child(w.Token, 0).Token, w.child(w.Token, 0).Token
		chain := w.signer(child).Chain
		for _, by := range []dsv.Secret{sibling, w.child(child, 0).Token} {
			note := &wire.Note{Chain: []byte(chain.Encoded()), Signature: w.signer(by).Revocation(chain)}
			w.wantKind(w.Nodes[0].Peers.PutNotes(t.Context(), w.Nodes[1].ID, &wire.Notes{Notes: []*wire.Note{note}}), dsv.KindUnauthenticated)
		}
		w.works(child)
	})
}

// A revocation must never report success while the token that was meant lives on.
func TestARevocationByAMistypedNameFails(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		child := w.child(w.Token, time.Minute)
		mistype := func(text []byte, i int) []byte {
			text = slices.Clone(text)
			text[i] = map[bool]byte{true: 'b', false: 'a'}[text[i] == 'a']
			return text
		}
		var refs []dsv.TokenRef
		for i := 0; i < len(child.Accessor); i += 3 {
			refs = append(refs, dsv.TokenRef{Accessor: string(mistype([]byte(child.Accessor), i))}, dsv.TokenRef{Accessor: child.Accessor[:i]})
		}
		for i := 0; i < child.Token.Len(); i += 3 {
			refs = append(refs, dsv.TokenRef{Token: dsv.SecretOf(mistype(child.Token.Reveal(), i))})
		}
		for _, ref := range append(refs, dsv.TokenRef{Token: child.Token, Accessor: child.Accessor}, dsv.TokenRef{Token: w.Token}) {
			if err := w.revokeOther(w.Token, ref); err == nil || dsv.KindOf(err) == dsv.KindUnauthenticated {
				t.Errorf("%q %q: %v", ref.Accessor, ref.Token.Reveal(), err)
			}
		}
		w.works(child.Token)

		time.Sleep(time.Minute)
		w.Must(w.revokeOther(w.Token, dsv.TokenRef{Token: child.Token}))
		w.Must(w.revokeOther(w.Token, dsv.TokenRef{Accessor: child.Accessor}))
	})
}

func TestEveryHolderAppliesEveryLink(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		w.set(auth.RoleSetting(dsv.Role{PolicyItem: named("other"), Rules: []dsv.Rule{{Prefix: "other", Verbs: []string{"read"}}}}))
		parent := auth.NewToken()
		w.set(auth.Issue(parent, auth.TokenRequest{Name: "both", Roles: []string{"deploy", "other"}}))
		denied := func(token dsv.Secret) {
			t.Helper()
			for i, n := range w.Nodes {
				w.wantKind(w.read(n, token), dsv.KindDenied)
				w.wantKind(w.queryHolder(i, w.signer(token)), dsv.KindDenied)
			}
		}
		w.works(crypt.Must(w.narrow(parent.Text(), dsv.ChildRequest{Roles: []string{"deploy"}, Verbs: []string{"read"}})).Token)
		wide := auth.Narrowing{Verbs: auth.AllVerbs, RoleIDs: []string{w.policy().Roles()[0].ID}}
		for _, less := range []dsv.ChildRequest{{Roles: []string{"other"}}, {Verbs: []string{"create"}}} {
			child := crypt.Must(w.narrow(parent.Text(), less)).Token
			denied(child)
			denied(w.child(child, 0).Token)
			denied(w.signedChild(child, wide))
			_, err := w.narrow(child, dsv.ChildRequest{Roles: []string{"deploy"}, Verbs: []string{"read"}})
			w.wantKind(err, dsv.KindInvalid)

			for _, keeps := range []auth.Narrowing{{}, wide} {
				widened := w.signer(child)
				link := widened.Chain.Links[0]
				link.Narrowing = keeps
				widened.Chain = auth.NewChain(auth.Chain{Static: parent.ID, Links: []auth.Link{link}})
				w.wantKind(w.queryHolder(2, widened), dsv.KindUnauthenticated)
			}
		}

		// A holder refuses the shard of a write, whatever the gateway has allowed.
		s := w.Nodes[0].As(crypt.Must(w.narrow(parent.Text(), dsv.ChildRequest{Verbs: []string{"read"}})).Token)
		s.Caller = w.Nodes[0].As(parent.Text()).Caller
		if _, err := w.write(s, core.Path("shop/dev", "NEW"), ""); err == nil {
			t.Error("a child that only reads has written")
		}
	})
}

func TestANarrowChildHasItsOwnKeysAndOutcomes(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		as := func(action string) *gateway.Session {
			return w.Nodes[0].As(crypt.Must(w.narrow(w.Token, dsv.ChildRequest{Verbs: []string{action}})).Token)
		}
		byChild := crypt.Must(w.write(as("create"), core.Path("shop", "A"), "key"))
		byParent := crypt.Must(w.write(w.Nodes[0].As(w.Token), core.Path("shop", "B"), "key"))
		if again := crypt.Must(w.write(as("create"), core.Path("shop", "A"), "key")); again.Operation != byChild.Operation {
			t.Errorf("the next child's retry is %s, and not %s", again.Operation, byChild.Operation)
		}
		_, err := w.Nodes[0].Gateway.Secrets.Operation(t.Context(), as("read"), crypt.Must(dsv.ParseTxID(byParent.Operation)))
		w.wantKind(err, dsv.KindNotFound)
		_, err = w.Nodes[0].Gateway.Secrets.Operation(t.Context(), as("create"), crypt.Must(dsv.ParseTxID(byChild.Operation)))
		w.Must(err)
	})
}
