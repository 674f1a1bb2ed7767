package envfile

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/dotenv"
	"github.com/dsvault/dsv/internal/server/coordinator"
)

const (
	maxSteps  = 24 << 20 // of a dotenv.Meter, to parse a file and again to render it
	stepBytes = 4        // of memory, charged for each step
)

var errTooMuchWork = dsv.E(dsv.KindTooLarge, dsv.CodeTooLarge,
	"the file has too many lines, variables, references or bytes of values for a node: "+
		"split it, or use dsvctl env render")

// metered runs work in the caller's turn at the processor. It stops the work when ctx ends, after maxSteps,
// or when the caller's quota of memory is used up. reserved counts the steps whose memory is reserved
// already, so that work which is repeated is charged once.
func (f *file) metered(ctx context.Context, reserved *int, work func(dotenv.Meter) error) error {
	end, err := f.secrets.Turn(ctx, f.session)
	if err != nil {
		return err
	}
	defer end()
	steps := 0
	return dotenv.Metered(work, func(more int) error {
		steps += more
		switch {
		case steps > maxSteps:
			return errTooMuchWork
		case ctx.Err() != nil:
			return coordinator.ErrLate
		}
		unreserved := max(0, steps-*reserved)
		*reserved += unreserved
		return f.session.Reserve(stepBytes * unreserved)
	})
}
