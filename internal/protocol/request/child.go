package request

import (
	"cmp"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
)

// Errors of requests about tokens.
var (
	// ErrNoToken is not KindUnauthenticated, because the client would then think that its own token was refused.
	ErrNoToken = dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "there is no such token: it has expired, was revoked, or is mistyped")
	// ErrTokenRef refuses a dsv.TokenRef that has both a token and an accessor, or neither.
	ErrTokenRef = dsv.Invalid("token", "or accessor must be given, but not both")
)

// ChildExpiry returns the fixed expiry of a child token that is made now. parentExpiry is 0 for a parent that never expires.
func ChildExpiry(ttl time.Duration, parentExpiry int64) int64 {
	expiry := time.Now().Add(min(cmp.Or(ttl, auth.DefaultTTL), auth.MaxTTL)).UnixMicro()
	return min(expiry, cmp.Or(parentExpiry, expiry))
}
