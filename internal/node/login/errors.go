package login

import (
	"fmt"
	"time"

	"github.com/dsvault/dsv"
)

var (
	errInvalidToken = dsv.E(dsv.KindUnauthenticated, dsv.CodeUnauthenticated, "the token is wrong, revoked or expired: log in again")

	// errUnendorsed is no refusal, because this node may not have read the JOIN of a signer yet.
	errUnendorsed = unavailable("too few nodes have signed the token, as far as this node has read the log")

	// errMaybeExpired is no refusal either, because this node may have missed a renewal.
	errMaybeExpired = unavailable("the token has expired, as far as this node knows its renewals")

	// errLevelTooLow refuses a token that needs a higher format level than the cluster has. The previous release could
	// not read such a token's notes from the store after a rollback.
	errLevelTooLow = unavailable("this kind of token needs format level 8, which is not enabled as far as this node has read the log")

	errBusy = &dsv.Error{
		Kind:       dsv.KindTooMany,
		Code:       dsv.CodeTooMany,
		Detail:     "too many logins or renewals are under way at this node: try again",
		RetryAfter: time.Second,
	}
)

// refusal returns the error of a login that would be refused again.
func refusal(reason dsv.Code, format string, args ...any) error {
	return dsv.LoginRefused(dsv.Fault{Code: reason, Detail: fmt.Sprintf(format, args...)})
}

// unavailable returns the error of a request that another node, or this one in a moment, may serve.
func unavailable(format string, args ...any) *dsv.Error {
	return &dsv.Error{
		Kind:       dsv.KindUnavailable,
		Code:       dsv.CodeNotReady,
		Detail:     fmt.Sprintf(format, args...),
		RetryAfter: time.Second,
	}
}
