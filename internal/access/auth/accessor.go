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

// The checked form has the length and the alphabet of [Accessor.String]. It has check digits in the place of the
// last third.
const (
	checkDigits = accessorSize / 3
	// maxTypos is how many check digits may be wrong in a text that is treated as a mistyped checked form. With more
	// wrong digits, it is treated as an [Accessor.String]. By chance, about one such string in 670,000 comes within
	// maxTypos.
	maxTypos = 2
)

func (a Accessor) checked() string { return withCheckDigits(a.String()) }

// withCheckDigits replaces the last third of short with check digits. short must satisfy IsAccessor. Each of the other
// digits contributes to one check digit.
func withCheckDigits(short string) string {
	const digits = "0123456789abcdef"
	text := []byte(short)
	for i := range checkDigits {
		sum := i + strings.IndexByte(digits, short[i]) + strings.IndexByte(digits, short[checkDigits+i])
		text[2*checkDigits+i] = digits[sum%len(digits)]
	}
	return string(text)
}

// matches reports whether short is one of the accessor's two forms.
func (a Accessor) matches(short string) bool { return short == a.String() || short == a.checked() }

// CheckAccessor takes the short form from [ParseAccessor], and reports whether it has check digits. The error is
// KindInvalid if these show that it is mistyped.
func CheckAccessor(short string) (checked bool, _ error) {
	wrong := 0
	for i, digit := range []byte(withCheckDigits(short)) {
		if digit != short[i] {
			wrong++
		}
	}
	if wrong > 0 && wrong <= maxTypos {
		return false, dsv.Invalid("accessor", "is mistyped, as its check digits show: copy it again")
	}
	return wrong == 0, nil
}

// AccessorText returns the token's [Accessor.String], and for a child a dot and its link in base64url. No node stores
// children, so the link is what lets a parent find one. This is the accessor of an end-to-end token, which its client
// works out itself.
func (c *Chain) AccessorText() string { return c.withLink(c.Accessor().String()) }

// CheckedAccessorText returns the accessor that users see for a token that is not end-to-end.
func (c *Chain) CheckedAccessorText() string { return c.withLink(c.Accessor().checked()) }

func (c *Chain) withLink(short string) string {
	if len(c.Links) == 0 {
		return short
	}
	var b cryptobyte.Builder
	c.last().write(&b)
	return short + "." + base64.RawURLEncoding.EncodeToString(b.BytesOrPanic())
}

// ParseAccessor reads a [Chain.AccessorText] in either form. It returns the digits before the dot, and the link if there is one.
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
	if s.Chain != nil && s.Chain.Accessor().matches(short) {
		return s.Chain, nil
	}
	own := s.ownChain()
	if link == nil || len(own.Links) == MaxLinks || !link.accessor(own.Accessor()).matches(short) {
		return nil, ErrNotParent
	}
	return own.with(*link), nil
}
