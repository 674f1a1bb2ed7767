package auth

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"strings"

	"golang.org/x/crypto/cryptobyte"

	"github.com/dsvault/dsv"
)

// Accessor identifies a pass or a child with all its ancestors. It leaves out the signatures, so the bearer cannot
// escape a revocation by dropping or reordering them.
type Accessor [sha256.Size]byte

// String returns enough of the accessor to tell tokens apart.
func (a Accessor) String() string { return hex.EncodeToString(a[:accessorSize/2]) }

// AccessorText returns what users know as the token's accessor: its [Accessor.String], and for a child a dot and its
// link in base64url. No node stores children, so the link is what lets a parent find one.
func (c *Chain) AccessorText() string {
	if len(c.Links) == 0 {
		return c.Accessor().String()
	}
	var b cryptobyte.Builder
	c.last().write(&b)
	return c.Accessor().String() + "." + base64.RawURLEncoding.EncodeToString(b.BytesOrPanic())
}

// ParseAccessor reads a [Chain.AccessorText]. It returns the [Accessor.String], and the link if there is one.
// The error is KindInvalid.
func ParseAccessor(text string) (short string, link *Link, _ error) {
	malformed := dsv.Invalid("accessor", "is not the accessor of a login or a child token: give all of it, as it was shown")
	short, encoded, hasLink := strings.Cut(text, ".")
	if !IsAccessor(short) {
		return "", nil, malformed
	}
	if !hasLink {
		return short, nil, nil
	}
	raw, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	s := cryptobyte.String(raw)
	link = new(Link)
	if err != nil || !link.read(&s) || !s.Empty() {
		return "", nil, malformed
	}
	return short, link, nil
}

// ErrNotParent refuses a caller who names the accessor of another's token.
var ErrNotParent = &dsv.Error{
	Kind:   dsv.KindDenied,
	Code:   dsv.CodeDenied,
	Detail: "this accessor is not that of a child of the caller's token: use the token that has made the child",
	Err:    ErrExplained,
}

// ChainOf returns the chain of the signer's own token or of one of its children, by the accessor. It does not verify
// the link's signature. The error is KindInvalid or [ErrNotParent].
func (s *Signer) ChainOf(accessor string) (*Chain, error) {
	short, link, err := ParseAccessor(accessor)
	if err != nil {
		return nil, err
	}
	if s.Chain != nil && s.Chain.Accessor().String() == short {
		return s.Chain, nil
	}
	own := s.ownChain()
	if link == nil || len(own.Links) == MaxLinks || link.accessor(own.Accessor()).String() != short {
		return nil, ErrNotParent
	}
	return own.with(*link), nil
}
