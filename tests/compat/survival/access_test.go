package survival

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

var (
	bindingsAreDeleted = loss{page: "operate/restore.md", admits: "A restore deletes all bindings", told: "All bindings are deleted"}
	childrenEnd        = loss{
		page: "operate/restore.md", admits: "All child tokens and AppRole logins end with the restore",
		told: "All child tokens and AppRole logins have ended",
	}
	// A pass rests on the signatures of stores. Its client is told, and logs in again by itself.
	signersAreGone = loss{page: "design/logins.md", admits: "With fewer than k left, it ends", told: "no usable identity"}
	passesEnd      = map[*event]loss{
		crash: signersAreGone, newDisks: signersAreGone, newMembers: signersAreGone, storeMove: signersAreGone,
		restore: bindingsAreDeleted, releaseRestore: bindingsAreDeleted,
	}
)

var accessLines = []line{
	{
		name:  "tokens (a restore needs `--keep-token`)",
		kinds: []string{"record setting", "setting token", "row i:"},
		write: func(c *cell) {
			c.put("K", "one")
			r := c.reads()
			r.TTL = 24 * time.Hour
			c.tokens["token"] = c.issue(r).Text()
		},
		read: func(r *reader) {
			r.try("token")
			found, err := r.api().FindTokens(r.ctx, "name="+r.name)
			r.note("the list", found, err)
		},
		shows: []string{"token: reads one", `"created_by"`},
	},
	{
		name:  "revocations of tokens",
		kinds: []string{"setting removed-token"},
		write: func(c *cell) {
			c.put("K", "one")
			token, err := c.Issue(c.ctx, c.api(), c.reads())
			c.ok(nil, err)
			c.tokens["token"] = token.Text()
			c.child("child", "token")
			c.set(auth.Revocation(token.ID), nil)
		},
		read:  func(r *reader) { r.try("token", "child") },
		shows: []string{"token: 401", "child: 401"},
	},
	{
		name:  "the history of access",
		kinds: []string{"setting change"},
		level: format.History.Since(),
		write: func(c *cell) {
			token, err := c.Issue(c.ctx, c.api(), c.reads())
			c.ok(nil, err)
			c.set(auth.Revocation(token.ID), nil)
		},
		read: func(r *reader) {
			found, err := r.api().ReviewAccess(r.ctx, dsv.ReviewQuery{Target: "/", WithoutUse: true})
			r.note("rights", slices.DeleteFunc(found.Rights, func(h dsv.HeldRight) bool { return h.Name != r.name }), err)
			r.note("verified", found.Verified, nil)
		},
		shows: []string{`"granted_by":"`, `"ended_by":"`, "verified: true"},
	},
	{
		name:  "child tokens and AppRole logins",
		write: (*cell).family,
		read:  func(r *reader) { r.try("child", "grandchild", "approle") },
		shows: []string{"child: reads one", "grandchild: reads one", "approle: reads one"},
		lost:  map[*event]loss{restore: childrenEnd, releaseRestore: childrenEnd},
	},
	{
		name:  "revocations of these, also without the log",
		kinds: []string{"row rjr"},
		write: func(c *cell) {
			c.family()
			c.child("sibling", "parent")
			c.child("nephew", "sibling")
			c.child("offline", "parent")
			c.revoke("child", "nephew", "approle")
			c.must(c.PauseLog())
			c.revoke("offline")
			c.must(c.ResumeLog())
		},
		read: func(r *reader) {
			r.try("parent", "child", "grandchild", "nephew", "approle", "offline")
			// A child that is made now must work, and so shows that not all children are refused.
			r.tokens["new"] = r.childOf(r.tokens["parent"])
			as := r.clientOf(r.tokens["new"], r.Endpoint(r.node))
			defer as.Close()
			found, err := as.Get(r.ctx, r.path("K"), nil)
			r.note("a new child", "reads "+string(found.Value.Reveal()), err)
		},
		shows: []string{
			"parent: reads one", "\nchild: 401", "grandchild: 401", "nephew: 401", "approle: 401", "offline: 401",
			"a new child: reads one",
		},
	},
	{
		name:  "roles",
		kinds: []string{"setting role"},
		write: func(c *cell) {
			c.put("K", "one")
			c.role()
			c.tokens["token"] = c.issue(auth.TokenRequest{Name: c.name, Roles: []string{c.name}}).Text()
		},
		read: func(r *reader) {
			r.try("token")
			r.note("roles", r.policy().Roles, nil)
		},
		shows: []string{"token: reads one", `"revision":1`},
	},
	{
		name: "rules with keys, wildcards and exceptions",
		write: func(c *cell) {
			c.put("K", "one")
			c.put("K2", "two")
			for name, pattern := range map[string]string{"key": c.name + ":K", "wildcard": c.name + ":K2*", "exception": c.name + " except *:K"} {
				role := dsv.Role{PolicyItem: dsv.PolicyItem{Name: c.name + name}, Rules: []dsv.Rule{{Prefix: pattern, Verbs: []string{"read"}}}}
				c.set(auth.RoleSetting(role))
				c.tokens[name] = c.issue(auth.TokenRequest{Name: role.Name, Roles: []string{role.Name}}).Text()
			}
		},
		read: func(r *reader) {
			r.try("key", "wildcard", "exception")
			for _, name := range []string{"key", "wildcard", "exception"} {
				as := r.clientOf(r.tokens[name], r.Endpoint(r.node))
				found, err := as.Get(r.ctx, r.path("K2"), nil)
				r.note(name+" on K2", "reads "+string(found.Value.Reveal()), err)
				as.Close()
			}
		},
		shows: []string{
			"key: reads one", "wildcard: 403", "exception: 403", "key on K2: 403", "wildcard on K2: reads two", "exception on K2: reads two",
		},
	},
	{
		name:  "issuers",
		kinds: []string{"setting issuer"},
		write: func(c *cell) { c.issuer() },
		read:  func(r *reader) { r.note("issuers", r.policy().Issuers, nil) },
		shows: []string{`"discovery_url"`},
	},
	{
		name:  "bindings",
		kinds: []string{"setting binding", "row rjk"},
		write: func(c *cell) { c.binding() },
		read: func(r *reader) {
			r.note("bindings", r.policy().Bindings, nil)
			login, err := r.api().Login(r.ctx, r.loginRequest())
			r.note("a login", login.Caller, err)
		},
		shows: []string{`"audiences"`, "a login: login:"},
		lost:  map[*event]loss{restore: bindingsAreDeleted, releaseRestore: bindingsAreDeleted},
	},
	{
		name:  "temporary bindings, and their ends",
		level: format.Temporary.Since(),
		write: func(c *cell) {
			c.put("K", "one")
			c.role()
			c.grantFor("lasting", 24*time.Hour)
			time.Sleep(time.Until(c.grantFor("ended", 5*time.Second)))
		},
		read:  func(r *reader) { r.try("lasting", "ended") },
		shows: []string{"lasting: reads one", `"reason":"incident"`, "ended: 403"},
		lost:  map[*event]loss{restore: bindingsAreDeleted},
	},
	{
		name:  "deletions of roles, issuers and bindings",
		kinds: []string{"setting removed-item"},
		write: func(c *cell) {
			c.put("K", "one")
			role, from, binding := c.binding()
			c.login("pass")
			c.tokens["token"] = c.issue(auth.TokenRequest{Name: c.name, Roles: []string{c.name}}).Text()
			c.set(auth.Deletion(auth.BindingType, binding), nil)
			c.set(auth.Deletion(auth.IssuerType, from), nil)
			c.set(auth.Deletion(auth.RoleType, role), nil)
		},
		read: func(r *reader) {
			r.try("pass", "token")
			p := r.policy()
			r.note("settings", len(p.Roles)+len(p.Issuers)+len(p.Bindings), nil)
		},
		shows: []string{"pass: 401", "token: 403", "settings: 0"},
	},
	{
		name: "login tokens",
		write: func(c *cell) {
			c.put("K", "one")
			c.binding()
			c.login("pass")
		},
		read:  func(r *reader) { r.try("pass") },
		shows: []string{"pass: reads one"},
		lost:  passesEnd,
	},
	{
		name: "revocations of login tokens",
		write: func(c *cell) {
			c.put("K", "one")
			c.binding()
			c.login("pass")
			c.child("child", "pass")
			c.revoke("pass")
		},
		read:  func(r *reader) { r.try("pass", "child") },
		shows: []string{"pass: 401", "child: 401"},
	},
	{
		name: "several roles of a token",
		write: func(c *cell) {
			c.put("K", "one")
			c.role()
			other := dsv.Role{PolicyItem: dsv.PolicyItem{Name: c.name + "-2"}, Rules: []dsv.Rule{{Prefix: c.name, Verbs: []string{"list"}}}}
			c.set(auth.RoleSetting(other))
			c.tokens["token"] = c.issue(auth.TokenRequest{Name: c.name, Roles: []string{c.name, other.Name}}).Text()
		},
		read:  func(r *reader) { r.try("token") },
		shows: []string{"token: reads one", `"verbs":["list"]`},
	},
	{
		name: "login tokens from several bindings, with variables",
		write: func(c *cell) {
			c.put("K", "one")
			c.issuer()
			for name, rule := range map[string]dsv.Rule{
				c.name + "-1": {Prefix: "{team}", Verbs: []string{"read"}},
				c.name + "-2": {Prefix: c.name, Verbs: []string{"list"}},
			} {
				c.set(auth.RoleSetting(dsv.Role{PolicyItem: dsv.PolicyItem{Name: name}, Rules: []dsv.Rule{rule}}))
				b := c.bindingOf(name)
				b.Variables = map[string]string{"team": "team"}
				c.set(auth.BindingSetting(b))
			}
			jwt := c.jwts.Sign(issuer.Claims{"aud": "survival", "sub": subject, "team": c.name})
			login, err := c.api().Login(c.ctx, dsv.LoginRequest{Issuer: c.name, JWT: secret(jwt)})
			c.ok(nil, err)
			c.tokens["pass"] = login.Token
		},
		read:  func(r *reader) { r.try("pass") },
		shows: []string{"pass: reads one", `"verbs":["list"]`},
		lost:  passesEnd,
	},
	{
		name:  "logouts by an administrator",
		kinds: []string{"setting logout"},
		write: func(c *cell) {
			c.family()
			c.set(auth.LogoutSetting(auth.LogoutTarget{Accessor: c.accessor("child")}, 0))
			c.binding()
			c.login("pass")
			c.tokens["jwt"] = c.loginRequest().JWT
			c.set(auth.LogoutSetting(auth.LogoutTarget{Issuer: c.name, Name: subject}, 0))
		},
		read: func(r *reader) {
			r.try("parent", "child", "grandchild", "pass")
			if len(r.policy().Bindings) == 0 && r.err == nil { // A restore has deleted it, and the operator creates it again.
				r.set(auth.BindingSetting(r.bindingOf(r.name)))
			}
			_, err := r.api().Login(r.ctx, dsv.LoginRequest{Issuer: r.name, JWT: r.tokens["jwt"]})
			if dsv.CodeOf(err) == dsv.CodeLoginRefused {
				r.note("the old JWT", string(dsv.AsError(err).Faults[0].Code), nil)
				return
			}
			r.note("the old JWT", "logs in", err)
		},
		shows: []string{"parent: reads one", "\nchild: 401", "grandchild: 401", "pass: 401", "the old JWT: logged_out"},
	},
	{
		name:  "names of logins in histories",
		kinds: []string{"row mu"},
		write: func(c *cell) {
			c.binding()
			c.login("pass")
			as := c.clientOf(c.tokens["pass"], c.Endpoints()...)
			defer as.Close()
			c.ok(as.Create(c.ctx, c.path("K"), secret("one"), nil))
		},
		read:  func(r *reader) { r.get("secrets/K/versions") },
		shows: []string{subject},
	},
}

const subject = "deploy-job"

// family makes the secret K, and the tokens parent, child, grandchild and approle, which may read it.
func (c *cell) family() {
	c.put("K", "one")
	parent := c.issue(c.reads())
	c.tokens["parent"] = parent.Text()
	c.child("child", "parent")
	c.child("grandchild", "child")
	secretID := strings.Split(string(parent.Text().Reveal()), ".")[2]
	login, err := c.api().LoginAppRole(c.ctx, parent.ID, secret(secretID))
	c.ok(nil, err)
	c.tokens["approle"] = login.Token
}

func (c *cell) child(name, parent string) { c.tokens[name] = c.childOf(c.tokens[parent]) }

func (c *cell) childOf(parent dsv.Secret) dsv.Secret {
	as := c.clientOf(parent, c.Endpoints()...)
	defer as.Close()
	login, err := as.CreateChildToken(c.ctx, auth.MaxTTL)
	c.ok(nil, err)
	return login.Token
}

func (c *cell) revoke(names ...string) {
	for _, name := range names {
		as := c.clientOf(c.tokens[name], c.Endpoints()...)
		c.ok(nil, as.RevokeSelf(c.ctx))
		as.Close()
	}
}

// role, issuer and binding make settings with the cell's name, and return their ids.
func (c *cell) role() string {
	rules := []dsv.Rule{{Prefix: c.name, Verbs: []string{"create", "read"}}}
	return c.set(auth.RoleSetting(dsv.Role{PolicyItem: dsv.PolicyItem{Name: c.name}, Rules: rules}))
}

func (c *cell) issuer() string {
	return c.set(auth.IssuerSetting(dsv.Issuer{
		PolicyItem: dsv.PolicyItem{Name: c.name}, Kind: dsv.IssuerJWT,
		Issuer: c.jwts.URL, DiscoveryURL: c.jwts.URL + issuer.DiscoveryPath, CA: c.jwts.CA,
	}))
}

func (c *cell) binding() (role, from, binding string) {
	role, from = c.role(), c.issuer()
	return role, from, c.set(auth.BindingSetting(c.bindingOf(c.name)))
}

// bindingOf returns a binding of the cell's issuer, which has the name of its role.
func (c *cell) bindingOf(role string) dsv.Binding {
	return dsv.Binding{
		PolicyItem: dsv.PolicyItem{Name: role}, Issuer: c.name, Role: role,
		Audiences: []string{"survival"}, Claims: map[string][]string{"sub": {subject}}, TTLSeconds: 3600,
	}
}

// grantFor makes a token that has the cell's role for some time, and returns the end.
func (c *cell) grantFor(name string, ttl time.Duration) time.Time {
	token := c.issue(auth.TokenRequest{Name: c.name, Prefixes: []string{c.name}, Verbs: []string{"list"}})
	c.tokens[name] = token.Text()
	end := time.Now().Add(ttl)
	c.set(auth.BindingSetting(dsv.Binding{
		PolicyItem: dsv.PolicyItem{Name: c.name + name}, Issuer: auth.TokenIssuer, Token: token.ID, Role: c.name,
		TTLSeconds: int64(ttl.Seconds()), Expires: dsv.Time{Time: end}, Reason: "incident",
	}))
	return end
}

func (c *cell) accessor(name string) string {
	as := c.clientOf(c.tokens[name], c.Endpoints()...)
	defer as.Close()
	who, err := as.WhoAmI(c.ctx)
	c.ok(nil, err)
	short, _, err := auth.ParseAccessor(who.Accessor)
	c.ok(nil, err)
	return short
}

func (c *cell) loginRequest() dsv.LoginRequest {
	claims := issuer.Claims{"aud": "survival", "sub": subject, "job_id": "7"} // From level 8 on, the pass carries this replica.
	return dsv.LoginRequest{Issuer: c.name, Binding: c.name, JWT: secret(c.jwts.Sign(claims))}
}

func (c *cell) login(name string) {
	login, err := c.api().Login(c.ctx, c.loginRequest())
	c.ok(nil, err)
	c.tokens[name] = login.Token
}

// policy returns the roles, issuers and bindings that have the cell's name.
func (r *reader) policy() dsv.Policy {
	p, err := r.api().Policy(r.ctx)
	r.err = errors.Join(r.err, err)
	p.Roles = slices.DeleteFunc(p.Roles, func(i dsv.Role) bool { return i.Name != r.name })
	p.Issuers = slices.DeleteFunc(p.Issuers, func(i dsv.Issuer) bool { return i.Name != r.name })
	p.Bindings = slices.DeleteFunc(p.Bindings, func(i dsv.Binding) bool { return i.Name != r.name })
	return p
}
