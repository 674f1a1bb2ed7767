package envfile

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/protocol/request"
)

const (
	maxSteps  = 24 << 20 // of a dotenv.Meter, to parse a file and again to render it
	stepBytes = 4        // of memory, charged for each step
)

var errTooMuchWork = dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge,
	"the file has too many lines, variables, references or bytes of values for a node: "+
		"split it, or use dsvctl env render")

// metered runs work when it is the caller's turn to use the processor.
// It aborts the work when ctx is done, after maxSteps, or when the caller's quota of memory is used up.
// reserved counts the steps whose memory is already reserved, so that repeated work is charged once.
func (f *file) metered(ctx context.Context, reserved *int, work func(dotenv.Meter) error) error {
	if f.Quota != nil {
		end, err := f.Quota.Turn(ctx)
		if err != nil {
			return err
		}
		defer end()
	}
	steps := 0
	return dotenv.Metered(work, func(more int) error {
		steps += more
		switch {
		case steps > maxSteps:
			return errTooMuchWork
		case ctx.Err() != nil:
			return request.ErrTimeout
		case f.Quota == nil:
			return nil
		}
		unreserved := max(0, steps-*reserved)
		*reserved += unreserved
		return f.Quota.Reserve(stepBytes * unreserved)
	})
}
