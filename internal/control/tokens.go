package control

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// tokenRows is the key prefix of one kind of tokens. The id follows it.
type tokenRows string

const (
	ActiveTokens tokenRows = "d" + auth.TokenType + ":" // in force
	// RemovedTokens stay for ever. Otherwise a copy of an old record, appended again, would bring a token back.
	RemovedTokens tokenRows = "dremoved-token:"
)

var deterministic = proto.MarshalOptions{Deterministic: true}

func (rows tokenRows) Key(id string) []byte { return []byte(string(rows) + id) }

// Find returns a token, nil if there is none.
func (rows tokenRows) Find(tx store.Txn, id string) (*metapb.Token, error) {
	b, err := store.Value(tx, rows.Key(id))
	if err != nil || b == nil {
		return nil, err
	}
	return DecodeToken(b)
}

// Each calls visit with all tokens in the order of their ids, until it returns an error.
func (rows tokenRows) Each(tx store.Txn, visit func(*metapb.Token) error) error {
	return store.Scan(tx, []byte(rows), func(row store.Row) error {
		t, err := DecodeToken(row.Value)
		if err != nil {
			return err
		}
		return visit(t)
	})
}

func DecodeToken(b []byte) (*metapb.Token, error) {
	t := new(metapb.Token)
	if err := proto.Unmarshal(b, t); err != nil {
		return nil, fmt.Errorf("%w of a token: %w", errRow, err)
	}
	return t, nil
}

// Token returns a token in force or, with its name alone, one that was revoked; nil if there is none.
func Token(tx store.Txn, id string) (*metapb.Token, error) {
	t, err := ActiveTokens.Find(tx, id)
	if t != nil || err != nil {
		return t, err
	}
	return RemovedTokens.Find(tx, id)
}
