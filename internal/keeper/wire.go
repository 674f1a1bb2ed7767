package keeper

import (
	"crypto/sha256"
	"fmt"
	"net/http"
)

// The path and headers of the protocol, see the package comment.
const (
	pathShare = "/v1/share"

	headGeneration = "Dsv-Generation"
	headDigest     = "Dsv-Digest"
	headClaimed    = "Dsv-Claimed"
	headClaim      = "Dsv-Claim"
	headRefuses    = "Dsv-Refuses-Files"
	headTrusts     = "Dsv-Trusts"
	headNode       = "Dsv-Node" // counts without TLS only

	maxHeader = 8 << 10
)

// answer is what a keeper says of a node's share.
type answer struct {
	generation uint64 // of the share that is held; 0 = none
	digest     string // of that share, see digestOf
	claimed    uint64 // the highest generation that was claimed; 0 = none
	claim      string // under which word
	stored     bool   // the share was not held before
	refuses    bool   // see identity.Refuses
	trusts     string // its authorities
	body       []byte // the share: secret, and only where it was asked for
}

// digestOf is SHA-256 of an encoded share in hex. A share is random for the
// greater part, so its digest helps nobody guess it.
func digestOf(share []byte) string { return fmt.Sprintf("%x", sha256.Sum256(share)) }

// refusal is a request that a keeper does not follow: the status of its answer
// and why, as the node tells it.
type refusal struct {
	status int
	why    string
}

func (r refusal) Error() string { return r.why }

var (
	errMalformed = refusal{http.StatusBadRequest, "it finds the request malformed"}
	errNotNode   = refusal{http.StatusForbidden, "it does not take this node's identity"}
	errConflict  = refusal{http.StatusConflict, "it holds another share, generation or claim"}
	errClosed    = refusal{http.StatusServiceUnavailable, "it is stopping"}
	errFull      = refusal{http.StatusInsufficientStorage, "it has no room for another node"}
)
