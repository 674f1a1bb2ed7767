package gateway_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
)

func TestPolicyIsListedInPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		n := c.Nodes[0]
		for _, name := range strings.Split("gfedcba", "") {
			s, err := auth.IssuerSetting(dsv.Issuer{PolicyItem: auth.Item{Name: name}, Kind: dsv.IssuerJWT, Issuer: name, Keys: strings.Repeat(" ", 60<<10)})
			c.Must(err)
			n.Applied(commitlog.Control, c.Append(commitlog.Control, c.Signed(s)))
		}
		session, err := n.Gateway.Auth.Authenticate(t.Context(), c.Token)
		c.Must(err)
		first, next, err := n.Gateway.Access.ListPolicy(t.Context(), session, "")
		c.Must(err)
		second, next, err := n.Gateway.Access.ListPolicy(t.Context(), session, next)
		c.Must(err)
		if len(first.Issuers) != 5 || len(second.Issuers) != 2 || second.Issuers[0].Name != "f" || next != "" {
			t.Errorf("pages of %d and %d, then %q", len(first.Issuers), len(second.Issuers), next)
		}
	})
}

// Nodes of level 3 count all of these as void, so this one must too.
func TestPolicyNeedsItsLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{})
		must := func(s *auth.Setting, err error) *auth.Setting {
			c.Must(err)
			return s
		}
		conf := c.Config()
		conf.Level = 3
		for _, s := range []*auth.Setting{
			must(auth.RoleSetting(dsv.Role{PolicyItem: auth.Item{Name: "r"}, Rules: []dsv.Rule{{Verbs: []string{"read"}}}})),
			must(auth.Issue(auth.NewToken(), auth.TokenRequest{Name: "t", Roles: []string{"r"}})),
			must(auth.Issue(auth.NewToken(), auth.TokenRequest{Name: "t", Prefixes: []string{""}, Verbs: []string{"read", "audit"}})),
			must(auth.Issue(auth.NewToken(), auth.TokenRequest{Name: "t", Prefixes: []string{""}, Verbs: []string{"import"}})),
			must(auth.Issue(auth.NewToken(), auth.TokenRequest{Name: "t", Prefixes: []string{""}, Verbs: []string{"backup"}})),
			auth.Deletion(auth.BindingType, "0123456789abcdef"),
		} {
			err := c.Nodes[0].Rep.Database.View(func(tx store.Txn) error { return control.Validate(tx, conf, c.Signed(s).GetSetting(), 1) })
			if !strings.Contains(fmt.Sprint(err), "dsvctl log upgrade") {
				t.Errorf("%v: %v", s, err)
			}
		}
	})
}
