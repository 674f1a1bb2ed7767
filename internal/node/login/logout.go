package login

import (
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/jwt"
)

// undatedRefusalPeriod is how long after a logout a JWT without the claim iat is refused. The period must be finite,
// because a logout cannot be deleted.
const undatedRefusalPeriod = 24 * time.Hour

// checkLogout refuses a JWT that may have been issued before the last logout of its caller.
func checkLogout(policy *auth.Policy, issuer *auth.Issuer, name string, t *jwt.Token, now time.Time) error {
	logout := policy.LogoutOf(issuer.Name, name)
	if logout == nil {
		return nil
	}
	at := time.UnixMicro(logout.AtMicros).UTC()
	issued, dated := t.IssuedAt()
	switch {
	case dated && !issued.After(at):
		return refusal(dsv.ReasonLoggedOut, "an administrator has logged %s out at %s, and the JWT is older: get a new one from the issuer",
			name, at.Format(time.RFC3339))
	case !dated && now.Before(at.Add(undatedRefusalPeriod)):
		return refusal(dsv.ReasonLoggedOut, "an administrator has logged %s out, and the JWT has no claim iat that shows it to be newer: "+
			"get one that has it, or wait until %s", name, at.Add(undatedRefusalPeriod).Format(time.RFC3339))
	}
	return nil
}

// firstFinalLogout returns the earliest time of a logout after which checkLogout refuses a JWT until its last use.
func firstFinalLogout(t *jwt.Token, lastUse time.Time) time.Time {
	if issued, dated := t.IssuedAt(); dated {
		return issued
	}
	return lastUse.Add(-undatedRefusalPeriod)
}
