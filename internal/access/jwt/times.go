package jwt

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/dsvault/dsv"
)

// Leeway is how far the clocks of an issuer and a node may differ.
const Leeway = time.Minute

// lastSecond is the end of the year 9999.
const lastSecond = 253402300799

// CheckTimes returns the reasons for which the JWT is not valid now. It must have exp. With a maxAge other than 0
// it must also have iat, and be no older.
func (t *Token) CheckTimes(now time.Time, maxAge time.Duration) (faults []dsv.Fault) {
	refuse := func(claim string, reason dsv.Code, format string, args ...any) {
		faults = append(faults, dsv.Fault{Name: claim, Code: reason, Detail: fmt.Sprintf(format, args...)})
	}
	required := map[string]bool{"exp": true, "iat": maxAge > 0}
	for _, claim := range []string{"exp", "nbf", "iat"} {
		value, present := t.Claims[claim]
		at, isTime := numericDate(value)
		ago := now.Sub(at)
		switch {
		case !present && required[claim]:
			refuse(claim, dsv.ReasonClaimMissing, "the JWT has no claim %s, so nothing limits its life", claim)
		case !present:
		case !isTime:
			refuse(claim, dsv.ReasonMalformed, "the JWT's claim %s is not a time in seconds since 1970", claim)
		case claim == "exp" && ago >= Leeway:
			refuse(claim, dsv.ReasonExpired, "the JWT expired %v ago: get a new one", ago.Round(time.Second))
		case claim != "exp" && ago < -Leeway:
			refuse(claim, dsv.ReasonNotYetValid, "the JWT's claim %s lies %v in the future: compare the clocks of issuer and nodes",
				claim, ago.Abs().Round(time.Second))
		case claim == "iat" && maxAge > 0 && ago > maxAge+Leeway:
			refuse(claim, dsv.ReasonTooOld, "the JWT was issued %v ago, and the binding allows %v: get a new one",
				ago.Round(time.Second), maxAge)
		}
	}
	return faults
}

// IssuedAt returns the time of the claim iat, and false if the JWT has none.
func (t *Token) IssuedAt() (time.Time, bool) { return numericDate(t.Claims["iat"]) }

// Expires returns the time of the claim exp, and false if the JWT has none.
func (t *Token) Expires() (time.Time, bool) { return numericDate(t.Claims["exp"]) }

// numericDate reads seconds since 1970, which may have a fraction.
func numericDate(value any) (time.Time, bool) {
	number, _ := value.(json.Number)
	seconds, err := number.Float64()
	if err != nil || seconds < 0 || seconds > lastSecond {
		return time.Time{}, false
	}
	return time.UnixMilli(int64(seconds * 1000)), true
}
