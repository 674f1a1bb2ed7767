package e2e

import (
	"time"

	"github.com/dsvault/dsv"
)

// The paths of a login, in their order, each with its request and its response. They take POST, and need no caller.
const (
	PathLogin        = "/e2e/login/"         // the prefix of the others
	PathLoginKeys    = PathLogin + "keys"    // Login; a list of jwt.Key.DER
	PathLoginTerms   = PathLogin + "terms"   // Login with a proof for the connection's key; LoginTerms
	PathLoginEndorse = PathLogin + "endorse" // Login with a pass, and a proof for that; the signature of the member's store
)

// MaxLoginBody is the size in bytes that holds the longest JWT, proof and pass.
const MaxLoginBody = 44 << 10

// Login is a step of a login. It never has the JWT's signature.
type Login struct {
	Issuer      string `json:"issuer,omitempty"` // as in dsv.LoginRequest
	Binding     string `json:"binding,omitempty"`
	UnsignedJWT string `json:"unsigned_jwt"`

	Refetch bool   `json:"refetch,omitempty"` // the keys of an earlier response do not verify the JWT
	Key     []byte `json:"key,omitempty"`     // the fingerprint of the issuer's key
	Proof   []byte `json:"proof,omitempty"`
	Pass    []byte `json:"pass,omitempty"`
}

// LoginTerms describes the pass that a JWT can get. Nothing in it depends on the member's clock.
type LoginTerms struct {
	Pass   []byte                `json:"pass"` // see auth.Pass.Bytes; the client replaces its key and its expiry
	TTL    time.Duration         `json:"ttl_ns"`
	Stores map[dsv.NodeID][]byte `json:"stores"` // the id of each member's active store
	Login  dsv.Login             `json:"login"`  // without accessor and expiry
}
