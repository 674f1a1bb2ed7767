package envfile

import (
	"context"
	"errors"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// Request is a .env file, and what to do with it.
type Request struct {
	dsv.EnvRequest
	Namespace dsv.Namespace // stores the enc() values, and is the default for references
	Meta      request.Meta  // of the write; Process sets its preconditions
	MaxValue  int           // bytes of an enc() value; 0 means dsv.MaxValue
	Quota     Quota         // nil if the process serves no other caller

	RendersUnsafe bool // loader variables and secrets with a [dotenv.WrappedFault] are rendered as they are
}

// maxAttempts bounds how often a file is read again because its secrets changed before it was stored.
const maxAttempts = 8

var (
	errChanged = dsv.E(dsv.KindPrecondition, dsv.CodeVersionMismatch,
		"others keep changing the secrets of this file; nothing was stored: try again")
	errKeyUsed = dsv.E(dsv.KindUnprocessable, dsv.CodeIdempotencyReuse,
		"a request under this Idempotency-Key has taken effect already, and the secrets do not match this request; nothing more was stored")
)

// Process stores the enc() values of a file and reads its secret() references, all or none.
//
// Each namespace is read as of one point in the log.
// What is read in the request's own namespace is a precondition of the write, so those reads and the write are atomic.
// An enc() whose secret already has the value changes nothing, so a request can be repeated.
// Both need the verb read on all secrets that the file stores. The caller wipes the values in the result.
func Process(ctx context.Context, secrets Secrets, req Request) (dsv.Env, error) {
	f := &file{Request: req, secrets: secrets}
	err := f.parse(ctx)
	defer f.plan.Wipe()
	if err != nil {
		return dsv.Env{}, err
	}
	if f.caller, err = secrets.Caller(ctx, f.paths()); err != nil {
		return dsv.Env{}, err
	}
	for n := 1; ; n++ {
		out, err := f.try(ctx)
		// errKeyUsed is retried too: the other request may have taken effect just after this one's reads.
		again := errors.Is(err, errChanged) || err == errKeyUsed
		if !again || n == maxAttempts {
			return out, err
		}
	}
}
