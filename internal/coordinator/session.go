package coordinator

import (
	"cmp"
	"context"
	"crypto/sha256"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/peer"
)

// Session is an authenticated caller, and what speaks for it to the holders.
type Session struct {
	Caller *auth.Caller
	Signer *auth.Signer
	// Hold is told of memory, in bytes, before a large answer takes it, and may refuse that. It may be nil.
	Hold     func(bytes int) error
	MaxValue int // bytes of a value that Env takes from a text; 0 is dsv.MaxValue
}

// Reserve announces that an answer is about to take so many bytes of memory. It fails if the caller may not have them.
func (s *Session) Reserve(bytes int) error {
	if s.Hold == nil {
		return nil
	}
	return s.Hold(bytes)
}

const (
	// maxSigners is how many callers are remembered at a time.
	maxSigners = 4096
	// keepSigners is how long they are remembered at most. Whoever takes over a node can act for them.
	keepSigners = time.Minute
)

// Authenticate returns the session of whoever presents a token. It reads this
// node's applied settings only.
func (c *Coordinator) Authenticate(_ context.Context, token dsv.Secret) (*Session, error) {
	if err := c.rep.CanAuthenticate(); err != nil {
		return nil, err
	}
	sum, book := sha256.Sum256(token.Reveal()), c.rep.Tokens()
	signer, known := c.signers.Get(sum)
	if !known {
		t, err := auth.ParseToken(token.Reveal())
		if err != nil {
			return nil, err
		}
		defer t.Secret.Wipe()
		signer = auth.NewSigner(c.rep.ClusterID(), t)
	}
	caller, err := book.Authenticate(signer, time.Now().UnixMicro())
	if err != nil {
		return nil, cmp.Or(c.rep.UnknownToken(), err)
	}
	if !known {
		c.keep(sum, signer)
	}
	return &Session{Caller: caller, Signer: signer}, nil
}

// keep remembers a signer: to derive its key takes longer than to read a secret.
func (c *Coordinator) keep(sum [sha256.Size]byte, signer *auth.Signer) {
	c.signers.Add(sum, signer)
	if !c.forgetting.Swap(true) {
		time.AfterFunc(keepSigners, func() {
			c.forgetting.Store(false) // first: one that is added from now on starts the next timer
			c.signers.Purge()
		})
	}
}

func (s *Session) proof(v auth.Verb) peer.Proof {
	return peer.Proof{Caller: s.Signer, Verbs: v, Revision: s.Caller.Revision}
}

// logKinds are the operations of the log that change a secret.
var logKinds = map[dsv.OpKind]metapb.OpKind{
	dsv.OpCreate: metapb.OpKind_CREATE, dsv.OpUpdate: metapb.OpKind_UPDATE, dsv.OpPut: metapb.OpKind_PUT,
	dsv.OpDelete: metapb.OpKind_DELETE, dsv.OpUndelete: metapb.OpKind_UNDELETE, dsv.OpDestroy: metapb.OpKind_DESTROY,
}

// VerbsOf returns the rights that an operation needs, none for one that is not known.
func VerbsOf(kind dsv.OpKind) auth.Verb {
	if kind == dsv.OpGet {
		return auth.Read
	}
	return auth.VerbsOf(logKinds[kind])
}

// CheckWrite refuses a write that the caller may not do or that is incomplete. It looks nothing
// up.
func (s *Session) CheckWrite(ns dsv.Namespace, op dsv.Op, m Meta) error {
	return cmp.Or(m.Check(), s.checkOp(ns, op))
}

func (s *Session) checkOp(ns dsv.Namespace, op dsv.Op) error {
	verbs := VerbsOf(op.Kind)
	if verbs == 0 {
		return dsv.Invalid("op", "must be get, create, update, put, delete, undelete or destroy")
	}
	if _, err := dsv.ParseKey(op.Key.String()); err != nil {
		return err
	}
	if err := s.Caller.Allow(verbs, ns, op.Key); err != nil {
		return err
	}
	switch {
	case op.HasValue() && op.Value.Reveal() == nil:
		return dsv.Invalid("value", `is missing: give "value" (base64) or "text"`)
	case op.Kind == dsv.OpDestroy && op.All && len(op.Versions) > 0:
		return dsv.Invalid("versions", "excludes all: give one of the two")
	case op.Kind == dsv.OpDestroy && !op.All && len(op.Versions) == 0:
		return dsv.Invalid("versions", `is missing: give "versions" or "all": true`)
	}
	last := uint64(0)
	for _, v := range op.Versions {
		if v <= last {
			return dsv.Invalid("versions", "must be numbers from 1 on, ascending and distinct")
		}
		last = v
	}
	return nil
}

// CheckBatch is CheckWrite for operations that are done together. Its errors
// name the operation by its 1-based index.
func (s *Session) CheckBatch(ns dsv.Namespace, ops []dsv.Op, m Meta) error {
	if err := m.Check(); err != nil {
		return err
	}
	if len(ops) == 0 {
		return dsv.Invalid("operations", "is missing or empty")
	}
	seen := make(map[dsv.Key]bool, len(ops))
	size := 0
	for i, op := range ops {
		err := s.checkOp(ns, op)
		size += op.Value.Len()
		switch {
		case err != nil:
		case seen[op.Key]:
			err = dsv.Invalid("key", "appears in two operations: use each key once in a batch")
		case (op.Kind == dsv.OpGet) != (ops[0].Kind == dsv.OpGet):
			err = dsv.Invalid("op", "mixes gets with writes: send two batches")
		case size > dsv.MaxBatchBytes:
			err = &dsv.Error{Kind: dsv.KindTooLarge, Code: dsv.CodeTooLarge, Field: "operations", Detail: "hold more than 4 MiB of values"}
		}
		if err != nil {
			return dsv.AtIndex(err, i+1)
		}
		seen[op.Key] = true
	}
	return nil
}
