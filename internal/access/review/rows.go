package review

import (
	"encoding/hex"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// decode reads a row of the history. The digest of the settings vouches for it.
func decode[T any, P interface {
	*T
	proto.Message
}](row []byte) P {
	m := P(new(T))
	_ = proto.Unmarshal(row, m)
	return m
}

// itemOf returns a dsv.Role, a dsv.Issuer or a dsv.Binding, or nil for an empty row.
func itemOf(row []byte) any {
	item, err := auth.ParseItem(decode[metapb.PolicyItem](row))
	if err != nil {
		return nil
	}
	switch item := item.(type) {
	case *auth.Role:
		return item.Describe()
	case *auth.Issuer:
		return *item
	case *auth.Binding:
		return item.Describe(new(auth.Policy))
	}
	return nil
}

// keyID names a public key by its beginning.
func keyID(key []byte) string { return hex.EncodeToString(key[:min(len(key), 8)]) }

// earliest returns the earlier of two ends. A zero one never comes.
func earliest(a, b dsv.Time) dsv.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a.Time) {
		return b
	}
	return a
}
