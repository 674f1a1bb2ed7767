package gateway

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// The types of package request that the parts of a Gateway take and return.
type (
	Meta       = request.Meta
	ReadQuery  = request.ReadQuery
	ReadResult = request.ReadResult
)

// CheckWrite is [request.CheckWrite] with the session's rights.
func (s *Session) CheckWrite(ns dsv.Namespace, op dsv.Op, m Meta) error {
	return request.CheckWrite(ns, op, m, s.authorizeSecret)
}

// CheckBatch is [request.CheckBatch] with the session's rights.
func (s *Session) CheckBatch(ns dsv.Namespace, ops []dsv.Op, m Meta) error {
	return request.CheckBatch(ns, ops, m, s.authorizeSecret)
}

func (s *Session) authorizeSecret(verbs auth.Verb, path dsv.Path) error {
	return s.Authorize(OnSecret(verbs, path))
}

func (s *Session) author() request.Author {
	mayDestroy := func(path dsv.Path) bool { return s.Can(onMetadata(auth.Destroy, path)) }
	return request.Author{ID: s.Caller.ID, Chain: s.Signer.Chain, MayDestroy: mayDestroy}
}
