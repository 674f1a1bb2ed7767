package control

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// checkBounds refuses a setting that a prefix admin may not sign. Both what the setting would store and what it would
// replace must belong to the prefix. [auth.ParseItem] ensures that such a role or binding grants nothing outside it.
func checkBounds(tx store.Txn, prefix auth.Prefix, s *metapb.Setting) error {
	switch s.GetType() {
	case auth.TokenType:
		return checkTokenBounds(tx, prefix, s)
	case auth.RoleType, auth.BindingType:
		return checkItemBounds(tx, prefix, s)
	}
	return outOfBounds(prefix, "it signs only roles, bindings and tokens. Ask an administrator of the cluster")
}

func checkTokenBounds(tx store.Txn, prefix auth.Prefix, s *metapb.Setting) error {
	token := new(metapb.Token)
	if IsRevocation(s) {
		var active bool
		var err error
		token, active, err = activeTokens.Lookup(tx, s.GetId())
		if err != nil || !active || s.GetId() == s.GetAuthor() { // A prefix admin's token may revoke itself, so a leak can be ended at once.
			return err
		}
	} else if proto.Unmarshal(s.GetValue(), token) != nil {
		return errNoToken
	}
	grant, err := auth.FromProto(token)
	if err != nil {
		return err
	}
	if excess := grant.Excess(prefix); excess != "" {
		return outOfBounds(prefix, "it cannot create or revoke a token with "+excess)
	}
	return nil
}

func checkItemBounds(tx store.Txn, prefix auth.Prefix, s *metapb.Setting) error {
	k := itemKindOf(s.GetType())
	errOutside := outOfBounds(prefix, fmt.Sprintf("it signs only a %s that is named %v:NAME", k.Name(), prefix))
	last, exists, err := k.Lookup(tx, s.GetId())
	switch {
	case err != nil:
		return err
	case exists && !prefix.Owns(last.GetName()):
		return errOutside
	case IsRevocation(s):
		return nil
	}
	item, err := itemOf(k, s)
	if err == nil && !prefix.Owns(item.GetName()) {
		return errOutside
	}
	return err
}

func outOfBounds(prefix auth.Prefix, rule string) error {
	return dsv.E(dsv.KindDenied, dsv.CodeAdministration, fmt.Sprintf("the token that signed this manages only %v: %s", prefix, rule))
}
