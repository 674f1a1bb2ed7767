package history

import (
	"context"
	"math/rand/v2"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// Random draws an operation on a key; half of them are reads. The caller gives it a value.
func Random(r *rand.Rand, key string) Input {
	in := Input{Key: key}
	switch p := r.IntN(100); {
	case p < 40:
		in.Kind = Get
	case p < 50:
		in.Kind, in.Version = GetVersion, 1+r.Uint64N(12)
	case p < 60:
		in.Kind = Create
	case p < 80:
		in.Kind = Update
	case p < 92:
		in.Kind = Put
	default:
		in.Kind = Delete
	}
	return in
}

// Execute runs one operation through a client that never retries. It returns the outcome and the client's error. An
// error that no request should get counts as Unknown.
func Execute(ctx context.Context, cl *client.Client, p dsv.Path, in Input) (Output, error) {
	var err error
	var wrote dsv.Written
	var found dsv.Found
	value := dsv.SecretOf([]byte(in.Value))
	switch in.Kind {
	case Create:
		wrote, err = cl.Create(ctx, p, value, nil)
	case Update:
		wrote, err = cl.Update(ctx, p, value, nil)
	case Put:
		wrote, err = cl.Put(ctx, p, value, nil)
	case Delete:
		wrote, err = cl.Delete(ctx, p, nil)
	case Get:
		found, err = cl.Get(ctx, p, nil)
	case GetVersion:
		found, err = cl.Get(ctx, p, &dsv.ReadOptions{Version: in.Version})
	}
	if err == nil {
		return Output{Version: max(wrote.Version, found.Version), Value: string(found.Value.Reveal())}, nil
	}
	switch dsv.KindOf(err) {
	case dsv.KindConflict:
		return Output{Outcome: Exists}, err
	case dsv.KindNotFound, dsv.KindGone, dsv.KindPrecondition:
		return Output{Outcome: NotFound}, err
	case dsv.KindUnavailable, dsv.KindTooMany, dsv.KindDiskFull:
		return Output{Outcome: NoEffect}, err
	}
	return Output{Outcome: Unknown}, err
}
