package control

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// signerClockLead is how far the clock of the admin who signs a temporary binding may be ahead of the log's.
const signerClockLead = 5 * 60 * dsv.MicrosPerSecond

// errTemporaryUpdate keeps an end from being moved or removed under the same name and reason.
var errTemporaryUpdate = dsv.Invalid("", "a temporary binding is never updated: delete it, or run dsvctl access grant again")

// completeTemporary is completeBinding for a temporary binding at the log time at. Its end is signed as an instant, so a
// node that holds the setting back cannot make the access last longer.
func completeTemporary(tx store.Txn, level format.Level, b *metapb.Binding, at int64) (err error) {
	if err := level.Require(format.Temporary, "temporary access"); err != nil {
		return err
	}
	latest := at + b.GetTtlS()*dsv.MicrosPerSecond + signerClockLead
	if b.GetExpiresUs() <= at || b.GetExpiresUs() > latest {
		return dsv.Invalid("", "the access would be over already, or last longer than its ttl: compare the clocks of this machine and the cluster")
	}
	if b.GetTokenId() != "" {
		b.IssuerId = ""
		err = checkReceivesRoles(tx, b.GetTokenId(), at)
	} else {
		b.IssuerId, err = idOfName(tx, issuers, b.GetIssuer())
	}
	if err != nil {
		return err
	}
	return findRoles(tx, b.GetRole(), &b.RoleId, b.GetRoles(), &b.RoleIds)
}

// checkReceivesRoles refuses a token that could not use a role at the log time at.
func checkReceivesRoles(tx store.Txn, id string, at int64) error {
	token, err := activeTokens.Get(tx, id)
	if err != nil {
		return err
	}
	grant, malformed := auth.FromProto(token)
	if malformed != nil || grant.ExpiresMicros != 0 && grant.ExpiresMicros <= at {
		return dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "the token "+id+" is unknown, revoked or expired: see dsvctl token list")
	}
	if grant.Verbs.SignsOnly() {
		return dsv.Invalid("", "the token "+id+" only signs, and can have no role: name that person's ordinary token")
	}
	return nil
}

// putItem stores a role, an issuer or a binding. A new temporary binding deletes those that have ended, so that there
// are never more rows of them than were in force at one time.
func (s *step) putItem(k *itemKind, item *metapb.PolicyItem) error {
	if auth.IsTemporary(item.GetBinding()) {
		if err := s.deleteEnded(item.GetUpdatedUs()); err != nil {
			return err
		}
	}
	return k.put(s, item)
}

func (s *step) deleteEnded(at int64) error {
	var ended []string
	err := bindings.Each(s.tx, func(item *metapb.PolicyItem) error {
		if b := item.GetBinding(); auth.IsTemporary(b) && b.GetExpiresUs() <= at {
			ended = append(ended, item.GetId())
		}
		return nil
	})
	if err != nil {
		return err
	}
	for _, id := range ended {
		if err := s.deleteItem(bindings, id); err != nil {
			return err
		}
	}
	return nil
}
