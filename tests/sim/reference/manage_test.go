package reference

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/tests/kit/core"
)

// anySetting returns a record around the prefix shop. It is built by hand, so no check of a client keeps it back.
// A new token is added to tokens.
func (a *author) anySetting(now *auth.TokenSet, tokens map[string]auth.Token) *auth.Setting {
	name := func() string {
		return pick(a, "a", "b", "shop:a", "shop:a", "shop:b", "shop/eu:a", "shopping:a", "bank:a")
	}
	prefix := func() string { return pick(a, "shop", "shop", "shop/eu", "shop/eu", "shopping", "bank", "") }
	verb := func() []string { return []string{pick(a, "read", "read", "read", "destroy", "audit", "observe")} }
	roles := func() (string, []string) {
		if names := slices.Compact(slices.Sorted(slices.Values([]string{name(), name()}))); len(names) > 1 && a.odds(3) {
			return "", names
		}
		return name(), nil
	}
	settingType := pick(a, auth.TokenType, auth.TokenType, auth.RoleType, auth.RoleType, auth.BindingType, auth.BindingType, auth.IssuerType)
	ids := []string{fmt.Sprintf("%016x", a.Uint64())}
	for t, id := range now.Keys() {
		if t == settingType && tokens[id].ID != "" == (t == auth.TokenType) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	if a.odds(5) {
		return auth.Deletion(settingType, pick(a, ids...))
	}
	if settingType == auth.TokenType {
		token := auth.Token{ID: fmt.Sprintf("%016x", a.Uint64()), Secret: dsv.SecretOf(a.random())}
		tokens[token.ID] = token
		key := token.Public()
		m := &metapb.Token{Id: token.ID, Key: key[:], Name: "t", Prefixes: []string{prefix()}, Verbs: verb()}
		a.sometimes(2,
			func() { m.Prefixes = append(m.Prefixes, prefix()) },
			func() { m.Verbs = []string{pick(a, "admin", "backup", "manage")} },
			func() { m.Role, m.Roles = roles() },
			func() { m.Prefixes, m.Verbs = nil, nil; m.Role, m.Roles = roles() },
		)
		return &auth.Setting{Type: settingType, Id: token.ID, Revision: 1, Value: marshal(m)}
	}

	item := &metapb.PolicyItem{Name: name()}
	switch settingType {
	case auth.RoleType:
		role := new(metapb.Role)
		for range pick(a, 1, 1, 2) {
			pattern := pick(a, prefix(), prefix(), "shop:DB", "shop/*/dev", "shop/{team}", "shop except shop/eu", "shop*", "*/eu", "{team}", "/ except bank")
			role.Rules = append(role.Rules, &metapb.Role_Rule{Prefix: pattern, Verbs: verb()})
		}
		item.Body = &metapb.PolicyItem_Role{Role: role}
	case auth.BindingType:
		conditions := []*metapb.Binding_Condition{{Claim: "sub", Values: []string{"a"}}}
		binding := &metapb.Binding{Issuer: pick(a, "a", "b"), Audiences: []string{"dsv"}, Conditions: conditions, TtlS: 60}
		binding.Role, binding.Roles = roles()
		item.Body = &metapb.PolicyItem_Binding{Binding: binding}
	default:
		item.Name = pick(a, "a", "b", "shop:a")
		item.Body = &metapb.PolicyItem_Issuer{Issuer: &metapb.Issuer{Kind: dsv.IssuerJWT, Issuer: "a", Keys: "{}"}}
	}
	s := &auth.Setting{Type: settingType, Id: auth.IDPrefix(auth.ItemPath(item)) + fmt.Sprintf("%08x", a.Uint32()), Revision: 1, Value: marshal(item)}
	for _, old := range itemsOf(now.Policy())[settingType] {
		if old.ID[:8] == s.Id[:8] || a.odds(40) {
			s.Id, s.Revision = old.ID, old.Revision+1
		}
	}
	return s
}

// outsideOfShop lists each right that a token or a binding has outside of shop, and all items that decide a login there.
func outsideOfShop(now *auth.TokenSet, tokens map[string]auth.Token) (facts []string) {
	rights := func(who string, c *auth.Caller) {
		for _, ns := range []string{"shopping", "shopping/eu", "bank", "bank/eu", "bank/shop"} {
			if verbs := c.VerbsOn(core.Path(ns, "DB")); verbs != 0 {
				facts = append(facts, fmt.Sprint(who, " may ", verbs, " in ", ns))
			}
		}
		if c.AllowObserve() == nil {
			facts = append(facts, who+" observes")
		}
	}
	anyKey := func([]byte) bool { return true }
	for settingType, id := range now.Keys() {
		if settingType != auth.TokenType || tokens[id].ID == "" {
			continue
		}
		if _, err := now.VerifySigner(id, 0, anyKey); err == nil || now.VerifyBackup(id, 0, anyKey) == nil {
			facts = append(facts, id+" signs")
		} else if caller, err := now.Authenticate(auth.NewSigner("", tokens[id]), 0); err == nil {
			rights(id, caller)
		}
	}
	policy := now.Policy()
	for _, b := range policy.Bindings() {
		caller := new(auth.Caller)
		for _, ref := range b.Roles {
			if role := policy.Role(ref.ID); role != nil {
				caller.Rights = append(caller.Rights, role.RuleSet().Fill(map[string]string{"team": "bank"}))
			}
		}
		rights(b.Path(), caller)
		if !b.RequiresExplicitLogin() {
			facts = append(facts, b.Path()+" counts in every login")
		}
	}
	for settingType, items := range itemsOf(policy) {
		for _, item := range items {
			if !strings.HasPrefix(item.Name, "shop:") && !strings.HasPrefix(item.Name, "shop/") || settingType == auth.IssuerType {
				facts = append(facts, fmt.Sprint(settingType, item.ID, item.Name, item.Revision))
			}
		}
	}
	slices.Sort(facts)
	return facts
}

// An admin and the prefix admin of shop sign records by turns, and the latter replays some. None of its records
// changes a right or a login outside of shop, and a node has the digest of the reference after each.
func TestAPrefixAdminChangesNothingOutside(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a := core.New(t, core.Options{}), &author{Rand: rand.New(rand.NewPCG(1, 0))}
		node, lead := c.Nodes[0], auth.NewToken()
		digests := map[int64][32]byte{}
		apply := func(record *metapb.Record) {
			at := c.Append(commitlog.Control, record)
			time.Sleep(10 * time.Millisecond)
			node.Applied(commitlog.Control, at)
			synctest.Wait()
			digests[at] = node.Rep.Partitions.Head(commitlog.Control).Digest
		}
		appoint, err := auth.Issue(lead, auth.TokenRequest{Name: "lead", Prefixes: []string{"shop"}, Verbs: auth.Manage.Names()})
		c.Must(err)
		apply(c.Signed(appoint))

		tokens := map[string]auth.Token{}
		var sent []*metapb.Record
		for range max(700, 100**seeds) {
			before := node.Rep.Partitions.Tokens()
			s := a.anySetting(before, tokens)
			record := c.Signed(s)
			if a.odds(3) {
				a.sometimes(8, func() { c.Admin.Sign(auth.SigningScope(s, c.Config().Scope()), s) })
				apply(record)
				continue
			}
			lead.Sign(auth.SigningScope(s, c.Config().Scope()), s)
			sent = append(sent, record)
			a.sometimes(8, func() { record = pick(a, sent...) })
			apply(record)
			if after := node.Rep.Partitions.Tokens(); after != before {
				if was, is := outsideOfShop(before, tokens), outsideOfShop(after, tokens); !slices.Equal(was, is) {
					t.Fatalf("%v has changed\n%q\nto\n%q", record, was, is)
				}
			}
		}

		m, seen := New(commitlog.Control, ""), map[string]int{}
		for _, r := range c.Records(commitlog.Control) {
			verdict, record := m.Apply(r), new(metapb.Record)
			if want, ok := digests[r.Offset]; ok && read(r.Body, record) {
				s := record.GetSetting()
				if want != m.Digest() {
					t.Fatalf("the node has another digest after %v; the reference says %+v", s, verdict)
				}
				if s.Author == lead.ID {
					seen[fmt.Sprint(s.Type, ", deletes ", len(s.Value) == 0, ", void ", verdict.Void)]++
				}
			}
		}
		if len(seen) != 14 { // All records about issuers are void.
			t.Errorf("the prefix admin's records were: %v", seen)
		}
	})
}
