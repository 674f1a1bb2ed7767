package auth

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"runtime"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

const (
	// chainScheme begins the text of a pass or a child. The secret and the chain follow, in unpadded base64url.
	chainScheme = scheme + "p."
	// maxTextLength is the length that a token's text stays within, unless k endorsements alone make it longer.
	maxTextLength = 1024
)

// ParseSigner returns the signer of any token: a static one, a pass or a child. It does not keep text, and verifies
// only that secret and chain belong together. The error is KindUnauthenticated.
func ParseSigner(cluster string, text []byte) (*Signer, error) {
	encoded, chained := bytes.CutPrefix(bytes.TrimPrefix(text, []byte(dsv.EndToEndPrefix)), []byte(chainScheme))
	if !chained {
		t, err := ParseToken(text)
		if err != nil {
			return nil, err
		}
		defer t.Secret.Wipe()
		return NewSigner(cluster, t), nil
	}
	raw, err := base64.RawURLEncoding.Strict().AppendDecode(nil, encoded)
	defer clear(raw)
	if err != nil || len(raw) < secretSize || base64.RawURLEncoding.EncodedLen(len(raw)) != len(encoded) {
		return nil, errInvalidToken
	}
	chain, err := ParseChain(raw[secretSize:])
	if err != nil {
		return nil, err
	}
	s := NewSigner(cluster, Token{ID: chain.RootID(), Secret: dsv.SecretOf(raw[:secretSize])})
	if s.public != chain.last().Key {
		return nil, errInvalidToken
	}
	s.Chain = chain
	return s, nil
}

// Text returns the token of the chain, whose key is derived from secret. The caller wipes it. Endorsements beyond the
// first k are left out if they would make it longer than 1,024 characters. Further bindings, variable values and
// narrowings are not counted towards that length, so they cost a pass none of its spare endorsements.
func (c *Chain) Text(secret dsv.Secret, k int) dsv.Secret {
	size := len(chainScheme) + base64.RawURLEncoding.EncodedLen(secretSize+len(c.encoded))
	limit := maxTextLength + base64.RawURLEncoding.EncodedLen(len(c.Narrowings()))
	if c.Pass != nil {
		limit += base64.RawURLEncoding.EncodedLen(len(c.Pass.extension()))
	}
	if size > limit && len(c.Endorsements) > k {
		shorter := *c
		shorter.Endorsements = c.Endorsements[:len(c.Endorsements)-1]
		return NewChain(shorter).Text(secret, k)
	}
	raw := slices.Concat(secret.Reveal(), []byte(c.encoded))
	defer clear(raw)
	text := append(make([]byte, 0, size), chainScheme...)
	return dsv.SecretOf(base64.RawURLEncoding.AppendEncode(text, raw))
}

// Child returns the chain of a new child of the signer's token, and its secret, which the caller wipes. restore is
// the id of the cluster's last restore, or "" if it has had none. Child gives the link its key and its signature.
func (s *Signer) Child(restore string, link Link) (*Chain, dsv.Secret, error) {
	parent := s.ownChain()
	if len(parent.Links) == MaxLinks {
		return nil, dsv.Secret{}, dsv.Invalid("token",
			fmt.Sprintf("is a child in generation %d, which can have no children: use one of its ancestors", MaxLinks))
	}
	fresh := NewToken()
	link.Key = fresh.Public()
	accessor := link.accessor(parent.Accessor())
	copy(link.Signature[:], s.sign(proof.Child, linkFields(accessor, restore)...))
	return parent.with(link), fresh.Secret, nil
}

// ownChain returns the chain that the signer's children extend.
func (s *Signer) ownChain() *Chain {
	if s.Chain == nil {
		return NewChain(Chain{Static: s.ID})
	}
	return s.Chain
}

// Revocation returns the signature that revokes a chain: the signer's own, or that of one of its children.
func (s *Signer) Revocation(c *Chain) []byte {
	accessor := c.Accessor()
	return s.sign(proof.Revoke, accessor[:])
}

func (s *Signer) sign(label proof.Label, fields ...[]byte) []byte {
	defer runtime.KeepAlive(s) // Its key is wiped once it is unreachable.
	return proof.Sign(s.key, label, s.cluster, fields...)
}

// JoinAppRole returns the text of the static token dsv.ROLE_ID.SECRET_ID. The caller wipes it.
func JoinAppRole(roleID string, secretID dsv.Secret) (dsv.Secret, error) {
	if !IsID(roleID) {
		return dsv.Secret{}, errInvalidToken
	}
	return dsv.SecretOf(slices.Concat([]byte(scheme+roleID+"."), bytes.TrimSpace(secretID.Reveal()))), nil
}
