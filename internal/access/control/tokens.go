package control

import (
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control/datastore"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

var activeTokens = &kind[*metapb.Token]{
	Type: newType(auth.TokenType, (*metapb.Token).GetId,
		datastore.Text("name", (*metapb.Token).GetName),
		datastore.Set("prefix", indexedPrefixes),
		datastore.Set("verb", (*metapb.Token).GetVerbs),
		datastore.Set("role", indexedRoles),
		datastore.Text("created_by", (*metapb.Token).GetCreatedBy),
		datastore.Time("created", (*metapb.Token).GetCreatedUs),
		datastore.Time("expires", (*metapb.Token).GetExpiresUs),
	),
	part:    activePart,
	validID: auth.IsID,
	parse:   func(t *metapb.Token) (any, error) { return auth.FromProto(t) },
}

// indexedPrefixes returns a token's prefixes for the index. The prefix for all namespaces is "/", as users write it.
func indexedPrefixes(t *metapb.Token) []string {
	var prefixes []string
	for _, prefix := range t.GetPrefixes() {
		if prefix == "" {
			prefix = "/"
		}
		prefixes = append(prefixes, prefix)
	}
	return prefixes
}

// indexedRoles returns a token's roles for the index. A token without a role gets the empty name, so that a query can
// find it.
func indexedRoles(t *metapb.Token) []string {
	if roles := auth.RolesOf(t); len(roles) > 0 {
		return auth.RoleNames(roles)
	}
	return []string{""}
}

// Tokens returns the type of the tokens that are not revoked, for queries. Only Apply may write them.
func Tokens() *datastore.Type[*metapb.Token] { return activeTokens.Type }

// revokedTokens are never deleted. Otherwise a replay of an old record would bring a token back.
var revokedTokens = &kind[*metapb.Token]{
	Type: newType("removed-token", (*metapb.Token).GetId),
	part: revokedPart,
}

// Token returns an active token, or else what RevokedToken returns.
func Token(tx store.Txn, id string) (*metapb.Token, error) {
	t, err := activeTokens.Get(tx, id)
	if t != nil || err != nil {
		return t, err
	}
	return RevokedToken(tx, id)
}

// RevokedToken returns the tombstone of a token, or nil if the id was not revoked. A tombstone has the name and the
// creation time of the token; both are zero if no token had the id.
func RevokedToken(tx store.Txn, id string) (*metapb.Token, error) {
	return revokedTokens.Get(tx, id)
}

// ActiveTokenID returns the id in the key of an active token's row, and false for any other key.
func ActiveTokenID(key []byte) (string, bool) { return activeTokens.IDOfKey(key) }

// RevokedTokenID returns the id in the key of a tombstone, and false for any other key.
func RevokedTokenID(key []byte) (string, bool) { return revokedTokens.IDOfKey(key) }

// RevokedTokenKey returns the key of a token's tombstone.
func RevokedTokenKey(id string) []byte { return revokedTokens.Key(id) }
