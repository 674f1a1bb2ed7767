package lookup

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/agnivade/levenshtein"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/output"
)

const (
	// loginSearchTime is how long RecentLogins goes back through the audit log.
	loginSearchTime = 10 * time.Second
	// maxSuggested is how many names Suggest offers, and maxTypos by how many characters they may differ.
	maxSuggested = 3
	maxTypos     = 2
)

// HasEvent reports whether an event that a filter selects satisfies a condition. It tries the newest first.
func HasEvent(ctx context.Context, c *client.Client, f dsv.AuditFilter, satisfies func(dsv.AuditEvent) bool) (bool, error) {
	for after, limit := "", dsv.DefaultList; ; limit = dsv.MaxList {
		page, err := c.AuditEvents(ctx, f, after, limit)
		if found := slices.ContainsFunc(page.Events, satisfies); found || err != nil || page.Next == "" {
			return found, err
		}
		after = page.Next
	}
}

// IsCaller reports whether an id or a name is that of a token, even a revoked or unused one, or has an event.
func IsCaller(ctx context.Context, c *client.Client, caller string) (bool, error) {
	is := func(id, name string) bool { return id == caller || name == caller }
	isItsOwn := func(e dsv.AuditEvent) bool { return is(e.Caller, e.CallerName) } // A count for an account matches any name.
	f := dsv.AuditFilter{Caller: caller}
	page, err := c.AuditEvents(ctx, f, "", 1)
	if err != nil || page.IsToken || slices.ContainsFunc(page.Events, isItsOwn) {
		return err == nil, err
	}
	tokens, _ := c.FindTokens(ctx) // A team's token may list what IsToken does not tell it.
	if slices.ContainsFunc(tokens, func(t dsv.Token) bool { return is("token:"+t.ID, t.Name) }) {
		return true, nil
	}
	return HasEvent(ctx, c, f, isItsOwn)
}

// RecentLogins returns the newest logins of the audit log, as many as the client may see and gets in a few seconds.
func RecentLogins(ctx context.Context, c *client.Client) (logins []dsv.AuditEvent) {
	ctx, cancel := context.WithTimeout(ctx, loginSearchTime)
	defer cancel()
	_, _ = HasEvent(ctx, c, dsv.AuditFilter{Operation: dsv.AuditLogin}, func(e dsv.AuditEvent) bool {
		logins = append(logins, e)
		return false
	})
	return logins
}

// CallerNames returns the names of the tokens and recent callers that the client may see, with repetitions.
func CallerNames(ctx context.Context, c *client.Client) []string {
	newest, _ := c.AuditEvents(ctx, dsv.AuditFilter{}, "", dsv.MaxList)
	events := append(RecentLogins(ctx, c), newest.Events...)
	return append(tokenNames(ctx, c), lists.Map(events, func(e dsv.AuditEvent) string { return e.CallerName })...)
}

func tokenNames(ctx context.Context, c *client.Client) []string {
	tokens, _ := c.FindTokens(ctx) // Without them, there is less to suggest.
	return lists.Map(tokens, func(t dsv.Token) string { return t.Name })
}

// TokenAdvice returns a sentence for somebody who has named a token that does not exist.
func TokenAdvice(ctx context.Context, c *client.Client, name string) string {
	return cmp.Or(Suggest(name, tokenNames(ctx, c)), "dsvctl token list shows them.")
}

// OtherCapitals returns the known names that differ from name only in their capitals.
func OtherCapitals(name string, known []string) []string {
	others := lists.FilterMap(known, func(other string) (string, bool) { return other, other != name && strings.EqualFold(other, name) })
	slices.Sort(others)
	return slices.Compact(others)
}

// Suggest returns a question that offers the known names which are nearest to name, or "" if none is near.
// Those in other capitals come first. An address is near to its part before the @.
func Suggest(name string, known []string) string {
	given := strings.ToLower(name)
	distances := map[string]int{}
	for other := range lists.Set(known) {
		lower := strings.ToLower(other)
		local, _, _ := strings.Cut(lower, "@")
		distance := min(levenshtein.ComputeDistance(given, lower), levenshtein.ComputeDistance(given, local)+1)
		if other != name && distance <= maxTypos && distance < len(other) {
			distances[other] = distance
		}
	}
	if len(distances) == 0 {
		return ""
	}
	near := slices.SortedFunc(maps.Keys(distances), func(a, b string) int { return cmp.Or(distances[a]-distances[b], cmp.Compare(a, b)) })
	return "did you mean " + output.Sanitize(strings.Join(near[:min(len(near), maxSuggested)], ", or ")) + "?"
}
