package auth

import (
	"crypto/sha256"
	"slices"

	"golang.org/x/crypto/cryptobyte"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

// MaxLinks is how many generations of children a token can have.
const MaxLinks = 3

// The first byte of an encoded chain says what its root is.
const (
	rootStatic = 1
	rootPass   = 2
)

// Chain is the public part of a token that is not in the log: a pass, or a child of a pass or of a static token. It is
// immutable and well-formed. To know that it is valid, call [TokenSet.VerifyLinks] and [TokenSet.CallerOf], and check
// its endorsements against the members' stores.
type Chain struct {
	Static       string // the id of the static token at the root, if there is no Pass
	Pass         *Pass
	Endorsements []Endorsement
	Links        []Link

	encoded  string
	callerID string
	lineage  []Accessor // of the root, and then of each link
}

// NewChain returns c with its unexported fields computed from the exported ones.
func NewChain(c Chain) *Chain {
	var b cryptobyte.Builder
	if c.Pass != nil {
		b.AddUint8(rootPass)
		b.AddBytes(c.Pass.Bytes())
		c.callerID = c.Pass.CallerID()
	} else {
		b.AddUint8(rootStatic)
		addID(&b, c.Static)
		c.callerID = "token:" + c.Static
	}
	c.lineage = []Accessor{sha256.Sum256(b.BytesOrPanic())}
	addEndorsements(&b, c.Endorsements)
	for _, l := range c.Links {
		l.write(&b)
		c.lineage = append(c.lineage, l.accessor(c.Accessor()))
	}
	c.encoded = string(b.BytesOrPanic())
	return &c
}

// with returns c extended by the link of a child.
func (c *Chain) with(l Link) *Chain {
	child := *c
	child.Links = append(slices.Clip(c.Links), l)
	return NewChain(child)
}

// ParseChain accepts exactly what [Chain.Encoded] returns, and does not keep b. The error is KindUnauthenticated.
func ParseChain(b []byte) (*Chain, error) {
	s := cryptobyte.String(b)
	var c Chain
	if !c.readRoot(&s) || !readEndorsements(&s, &c.Endorsements) || !c.readLinks(&s) {
		return nil, errInvalidToken
	}
	if c.Pass == nil && (len(c.Links) == 0 || len(c.Endorsements) > 0) {
		return nil, errInvalidToken
	}
	return NewChain(c), nil
}

func (c *Chain) readRoot(s *cryptobyte.String) bool {
	var kind uint8
	if s.ReadUint8(&kind) && kind == rootPass {
		c.Pass = new(Pass)
		return c.Pass.read(s)
	}
	return kind == rootStatic && readID(s, &c.Static)
}

func (c *Chain) readLinks(s *cryptobyte.String) bool {
	for !s.Empty() && len(c.Links) < MaxLinks {
		var l Link
		if !l.read(s) {
			return false
		}
		c.Links = append(c.Links, l)
	}
	return s.Empty()
}

// Encoded returns the chain as it travels to other nodes.
func (c *Chain) Encoded() string { return c.encoded }

// CallerID returns the [Caller.ID] of the root, which all its children share.
func (c *Chain) CallerID() string { return c.callerID }

// LoginName returns the name of a caller who has logged in, and "" for a nil Chain or a child of a static token.
func (c *Chain) LoginName() string {
	if c == nil || c.Pass == nil {
		return ""
	}
	return c.Pass.Name
}

// RootID returns the id of the setting that the chain depends on: a binding, or a static token.
func (c *Chain) RootID() string {
	if c.Pass != nil {
		return c.Pass.BindingID
	}
	return c.Static
}

// Accessor returns the accessor of the last token in the chain.
func (c *Chain) Accessor() Accessor { return c.lineage[len(c.lineage)-1] }

// Lineage returns the accessors of the token and of all its ancestors. The caller must not change them.
func (c *Chain) Lineage() []Accessor { return c.lineage }

// ExpiresMicros returns the first microsecond at which the token is expired, unless it is renewed.
func (c *Chain) ExpiresMicros() int64 { return c.last().ExpiresMicros }

// last returns the key and the expiry of the token itself.
func (c *Chain) last() Link { return c.At(len(c.Links)) }

// At returns the key, the initial expiry and the lease of the token at an index of [Chain.Lineage]. For a static token
// at the root, which only the settings know, it returns the zero Link.
func (c *Chain) At(generation int) Link {
	switch {
	case generation > 0:
		return c.Links[generation-1]
	case c.Pass != nil:
		return Link{Key: c.Pass.Key, ExpiresMicros: c.Pass.ExpiresMicros, Lease: c.Pass.Lease}
	}
	return Link{}
}

// UpTo returns the chain of the pass or child at an index of [Chain.Lineage].
func (c *Chain) UpTo(generation int) *Chain {
	ancestor := *c
	ancestor.Links = c.Links[:generation]
	return NewChain(ancestor)
}

// VerifyStatement reports whether statement is the [Signer.Statement] of the token for a store.
func (c *Chain) VerifyStatement(cluster string, statement []byte, store dsv.StoreID) bool {
	key := c.last().Key
	return proof.Verify(key[:], statement, proof.Caller, cluster, []byte(c.RootID()), store[:])
}

// VerifyRevocation reports whether signature is a [Signer.Revocation] of a chain, by its own token or by its parent.
func (s *TokenSet) VerifyRevocation(cluster string, c *Chain, signature []byte) bool {
	accessor := c.Accessor()
	by := func(l Link) bool { return proof.Verify(l.Key[:], signature, proof.Revoke, cluster, accessor[:]) }
	switch n := len(c.Links); {
	case by(c.last()):
		return true
	case n == 0:
		return false
	case n > 1:
		return by(c.Links[n-2])
	}
	root, err := s.rootOf(c, 0)
	return err == nil && by(root)
}

// rootOf returns the key and the expiry of the token at the root of a chain.
func (s *TokenSet) rootOf(c *Chain, nowMicros int64) (Link, error) {
	if c.Pass != nil {
		return c.At(0), nil
	}
	g, err := s.active(c.Static, nowMicros)
	if err != nil || g.Verbs.SignsOnly() {
		return Link{}, errInvalidToken
	}
	return Link{Key: g.Key, ExpiresMicros: g.ExpiresMicros}, nil
}

// VerifyLinks returns nil if each child in the chain was signed by its parent since the cluster's last restore, and its
// hard expiry is no later than its parent's. That stays true until the next restore, since no token ever changes its
// key.
func (s *TokenSet) VerifyLinks(cluster, restore string, c *Chain, nowMicros int64) error {
	root, err := s.rootOf(c, nowMicros)
	if err != nil {
		return err
	}
	return c.verifyLinksFrom(root, cluster, restore)
}

// verifyLinksFrom is VerifyLinks for a root whose key and expiry are given.
func (c *Chain) verifyLinksFrom(parent Link, cluster, restore string) error {
	for i, l := range c.Links {
		outlives := parent.ExpiresMicros != 0 && l.hardExpiry() > parent.hardExpiry()
		fields := linkFields(c.lineage[i+1], restore)
		if outlives || !proof.Verify(parent.Key[:], l.Signature[:], proof.Child, cluster, fields...) {
			return errInvalidToken
		}
		parent = l
	}
	return nil
}

// rootCaller is [TokenSet.CallerOf] with all rights of the chain's root.
func (s *TokenSet) rootCaller(c *Chain, nowMicros int64) (*Caller, error) {
	if nowMicros >= c.HardExpiresMicros() {
		return nil, errInvalidToken
	}
	if s.Policy().HasLoggedOut(c) {
		return nil, errLoggedOut
	}
	if c.Pass == nil {
		g, err := s.active(c.Static, nowMicros)
		if err != nil {
			return nil, err
		}
		caller := s.authenticated(g)
		caller.ExpiresMicros = c.ExpiresMicros()
		return caller, nil
	}
	terms, ok := s.TermsOf(c.Pass)
	if !ok {
		return nil, errInvalidToken
	}
	return terms.Caller(s, c), nil
}
