package auditcmd

import (
	"cmp"
	"context"
	"io"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// idleToken is a token of which the audit log has no recent event.
type idleToken struct {
	dsv.Token
	LastUsed dsv.Time `json:"last_used"`
}

// unusedTokens is the result of dsvctl audit unused --tokens.
type unusedTokens struct {
	Tokens []idleToken `json:"tokens"`
	// Unknown has the idle tokens with the right observe. They may read the status or the metrics, which leaves no event.
	Unknown []idleToken `json:"unknown"`
	dsv.AuditCoverage
}

func showUnusedTokens(ctx context.Context, a *cmdutil.App, c *client.Client, since time.Time) error {
	if err := checkSeesAllUses(ctx, a, c); err != nil {
		return err
	}
	found, err := findUnusedTokens(ctx, a, c, since)
	if err != nil {
		return err
	}
	err = a.Print(found, func(w io.Writer) {
		output.Row(w, "ID", "NAME", "CREATED", "EXPIRES", "LAST USED")
		for _, t := range found.Tokens {
			output.Row(w, t.ID, t.Name, output.FormatTime(t.Created), output.FormatTime(t.Expires), output.FormatTime(t.LastUsed))
		}
	})
	for _, t := range found.Unknown {
		a.Note("cannot tell for %q (%s): it may read the status or the metrics, which is not recorded", t.Name, t.ID)
	}
	if len(found.Tokens) > 0 {
		a.Note("before you revoke one: it may be kept for emergencies, or a program may need it at its next start")
	}
	incomplete := reportUnusedCoverage(a, found.AuditCoverage, since, len(found.Tokens))
	return cmp.Or(err, incomplete)
}

// checkSeesAllUses refuses a question that would take a token for unused because its events are hidden.
func checkSeesAllUses(ctx context.Context, a *cmdutil.App, c *client.Client) error {
	if f, err := auditFilter(a, auditFlags{}, ""); err != nil || f.Namespace != "" {
		return cmp.Or(err, cmdutil.Usage("--tokens cannot be combined with -n, since a token may be used in any namespace"))
	}
	me, err := lookup.Rights(ctx, c)
	if err != nil {
		return err
	}
	if hasPartialRights(me, dsv.AuditFilter{}) || me.AllowObserve() != nil {
		return dsv.E(dsv.KindDenied, dsv.CodeDenied,
			"--tokens needs the observe right, and the audit right on all namespaces, since a token may be used in any")
	}
	return nil
}

func findUnusedTokens(ctx context.Context, a *cmdutil.App, c *client.Client, since time.Time) (none unusedTokens, _ error) {
	tokens, err := c.FindTokens(ctx)
	if err != nil {
		return none, err
	}
	policy, err := c.Policy(ctx)
	if err != nil {
		return none, err
	}
	_, coverage, err := lastUse(ctx, c, "")
	if err != nil {
		return none, err
	}
	found := unusedTokens{Tokens: []idleToken{}, Unknown: []idleToken{}}
	tokens = slices.DeleteFunc(tokens, func(t dsv.Token) bool { return t.Created.After(since) })
	slices.SortFunc(tokens, func(x, y dsv.Token) int { return cmp.Or(cmp.Compare(x.Name, y.Name), cmp.Compare(x.ID, y.ID)) })
	count := output.NoteFunc(a.Note).Counter("checked", len(tokens))
	for _, t := range tokens {
		last, covered, err := lastUse(ctx, c, "token:"+t.ID)
		if err != nil {
			return none, err
		}
		if !last.IsZero() && last.Before(since) {
			if last, err = lastRepetition(ctx, c, "token:"+t.ID, last); err != nil {
				return none, err
			}
		}
		count(1)
		coverage = joinCoverage(coverage, covered)
		expiredBefore := !t.Expires.IsZero() && t.Expires.Before(since)
		switch {
		case !last.Before(since):
		case mayObserve(t, policy) && !expiredBefore:
			found.Unknown = append(found.Unknown, idleToken{t, last})
		default:
			found.Tokens = append(found.Tokens, idleToken{t, last})
		}
	}
	found.AuditCoverage = coverageSince(coverage, since)
	return found, nil
}

// lastUse returns the time of a caller's newest event, or zero if it has none, and the coverage of the time since then.
// A refused request counts, since somebody still has the token. Without a caller, it looks at all events.
func lastUse(ctx context.Context, c *client.Client, caller string) (last dsv.Time, coverage dsv.AuditCoverage, _ error) {
	page := dsv.AuditEvents{}
	for first := true; first || page.Next != "" && len(page.Events) == 0; first = false {
		var err error
		if page, err = c.AuditEvents(ctx, dsv.AuditFilter{Caller: caller}, page.Next, 1); err != nil {
			return last, coverage, err
		}
		if err := checkKnowsReads(page.AuditCoverage); err != nil {
			return last, coverage, err
		}
		if first {
			coverage = page.AuditCoverage
		}
		coverage = joinCoverage(coverage, page.AuditCoverage)
	}
	if len(page.Events) > 0 {
		last = page.Events[0].Last
	}
	return last, coverage, nil
}

// lastRepetition returns when a caller has last read a value, if that is after its newest event. The reads of a busy
// caller are counted with an event that began up to a week earlier.
func lastRepetition(ctx context.Context, c *client.Client, caller string, newest dsv.Time) (dsv.Time, error) {
	found, err := c.AuditReads(ctx, dsv.AuditFilter{Caller: caller, Since: newest.Time}, dsv.AuditBySecret)
	for _, use := range found.Reads {
		if use.Last.After(newest.Time) {
			newest = use.Last
		}
	}
	return newest, err
}

// mayObserve reports whether a token has the right observe, by itself or through a role.
func mayObserve(t dsv.Token, policy dsv.Policy) bool {
	verbs := slices.Clone(t.Verbs)
	for _, role := range policy.Roles {
		if slices.Contains(t.Roles, role.Name) && !slices.Contains(t.DeletedRoles, role.Name) {
			verbs = append(verbs, slices.Concat(lists.Map(role.Rules, func(r dsv.Rule) []string { return r.Verbs })...)...)
		}
	}
	return slices.Contains(verbs, auth.Observe.String())
}
