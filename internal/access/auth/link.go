package auth

import (
	"crypto/ed25519"
	"crypto/sha256"
	"slices"
	"strings"

	"golang.org/x/crypto/cryptobyte"

	"github.com/dsvault/dsv"
)

// narrowBit is set in a link's encoded expiry if a Narrowing follows. Nodes of earlier releases read such an expiry as
// negative, and so refuse the token.
const narrowBit = 1 << 63

// labelBit is set in a link's encoded expiry if the link has a label.
const labelBit = 1 << 61

// namespaceBit is set in a Narrowing's encoded verbs if a namespace follows. Nodes of earlier releases read it as an
// unknown verb, and so refuse the token.
const namespaceBit = 1 << 15

// MaxLabel is the length of a child's longest label, in bytes.
const MaxLabel = 128

// CleanLabel replaces each character that a label cannot have by a hyphen.
func CleanLabel(text string) string {
	return strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' {
			return r
		}
		return '-'
	}, text)
}

// Link makes a key the child of the key before it in a chain.
type Link struct {
	Key           [ed25519.PublicKeySize]byte
	ExpiresMicros int64
	Lease         Lease
	Narrowing     Narrowing
	Label         string                      // the display_name of Vault's API, or ""; it names no caller and grants nothing
	Signature     [ed25519.SignatureSize]byte // by the parent, of linkFields
}

// Narrowing says which of its parent's rights a child keeps. The zero Narrowing keeps all.
type Narrowing struct {
	Verbs   Verb     // 0 for all
	RoleIDs []string // sorted; none for all

	Namespace dsv.Namespace `json:",omitzero"` // with all below it; zero for all
}

// IsZero reports whether n keeps all rights.
func (n Narrowing) IsZero() bool { return n.Verbs == 0 && len(n.RoleIDs) == 0 && n.Namespace.IsZero() }

func (n Narrowing) write(b *cryptobyte.Builder) {
	verbs := uint16(n.Verbs)
	if !n.Namespace.IsZero() {
		verbs |= namespaceBit
	}
	b.AddUint16(verbs)
	b.AddUint8LengthPrefixed(func(b *cryptobyte.Builder) {
		for _, id := range n.RoleIDs {
			addID(b, id)
		}
	})
	if !n.Namespace.IsZero() {
		b.AddUint16LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes([]byte(n.Namespace.String())) })
	}
}

// read accepts only a Narrowing that is not zero, with known verbs and with ascending ids.
func (n *Narrowing) read(s *cryptobyte.String) bool {
	var ids cryptobyte.String
	if !s.ReadUint16((*uint16)(&n.Verbs)) || !s.ReadUint8LengthPrefixed(&ids) {
		return false
	}
	for last := ""; !ids.Empty(); {
		var id string
		if !readID(&ids, &id) || id <= last {
			return false
		}
		n.RoleIDs = append(n.RoleIDs, id)
		last = id
	}
	if n.Verbs&namespaceBit != 0 {
		n.Verbs &^= namespaceBit
		var name cryptobyte.String
		if !s.ReadUint16LengthPrefixed(&name) || n.Namespace.UnmarshalText(name) != nil {
			return false
		}
	}
	return !n.IsZero() && n.Verbs&^AllVerbs == 0 && len(n.RoleIDs) <= MaxRoles
}

// writeSigned writes all of a link but its signature.
func (l Link) writeSigned(b *cryptobyte.Builder) {
	b.AddBytes(l.Key[:])
	expiry := uint64(l.ExpiresMicros)
	if !l.Narrowing.IsZero() {
		expiry |= narrowBit
	}
	if l.Label != "" {
		expiry |= labelBit
	}
	l.Lease.writeExpiry(b, expiry)
	if !l.Narrowing.IsZero() {
		l.Narrowing.write(b)
	}
	if l.Label != "" {
		b.AddUint8LengthPrefixed(func(b *cryptobyte.Builder) { b.AddBytes([]byte(l.Label)) })
	}
}

func (l Link) write(b *cryptobyte.Builder) {
	l.writeSigned(b)
	b.AddBytes(l.Signature[:])
}

func (l *Link) read(s *cryptobyte.String) bool {
	var expiry uint64
	if !s.CopyBytes(l.Key[:]) || !l.Lease.readExpiry(s, &expiry) {
		return false
	}
	if expiry&narrowBit != 0 && !l.Narrowing.read(s) {
		return false
	}
	if expiry&labelBit != 0 && !l.readLabel(s) {
		return false
	}
	l.ExpiresMicros = int64(expiry &^ (narrowBit | labelBit))
	return l.Lease.allowsInitialExpiry(l.ExpiresMicros) && s.CopyBytes(l.Signature[:])
}

func (l *Link) readLabel(s *cryptobyte.String) bool {
	var label cryptobyte.String
	ok := s.ReadUint8LengthPrefixed(&label)
	l.Label = string(label)
	return ok && l.Label != "" && len(l.Label) <= MaxLabel && l.Label == CleanLabel(l.Label)
}

// Label returns the label of a child, and "" for any other token, also for a nil Chain.
func (c *Chain) Label() string {
	if c == nil {
		return ""
	}
	return c.last().Label
}

func (l Link) accessor(parent Accessor) Accessor {
	const tag = 3 // It differs from those of the roots.
	b := cryptobyte.NewBuilder(slices.Concat([]byte{tag}, parent[:]))
	l.writeSigned(b)
	return sha256.Sum256(b.BytesOrPanic())
}

// linkFields returns what the parent of a child signs. A cluster that was never restored has no second field, so
// nodes of all versions accept its children.
func linkFields(child Accessor, restore string) [][]byte {
	if restore == "" {
		return [][]byte{child[:]}
	}
	return [][]byte{child[:], []byte(restore)}
}

// Narrowings returns the encoded narrowings of all links, or nil if the token has all rights of its root. Two tokens
// with the same root and the same narrowings have the same rights. A nil Chain has none.
func (c *Chain) Narrowings() []byte {
	if c == nil {
		return nil
	}
	var b cryptobyte.Builder
	for _, l := range c.Links {
		if !l.Narrowing.IsZero() {
			l.Narrowing.write(&b)
		}
	}
	return b.BytesOrPanic()
}
