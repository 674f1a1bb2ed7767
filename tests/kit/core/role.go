package core

import (
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
)

// Rules reads rules in the form PATTERN=VERB,….
func Rules(texts ...string) (rules []dsv.Rule) {
	for _, text := range texts {
		pattern, verbs, _ := strings.Cut(text, "=")
		rules = append(rules, dsv.Rule{Prefix: pattern, Verbs: strings.Split(verbs, ",")})
	}
	return rules
}

// PutRole replaces the rules of a role, or creates it if it has no id. It returns the role as all nodes then have it.
func (c *Cluster) PutRole(role dsv.PolicyItem, rules []dsv.Rule) dsv.PolicyItem {
	c.T.Helper()
	s, err := auth.RoleSetting(dsv.Role{PolicyItem: role, Rules: rules})
	c.Must(err)
	c.set(s)
	return dsv.PolicyItem{ID: s.Id, Name: role.Name, Revision: s.Revision}
}

// TokenWith creates a role, and returns a token that has it and that all nodes know.
func (c *Cluster) TokenWith(name string, rules []dsv.Rule) (dsv.Secret, dsv.PolicyItem) {
	c.T.Helper()
	role := c.PutRole(dsv.PolicyItem{Name: name}, rules)
	token := auth.NewToken()
	s, err := auth.Issue(token, auth.TokenRequest{Name: name, Roles: []string{name}})
	c.Must(err)
	c.set(s)
	return token.Text(), role
}

func (c *Cluster) set(s *auth.Setting) {
	c.Append(commitlog.Control, c.Signed(s))
	c.WaitSettled(time.Minute)
}
