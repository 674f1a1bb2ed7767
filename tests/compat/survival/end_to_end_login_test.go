package survival

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

var endToEndLoginLines = []line{
	{
		name:  "end-to-end issuers, with their mode and audience",
		write: (*cell).endToEndLogin,
		read: func(r *reader) {
			p := r.policy()
			r.note("issuers", p.Issuers, nil)
			if len(p.Bindings) == 0 && r.err == nil { // A restore has deleted it, and the operator creates it again.
				r.set(auth.BindingSetting(r.endToEndBinding()))
			}
			direct := r.endToEnd(r.Endpoint(r.node))
			defer direct.Close()
			login, err := direct.Login(r.ctx, r.endToEndRequest(r.name))
			r.note("a login", login.Name, err)
			_, err = direct.Login(r.ctx, r.endToEndRequest(r.name, "dsv"))
			r.note("two audiences", "log in", err)
		},
		shows: []string{`"end_to_end":true`, "a login: " + subject, "two audiences: 403 login_refused"},
	},
	{
		name:  "end-to-end login tokens",
		write: (*cell).endToEndLogin,
		read: func(r *reader) {
			direct := r.endToEnd(r.Endpoint(r.node))
			defer direct.Close()
			found, err := direct.Get(r.ctx, r.path("K"), nil)
			r.note("pass", "reads "+string(found.Value.Reveal()), err)
			if dsv.KindOf(err) == dsv.KindUnauthenticated {
				r.note("pass is told", dsv.AsError(err).Detail, nil)
			}
		},
		shows: []string{"pass: reads one"},
		lost:  passesEnd,
	},
}

// endToEndLogin makes the secret K, an end-to-end issuer whose audience is the cell's name, and the token end-to-end.
func (c *cell) endToEndLogin() {
	c.put("K", "one")
	c.role()
	c.set(auth.IssuerSetting(dsv.Issuer{
		PolicyItem: dsv.PolicyItem{Name: c.name}, Kind: dsv.IssuerJWT,
		Issuer: c.jwts.URL, Keys: c.jwts.JWKS(), EndToEnd: true, Audience: c.name,
	}))
	c.set(auth.BindingSetting(c.endToEndBinding()))
	direct := c.endToEnd(c.Endpoints()...)
	defer direct.Close()
	c.must(cluster.Retry(c.ctx, waitTimeout, func() error { // Some members may not have the binding yet.
		login, err := direct.Login(c.ctx, c.endToEndRequest(c.name))
		c.tokens["end-to-end"] = login.Token
		return err
	}))
}

func (c *cell) endToEndBinding() dsv.Binding {
	b := c.bindingOf(c.name)
	b.Audiences = []string{c.name}
	return b
}

func (c *cell) endToEndRequest(audiences ...string) dsv.LoginRequest {
	return dsv.LoginRequest{Issuer: c.name, JWT: secret(c.jwts.Sign(issuer.Claims{"aud": audiences, "sub": subject}))}
}
