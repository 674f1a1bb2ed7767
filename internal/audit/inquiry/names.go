package inquiry

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// loginSearchTime is how long RecentLogins goes back through the audit log.
const loginSearchTime = 10 * time.Second

// HasEvent reports whether an event that a filter selects satisfies a condition. It tries the newest first.
func HasEvent(ctx context.Context, c Cluster, f dsv.AuditFilter, satisfies func(dsv.AuditEvent) bool) (bool, error) {
	for after, limit := "", dsv.DefaultList; ; limit = dsv.MaxList {
		page, err := c.AuditEvents(ctx, f, after, limit)
		if found := slices.ContainsFunc(page.Events, satisfies); found || err != nil || page.Next == "" {
			return found, err
		}
		after = page.Next
	}
}

// IsCaller reports whether an id or a name is that of a token, even a revoked or unused one, or has an event.
func IsCaller(ctx context.Context, c Cluster, caller string) (bool, error) {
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

// RecentLogins returns the newest logins of the audit log, as many as the asker may see and gets in a few seconds.
func RecentLogins(ctx context.Context, c Cluster) (logins []dsv.AuditEvent) {
	ctx, cancel := context.WithTimeout(ctx, loginSearchTime)
	defer cancel()
	_, _ = HasEvent(ctx, c, dsv.AuditFilter{Operation: dsv.AuditLogin}, func(e dsv.AuditEvent) bool {
		logins = append(logins, e)
		return false
	})
	return logins
}

// CallerNames returns the names of the tokens and recent callers that the asker may see, with repetitions.
func CallerNames(ctx context.Context, c Cluster) []string {
	newest, _ := c.AuditEvents(ctx, dsv.AuditFilter{}, "", dsv.MaxList)
	events := append(RecentLogins(ctx, c), newest.Events...)
	return append(TokenNames(ctx, c), lists.Map(events, func(e dsv.AuditEvent) string { return e.CallerName })...)
}

// OtherCapitals returns the known names that differ from name only in their capitals.
func OtherCapitals(name string, known []string) []string {
	others := lists.FilterMap(known, func(other string) (string, bool) { return other, other != name && strings.EqualFold(other, name) })
	slices.Sort(others)
	return slices.Compact(others)
}

// TokenNames returns the names of the tokens that the asker may see.
func TokenNames(ctx context.Context, c Cluster) []string {
	tokens, _ := c.FindTokens(ctx) // Without them, there is less to suggest.
	return lists.Map(tokens, func(t dsv.Token) string { return t.Name })
}
