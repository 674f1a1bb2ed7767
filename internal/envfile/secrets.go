package envfile

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// Secrets is one caller's access to a cluster: in a gateway, or from an end-to-end client.
type Secrets interface {
	// Read answers all questions as of one point in the log.
	Read(ctx context.Context, ns dsv.Namespace, asked []request.ReadQuery, how dsv.Consistency) ([]request.ReadResult, error)
	// Inheritance returns what a namespace has recorded about its layers.
	Inheritance(ctx context.Context, ns dsv.Namespace, how dsv.Consistency) (dsv.Inheritance, error)
	Write(ctx context.Context, ns dsv.Namespace, op dsv.Op, m request.Meta) (dsv.Written, error)
	Batch(ctx context.Context, ns dsv.Namespace, ops []dsv.Op, m request.Meta) (dsv.BatchResult, error)
	// Answered returns the state of one of the caller's idempotency keys.
	Answered(ctx context.Context, ns dsv.Namespace, key string) (request.KeyState, error)
	// Caller returns the caller, for authorizing only these secrets. For a file that only reads there are none.
	// The Caller may then allow every read, provided that Read answers the forbidden ones with auth.ErrDenied.
	Caller(ctx context.Context, secrets []dsv.Path) (Caller, error)
}

// Caller decides which lines of a file are allowed. Each read and write is authorized again where it is served.
type Caller interface {
	// Authorize is called where a refusal is a fault.
	// A refusal with dsv.CodeDenied concerns only its line, and any other the whole file.
	Authorize(verbs auth.Verb, p dsv.Path) error
	// Can is called where the result only selects how the file is processed.
	Can(verbs auth.Verb, p dsv.Path) bool
	String() string
}

// Quota shares the processor and the memory of a node among its callers.
type Quota interface {
	Turn(ctx context.Context) (end func(), _ error)
	Reserve(bytes int) error
}
