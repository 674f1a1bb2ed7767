package main

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/contexts"
)

// tokenID returns the id of the token that an id or a unique name stands for. Of several nodes two must agree, since
// one in foreign hands could name another token, and so save the one that is to be revoked.
func tokenID(ctx context.Context, a *app, name string) (string, error) {
	if auth.IsID(name) {
		return name, nil
	}
	if output.HasToken(name) {
		return "", usage("revoke takes a token's id or name, not its text. The id is the 16 characters after dsv.")
	}
	if err := KeepOrdinaryToken(a); err != nil {
		return "", err
	}
	observer := Observer(a)
	nodes := slices.Compact(slices.Sorted(slices.Values(a.Settings.Addr)))
	observer.Settings.Once = len(nodes) > 1
	var failed error
	seen := map[string]bool{}
	for _, node := range nodes {
		observer.Settings.Addr = contexts.Addrs{node}
		var ids []string
		c, err := observer.Client()
		if err == nil {
			ids, err = tokensNamed(ctx, c, name)
		}
		if err != nil {
			failed = cmp.Or(failed, err)
			continue
		}
		answer := strings.Join(ids, ", ")
		if seen[answer] || len(nodes) == 1 {
			return onlyToken(name, ids)
		}
		seen[answer] = true
	}
	a.Note("the name could not be looked up, so nothing was revoked. The token's id needs no look-up")
	if failed == nil {
		failed = dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "no two nodes agree on the tokens of that name")
	}
	return "", failed
}

// tokensNamed returns the ids of the tokens with a name. Expired ones count only if there are no others.
func tokensNamed(ctx context.Context, c *client.Client, name string) ([]string, error) {
	tokens, err := c.FindTokens(ctx, "name="+name)
	var active, expired []string
	for _, t := range tokens {
		switch {
		case t.Name != name:
		case !hasExpired(t):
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

func hasExpired(t dsv.Token) bool { return !t.Expires.IsZero() && !t.Expires.After(time.Now()) }

func onlyToken(name string, ids []string) (string, error) {
	switch len(ids) {
	case 0: // Scripts take the exit code for "not found" to mean that the token is gone, and this may be a garbled id.
		return "", usage("no token has the id or the name " + name + ": dsvctl token list shows them. " +
			"Logins and child tokens end with dsvctl access logout")
	case 1:
		return ids[0], nil
	}
	return "", usage(output.Some(len(ids), "token") + " are named " + name + ": name one by its id: " + strings.Join(ids, ", "))
}
