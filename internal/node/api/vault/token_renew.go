package vault

import (
	"cmp"
	"fmt"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// appRoleLifetime is the default lifetime of Vault's AppRole tokens, except that the TTL is shorter.
var appRoleLifetime = auth.Lifetime{Max: auth.DefaultChildMax}

// renewSelf is POST auth/token/renew-self.
func (c *call) renewSelf() error {
	body, err := c.readParams(maxParams)
	if err != nil {
		return err
	}
	return c.renewToken(body, dsv.TokenRef{})
}

// renewToken is POST auth/token/renew. A token with a fixed expiry gets the time that it has left, like a Vault token
// that has reached its maximum TTL. Clients then log in again in time.
func (c *call) renewToken(body *params, ref dsv.TokenRef) error {
	increment := body.duration("increment")
	if body.err != nil {
		return body.err
	}
	bearer, err := c.Gateway.Logins.RenewToken(c.Context(), c.Session, ref.Token, increment)
	if err != nil {
		return err
	}
	token := bearer.Describe()
	switch lease := bearer.Chain.Lease(); {
	case token.TTL == 0:
		return invalid("lease is not renewable")
	case !lease.Renewable():
		c.warn("this token has a fixed expiry, so the renewal has not extended it: " + fixedExpiryAdvice(bearer))
		c.warnIfCapped(increment, token)
	case lease.Periodic:
		c.warnIfCapped(lease.TTL, token)
	case increment != 0 && token.TTL > seconds(increment)+1: // TTL is rounded.
		c.warn("a renewal never shortens a token in DSV: revoke it to end it early")
	default:
		c.warnIfCapped(cmp.Or(increment, lease.TTL), token)
	}
	token.Token = ref.Token
	if ref.Token.Len() == 0 {
		token.Token = c.requestToken()
	}
	return c.sendToken(token, !isChild(bearer))
}

func fixedExpiryAdvice(bearer gateway.Bearer) string {
	if bearer.Chain != nil && !isChild(bearer) {
		return "log in again, or have an administrator give the binding --max-ttl or --period"
	}
	return "auth/token/create makes renewable children"
}

func isChild(bearer gateway.Bearer) bool {
	return bearer.Chain != nil && len(bearer.Chain.Links) > 0
}

func (c *call) warnIfCapped(requested time.Duration, token dsv.Login) {
	if left := time.Duration(token.TTL) * time.Second; requested > left+time.Second { // TTL is rounded.
		c.warn(fmt.Sprintf("TTL of %q exceeded the effective max_ttl of %q; TTL value is capped accordingly", requested, left))
	}
}

// childLifetime reads how long a new child is to last. A child that is not renewable has only a TTL.
func childLifetime(body *params) (lifetime auth.Lifetime, renewable bool, _ error) {
	ttl := body.duration("ttl")
	lease := body.duration("lease") // It must be well-formed even if ttl wins.
	ttl = cmp.Or(ttl, lease)
	period := body.duration("period")
	explicitMax := body.duration("explicit_max_ttl")
	renewable = body.text("renewable") == "" || body.boolean("renewable")
	switch {
	case ttl < 0:
		return lifetime, false, invalid("ttl must be positive")
	case period < 0:
		return lifetime, false, invalid("period must be positive")
	case explicitMax < 0:
		return lifetime, false, invalid("explicit_max_ttl must be positive")
	}
	lifetime.TTL = cmp.Or(period, ttl, explicitMax)
	if explicitMax != 0 {
		lifetime.TTL = min(lifetime.TTL, explicitMax)
	}
	switch {
	case renewable && period != 0:
		lifetime.Periodic = true
		lifetime.Max = explicitMax
	case renewable:
		lifetime.Max = cmp.Or(explicitMax, auth.DefaultChildMax)
	}
	return lifetime, renewable, nil
}

// lifetimeFields returns the fields of a lookup that describe a token's lifetime. A token with a fixed expiry does not
// carry its creation time, so the current time is reported. Clients that add creation_ttl to creation_time then get the
// right expiry.
func lifetimeFields(bearer gateway.Bearer, token dsv.Login) object {
	fields := object{
		"renewable":        token.TTL > 0 && !isChild(bearer), // sendToken has the reason.
		"ttl":              token.TTL,
		"expire_time":      token.Expires,
		"explicit_max_ttl": 0,
		"creation_ttl":     token.TTL,
	}
	created := time.Now()
	if lease := bearer.Chain.Lease(); lease.Renewable() {
		created = time.UnixMicro(bearer.Chain.ExpiresMicros()).Add(-lease.TTL)
		fields["renewable"] = true
		fields["creation_ttl"] = seconds(lease.TTL)
		if !lease.NeverExpires() {
			fields["explicit_max_ttl"] = seconds(time.UnixMicro(lease.HardExpiresMicros).Sub(created))
		}
		if lease.Periodic {
			fields["period"] = seconds(lease.TTL)
		}
	}
	fields["issue_time"] = created.UTC()
	fields["creation_time"] = created.Unix()
	return fields
}

func seconds(d time.Duration) int64 { return int64(d / time.Second) }
