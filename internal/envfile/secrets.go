package envfile

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/request"
)

// Secrets is a cluster as one caller reaches it: in a gateway, or from an end-to-end client.
type Secrets interface {
	// Read answers all questions as of one point in the log.
	Read(ctx context.Context, ns dsv.Namespace, asked []request.Question, how dsv.Consistency) ([]request.Answer, error)
	Write(ctx context.Context, ns dsv.Namespace, op dsv.Op, m request.Meta) (dsv.Written, error)
	Batch(ctx context.Context, ns dsv.Namespace, ops []dsv.Op, m request.Meta) (dsv.BatchResult, error)
	// Answered returns the state of one of the caller's idempotency keys.
	Answered(ctx context.Context, ns dsv.Namespace, key string) (request.KeyState, error)
	// Caller returns the caller, who is then asked only about these secrets. For a file that only reads there are none.
	// The caller may then authorize every read, if Read gives the forbidden ones the answer auth.ErrDenied.
	Caller(ctx context.Context, secrets []dsv.Path) (Caller, error)
}

// Caller tells which lines of a file are allowed. Each read and write is authorized again where it is served.
type Caller interface {
	// Authorize is asked where a refusal is a fault. One with dsv.CodeDenied concerns its line, and any other the file.
	Authorize(verbs auth.Verb, p dsv.Path) error
	// Can is asked where the answer only selects how the file is served.
	Can(verbs auth.Verb, p dsv.Path) bool
	String() string
}

// Quota shares the processor and the memory of a node among its callers.
type Quota interface {
	Turn(ctx context.Context) (end func(), _ error)
	Reserve(bytes int) error
}
