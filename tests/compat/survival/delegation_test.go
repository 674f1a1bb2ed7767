package survival

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/operator/setup"
)

var delegationLines = []line{
	{
		name: "team admins, with their bounds, roles and tokens",
		write: func(c *cell) {
			c.put("K", "one")
			operator, err := setup.OperatorKey(c.operatorKey)
			c.ok(nil, err)
			lead, member := auth.NewToken(), auth.NewToken()
			appoint, err := auth.Issue(lead, auth.TokenRequest{Name: c.name, Prefixes: []string{c.name}, Verbs: auth.Manage.Names()})
			c.ok(nil, err)
			c.ok(nil, c.signAndSend(c.api(), appoint, func(scope string, s *auth.Setting) { auth.SignAs(auth.Operator, operator, scope, s) }))
			c.ok(nil, c.createRole(c.api(), lead, c.name+":read"))
			grant, err := auth.Issue(member, auth.TokenRequest{Name: c.name, Roles: []string{c.name + ":read"}})
			c.ok(nil, err)
			c.ok(nil, c.signAndSend(c.api(), grant, lead.Sign))
			c.kept = append(c.kept, lead.ID, member.ID)
			c.tokens["lead"] = lead.Text()
			c.tokens["token"] = member.Text()
		},
		read: func(r *reader) {
			r.try("token")
			lead, _ := auth.ParseToken(r.tokens["lead"].Reveal())
			// Only a signer who is entitled learns that the name is taken, so this asks without changing anything.
			r.note("its own role again", "made", r.createRole(r.api(), lead, r.name+":read"))
			r.note("another role", "made", r.createRole(r.api(), lead, r.name))
		},
		shows: []string{"token: reads one", "its own role again: 409", "another role: 403"},
	},
	{
		name: "child tokens with fewer rights",
		write: func(c *cell) {
			c.put("K", "one")
			both := c.reads()
			both.Verbs = []string{"read", "list"}
			as := c.clientOf(c.issue(both).Text(), c.Endpoints()...)
			defer as.Close()
			for _, verb := range both.Verbs {
				child, err := as.CreateChild(c.ctx, dsv.ChildRequest{Life: auth.MaxTTL, Verbs: []string{verb}})
				c.ok(nil, err)
				c.tokens[verb] = child.Token
			}
		},
		read:  func(r *reader) { r.try("read", "list") },
		shows: []string{"read: reads one", "list: 403"},
		lost:  map[*event]loss{restore: childrenEnd, releaseRestore: childrenEnd},
	},
	{
		name: "revocations of children by their parent",
		write: func(c *cell) {
			c.put("K", "one")
			c.tokens["parent"] = c.issue(c.reads()).Text()
			as := c.clientOf(c.tokens["parent"], c.Endpoints()...)
			defer as.Close()
			child, err := as.CreateChild(c.ctx, dsv.ChildRequest{Life: auth.MaxTTL, Verbs: []string{"read"}})
			c.ok(nil, err)
			c.tokens["child"] = child.Token
			c.ok(nil, as.RevokeChild(c.ctx, dsv.TokenRef{Accessor: child.Accessor}))
		},
		read:  func(r *reader) { r.try("parent", "child") },
		shows: []string{"parent: reads one", "child: 401"},
	},
}

// createRole has a prefix admin create a role that reads the cell's namespace.
func (c *cell) createRole(api *client.Client, by auth.Token, name string) error {
	rules := []dsv.Rule{{Prefix: c.name, Verbs: []string{"read"}}}
	s, err := auth.RoleSetting(dsv.Role{PolicyItem: dsv.PolicyItem{Name: name}, Rules: rules})
	if err != nil {
		return err
	}
	return c.signAndSend(api, s, by.Sign)
}

func (c *cell) signAndSend(api *client.Client, s *auth.Setting, sign func(scope string, s *auth.Setting)) error {
	scope, err := api.SettingScope(c.ctx)
	if err != nil {
		return err
	}
	sign(auth.SigningScope(s, scope), s)
	_, err = api.PutSetting(c.ctx, auth.ToAPISetting(s))
	return err
}
