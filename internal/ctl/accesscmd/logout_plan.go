package accesscmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/audit/inquiry"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
	"github.com/dsvault/dsv/internal/ctl/signing"
)

// logout finds out what a logout must end. Logins are not stored, so only the audit log knows their names.
// What cannot be checked is a doubt and no refusal, since a logout may be urgent.
type logout struct {
	app    *cmdutil.App
	yes    bool
	doubts []string
}

func (l *logout) doubt(format string, args ...any) {
	l.doubts = append(l.doubts, fmt.Sprintf(format, args...))
}

// reportDoubts returns the exit code for a logout that may have missed its logins, unless the user has accepted that.
func (l *logout) reportDoubts() error {
	for _, doubt := range l.doubts {
		l.app.Note("WARNING: %s", doubt)
	}
	if len(l.doubts) == 0 || l.yes {
		return nil
	}
	l.app.Note("a token with the observe and audit rights lets this command check a name. Only if you have made sure yourself, give --yes")
	return exit.Error(exit.Degraded)
}

// plan returns the given target, and then the same caller at the provider's other issuers and in other capitals.
// It refuses a name that has no login at that provider.
func (l *logout) plan(ctx context.Context, given auth.LogoutTarget) (targets []auth.LogoutTarget, _ error) {
	if _, err := auth.LogoutSetting(given, 0); err != nil || given.Accessor != "" {
		return []auth.LogoutTarget{given}, err
	}
	var items []policyfile.Item
	err := signing.KeepOrdinaryToken(l.app)
	if err == nil {
		items, err = signing.PolicyItems(ctx, l.app)
	}
	issuers := policyfile.IssuersIn(items)
	if err != nil || !slices.ContainsFunc(issuers, func(i *dsv.Issuer) bool { return i.Name == given.Issuer }) {
		l.doubt("the issuer could not be looked up, so check that the name is exactly as whoami shows it. " +
			"If this provider has an ordinary and an end-to-end issuer, repeat this for the other")
		return []auth.LogoutTarget{given}, nil
	}
	provider := append([]string{given.Issuer}, issuers.Counterparts(given.Issuer)...)
	others, err := l.checkName(ctx, given.Name, provider, issuers.PossibleCounterparts(given.Issuer))
	for _, name := range append([]string{given.Name}, others...) {
		for _, issuer := range provider {
			targets = append(targets, auth.LogoutTarget{Issuer: issuer, Name: name})
		}
	}
	return targets, err
}

// checkName refuses a name without a login at the issuers of a provider, and returns its other spellings there.
// The similar issuers may belong to that provider too.
func (l *logout) checkName(ctx context.Context, name string, provider, similar []string) (others []string, _ error) {
	const unchecked = "the name was not checked, so it must be exactly as whoami shows it: %v"
	c, seesLogins, err := auditorOf(ctx, l.app)
	if err != nil {
		l.doubt(unchecked, err)
		return nil, nil
	}
	if !seesLogins { // What the caller has done in the token's namespaces still proves the name.
		isOfLogin := func(e dsv.AuditEvent) bool {
			return e.CallerName == name && strings.HasPrefix(e.Caller, auth.LoginPrefix)
		}
		if isKnown, _ := inquiry.HasEvent(ctx, c, dsv.AuditFilter{Caller: name}, isOfLogin); !isKnown {
			l.doubt(unchecked, "this token lacks the audit right on all namespaces")
		}
		return nil, nil
	}
	for _, issuer := range similar {
		if mayBeLive, err := hasLoggedIn(ctx, c, name, time.Now().Add(-auth.MaxTTL), issuer); mayBeLive || err != nil {
			l.doubt("logins through %s are still valid, since that issuer has different key settings. "+
				"If it is the same provider, repeat this with --issuer %[1]s", issuer)
		}
	}
	isKnown, err := hasLoggedIn(ctx, c, name, time.Time{}, provider...)
	if err != nil {
		l.doubt(unchecked, err)
		return nil, nil
	}
	recent := inquiry.RecentLogins(ctx, c)
	names := lists.FilterMap(recent, func(e dsv.AuditEvent) (string, bool) { return e.CallerName, isLoginAt(e, provider) })
	if !isKnown && !l.yes {
		return nil, cmdutil.Usage("nobody was logged out, since the audit log has no login of that name at the issuer " + provider[0] + ": " +
			cmp.Or(lookup.Suggest(name, names), "dsvctl audit list --operation login shows the names and their issuers.") +
			" If both are right and that caller has not logged in, give --yes")
	}
	return inquiry.OtherCapitals(name, names), nil
}

// auditorOf returns the client with which to ask the audit log, and whether its token may see logins.
func auditorOf(ctx context.Context, a *cmdutil.App) (_ *client.Client, seesLogins bool, _ error) {
	observer := signing.Observer(a)
	c, err := observer.Client()
	if err == nil {
		c, err = observer.AuditClient(c)
	}
	if c == nil {
		return nil, false, cmp.Or(err, cmdutil.Usage("in end-to-end mode that needs a second, ordinary token, as in DSV_GATEWAY_TOKEN_FILE"))
	}
	me, err := lookup.Rights(ctx, c)
	return c, me.AllowTree(auth.Audit, auth.Everything) == nil, err
}

func hasLoggedIn(ctx context.Context, c *client.Client, name string, since time.Time, issuers ...string) (bool, error) {
	f := dsv.AuditFilter{Caller: name, Operation: dsv.AuditLogin, Since: since}
	return inquiry.HasEvent(ctx, c, f, func(e dsv.AuditEvent) bool { return e.CallerName == name && isLoginAt(e, issuers) })
}

// isLoginAt goes by the detail of a login's event, which begins with ISSUER/BINDING.
func isLoginAt(e dsv.AuditEvent, issuers []string) bool {
	return e.Outcome == dsv.AuditOK && slices.ContainsFunc(issuers, func(issuer string) bool { return strings.HasPrefix(e.Detail, issuer+"/") })
}
