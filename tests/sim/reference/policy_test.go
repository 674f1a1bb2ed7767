package reference

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/tests/kit/core"
)

// itemsOf returns the roles, issuers and bindings by their type.
func itemsOf(now *auth.Policy) map[string][]auth.Item {
	existing := map[string][]auth.Item{}
	for _, r := range now.Roles() {
		existing[auth.RoleType] = append(existing[auth.RoleType], r.Item)
	}
	for _, i := range now.Issuers() {
		existing[auth.IssuerType] = append(existing[auth.IssuerType], i.PolicyItem)
	}
	for _, b := range now.Bindings() {
		existing[auth.BindingType] = append(existing[auth.BindingType], b.Item)
	}
	return existing
}

// policySetting creates, updates or deletes an item with one of few names, whether or not that is possible now.
func (a *author) policySetting(now *auth.Policy) (*auth.Setting, error) {
	name := func() string { return pick(a, "a", "a", "b") }
	settingType := pick(a, auth.RoleType, auth.IssuerType, auth.BindingType, auth.TokenType, auth.LogoutType)
	roles := []string{name(), name()}
	item := pick(a, append(itemsOf(now)[settingType], auth.Item{Name: name()})...)
	a.sometimes(6, func() { item.Name = name() })
	switch {
	case item.ID != "" && a.odds(3):
		return auth.Deletion(settingType, item.ID), nil
	case settingType == auth.RoleType:
		prefix := name() + pick(a, "", "", "", "", "", ":K", "/*", "/{team}", " except */prod")
		return auth.RoleSetting(dsv.Role{PolicyItem: item, Rules: []dsv.Rule{{Prefix: prefix, Verbs: []string{"read"}}}})
	case settingType == auth.IssuerType:
		i := dsv.Issuer{PolicyItem: item, Kind: dsv.IssuerJWT, Issuer: name(), Keys: "{}", Audience: pick(a, "", "", "", "x", "y")}
		i.EndToEnd = i.Audience != ""
		return auth.IssuerSetting(i)
	case settingType == auth.BindingType:
		b := dsv.Binding{PolicyItem: item, Issuer: name(), Roles: roles, Audiences: []string{"dsv"}, Claims: map[string][]string{"sub": {name()}}}
		a.sometimes(2, func() { b.Claims["email"] = []string{"*@example.com"} }, func() { b.Variables = map[string]string{"team": "team"} })
		b.Audiences = pick(a, b.Audiences, []string{"x"}, []string{"x"}, []string{"y"}, []string{"dsv", "x"})
		a.sometimes(6, func() { b.MaxTTLSeconds = 7200 }, func() { b.PeriodSeconds = 60 })
		return auth.BindingSetting(b)
	case settingType == auth.LogoutType:
		target := pick(a, auth.LogoutTarget{Issuer: name(), Name: name()}, auth.LogoutTarget{Accessor: strings.Repeat(name(), 24)})
		return auth.LogoutSetting(target, uint64(a.IntN(4)))
	}
	return auth.Issue(auth.NewToken(), auth.TokenRequest{Name: "t", Roles: roles})
}

// A node has the digest of the reference after each change of the policy, also after wrong and replayed ones.
func TestRandomPolicy(t *testing.T) { testRandomPolicy(t, core.Options{}, 16) }

// A binding with the shared audience is void there.
func TestRandomPolicyWithOwnAudience(t *testing.T) {
	testRandomPolicy(t, core.Options{OwnAudience: true}, 14)
}

// Logouts, patterns, variables and several roles are void there.
func TestRandomPolicyOfLevel5(t *testing.T) {
	testRandomPolicy(t, core.Options{Level: format.Logouts.Since() - 1}, 14)
}

func testRandomPolicy(t *testing.T, options core.Options, outcomes int) {
	synctest.Test(t, func(t *testing.T) {
		c, a := core.New(t, options), &author{Rand: rand.New(rand.NewPCG(1, 0))}
		node := c.Nodes[0]
		var sent []*metapb.Record
		digests := map[int64][32]byte{}
		for range max(500, 100**seeds) {
			s, err := a.policySetting(node.Rep.Partitions.Tokens().Policy())
			c.Must(err)
			a.sometimes(4, func() { s.Revision++ }, func() { s.Type = auth.RoleType }, func() { s.Id = "0123456789abcdef" })
			record := c.Signed(s)
			sent = append(sent, record)
			a.sometimes(5, func() { record = pick(a, sent...) }, func() { s.Signature[0]++ })
			at := c.Append(commitlog.Control, record)
			time.Sleep(10 * time.Millisecond)
			node.Applied(commitlog.Control, at)
			digests[at] = node.Rep.Partitions.Head(commitlog.Control).Digest
		}
		m, seen := New(commitlog.Control, ""), map[string]int{}
		for _, r := range c.Records(commitlog.Control) {
			verdict, record := m.Apply(r), new(metapb.Record)
			if want, ok := digests[r.Offset]; ok && read(r.Body, record) {
				s := record.GetSetting()
				if want != m.Digest() {
					t.Fatalf("the node has another digest after %v; the reference says %+v", s, verdict)
				}
				seen[fmt.Sprint(s.Type, ", deletes ", len(s.Value) == 0, ", void ", verdict.Void)]++
			}
		}
		if len(seen) < outcomes {
			t.Errorf("some kind of setting never came up: %v", seen)
		}
	})
}
