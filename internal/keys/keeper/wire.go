package keeper

import (
	"crypto/sha256"
	"fmt"
	"net/http"
)

// The path and headers of the protocol, see the package comment.
const (
	pathShare = "/v1/share"

	headerGeneration = "Dsv-Generation"
	headerDigest     = "Dsv-Digest"
	headerClaimed    = "Dsv-Claimed"
	headerClaim      = "Dsv-Claim"
	headerRefuses    = "Dsv-Refuses-Files"
	headerTrusts     = "Dsv-Trusts"
	headerNode       = "Dsv-Node" // used only without TLS

	maxHeader = 8 << 10
)

// response is a keeper's reply about a node's share.
type response struct {
	generation   uint64 // of the share that is held; 0 = none
	digest       string // of that share, see digestOf
	claimed      uint64 // the highest generation that was claimed; 0 = none
	claim        string // the id of that claim
	stored       bool   // the share was not held before
	rejectsFiles bool   // the keeper cannot use its certificate files: see identity.Source.RejectsFiles
	trustedCAs   string // a summary of the CAs that the keeper trusts
	body         []byte // the secret share, only if the request asked for it
}

// digestOf returns the SHA-256 of an encoded share in hex. A share has enough random bytes that its digest does not
// help to guess it.
func digestOf(share []byte) string { return fmt.Sprintf("%x", sha256.Sum256(share)) }

// refusal is a keeper's rejection of a request: the HTTP status, and the reason as the node reports it.
type refusal struct {
	status int
	reason string
}

func (r refusal) Error() string { return r.reason }

var (
	errMalformed = refusal{http.StatusBadRequest, "it finds the request malformed"}
	errNotNode   = refusal{http.StatusForbidden, "it does not take this node's identity"}
	errConflict  = refusal{http.StatusConflict, "it holds another share, generation or claim"}
	errClosed    = refusal{http.StatusServiceUnavailable, "it is stopping"}
	errFull      = refusal{http.StatusInsufficientStorage, "it has no room for another node"}
)
