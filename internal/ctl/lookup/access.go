package lookup

import (
	"context"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
)

// PolicyItems lists the cluster's roles, issuers and bindings.
func PolicyItems(ctx context.Context, c *client.Client) ([]policyfile.Item, error) {
	policy, err := c.Policy(ctx)
	if err != nil {
		return nil, err
	}
	return policyfile.Items(policy)
}

// Access lists all that decides access: the policy, the tokens and the protected prefixes.
func Access(ctx context.Context, c *client.Client) (auth.Listing, error) {
	policy, err := c.Policy(ctx)
	if err != nil {
		return auth.Listing{}, err
	}
	tokens, err := c.FindTokens(ctx)
	if err != nil {
		return auth.Listing{}, err
	}
	me, err := c.WhoAmI(ctx)
	return auth.Listing{Policy: policy, Tokens: tokens, Protected: me.Protected}, err
}

// Rights returns a caller with the client's rights.
func Rights(ctx context.Context, c *client.Client) (*auth.Caller, error) {
	me, err := c.WhoAmI(ctx)
	return auth.CallerWith(me.Rules), err
}

// TokensNamed returns the ids of the tokens with a name. Expired ones count only if there are no others.
func TokensNamed(ctx context.Context, c *client.Client, name string) ([]string, error) {
	tokens, err := c.FindTokens(ctx, "name="+name)
	var active, expired []string
	for _, t := range tokens {
		switch {
		case t.Name != name:
		case !HasExpired(t):
			active = append(active, t.ID)
		default:
			expired = append(expired, t.ID)
		}
	}
	if len(active) == 0 {
		return expired, err
	}
	return active, err
}

// OnlyToken returns the single id that TokensNamed has found for a name. It refuses none, and several.
func OnlyToken(ctx context.Context, c *client.Client, name string, ids []string) (string, error) {
	switch len(ids) {
	case 0: // Scripts take the exit code for "not found" to mean that the token is gone, and this may be a garbled id.
		return "", cmdutil.Usage("no token has the id or the name " + name + ": " + TokenAdvice(ctx, c, name) +
			" Logins and child tokens end with dsvctl access logout")
	case 1:
		return ids[0], nil
	}
	return "", cmdutil.Usage(output.Pluralize(len(ids), "token") + " are named " + name + ": name one by its id: " + strings.Join(ids, ", "))
}

// HasExpired reports whether a token has expired by this machine's clock.
func HasExpired(t dsv.Token) bool { return !t.Expires.IsZero() && !t.Expires.After(time.Now()) }
