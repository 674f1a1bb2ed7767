package control

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// Token returns an active token, or else what RevokedToken returns.
func Token(tx store.Txn, id string) (*metapb.Token, error) {
	t, err := activeTokens.find(tx, id)
	if t != nil || err != nil {
		return t, err
	}
	return RevokedToken(tx, id)
}

// RevokedToken returns the tombstone of a token, or nil if the id was not revoked. A tombstone has the name and the
// creation time of the token; both are zero if no token had the id.
func RevokedToken(tx store.Txn, id string) (*metapb.Token, error) {
	return revokedTokens.find(tx, id)
}

// EachActiveToken calls visit with the active tokens in the order of their ids, until visit returns an error.
func EachActiveToken(tx store.Txn, visit func(*metapb.Token) error) error {
	return activeTokens.each(tx, visit)
}

// ActiveTokenID returns the id in the key of an active token's row, and false for any other key.
func ActiveTokenID(key []byte) (string, bool) { return activeTokens.id(key) }

// RevokedTokenID returns the id in the key of a tombstone, and false for any other key.
func RevokedTokenID(key []byte) (string, bool) { return revokedTokens.id(key) }

// RevokedTokenKey returns the key of a token's tombstone.
func RevokedTokenKey(id string) []byte { return revokedTokens.key(id) }

// tokenRows is the key prefix of one kind of tokens. The id follows it.
type tokenRows string

func (rows tokenRows) key(id string) []byte { return []byte(string(rows) + id) }

func (rows tokenRows) id(key []byte) (string, bool) {
	return strings.CutPrefix(string(key), string(rows))
}

// find returns nil if there is no such token.
func (rows tokenRows) find(tx store.Txn, id string) (*metapb.Token, error) {
	b, err := store.Value(tx, rows.key(id))
	if err != nil || b == nil {
		return nil, err
	}
	return decodeToken(b)
}

func (rows tokenRows) each(tx store.Txn, visit func(*metapb.Token) error) error {
	return store.Scan(tx, []byte(rows), func(row store.Row) error {
		t, err := decodeToken(row.Value)
		if err != nil {
			return err
		}
		return visit(t)
	})
}

func decodeToken(b []byte) (*metapb.Token, error) {
	t := new(metapb.Token)
	if err := proto.Unmarshal(b, t); err != nil {
		return nil, fmt.Errorf("%w of a token: %w", errRow, err)
	}
	return t, nil
}
