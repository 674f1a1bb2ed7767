package replica

import (
	"context"
	"errors"
	"time"

	"github.com/dsvault/dsv/internal/sleep"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
)

// ErrSettings means that the settings were damaged and are removed. A log that was made anew begins
// with them as a state, which package rescue takes from it.
var ErrSettings = errors.New("replica: the settings on disk were damaged")

// verify checks the metadata at each start. After a crash the store may lack its newest
// commits, which does no harm: the log has them. But it may also have lost rows of earlier
// commits, with a table or a write-ahead log. So the rows of each partition are compared
// with the digest in its head. Settings that do not match theirs are removed, and read from
// the control topic again before the node serves.
func (r *Replica) verify() error {
	for _, p := range r.parts {
		if err := r.View(func(tx store.Txn) error { return state.VerifyPartition(tx, p.id) }); err != nil {
			return err
		}
	}
	if err := r.View(state.VerifySettings); !errors.Is(err, state.ErrDamaged) {
		return err
	}
	g, err := Read(r, state.ReadGeneration)
	if err == nil { // the digest goes first, so that a crash in between is noticed
		err = state.ResetSettings(context.Background(), r.cfg.Store)
	}
	if err == nil && g.Number > 0 {
		err = ErrSettings
	}
	return err
}

// scrubLoop runs Verify while the node runs, and stops it on damage. It rests a hundred times as long as
// it has worked, and a minute at least.
func (r *Replica) scrubLoop(ctx context.Context) {
	for took := time.Duration(0); sleep.For(ctx, max(time.Minute, 100*took)); {
		began := time.Now()
		if err := r.View(func(tx store.Txn) error { return state.Verify(tx, len(r.parts)) }); errors.Is(err, state.ErrDamaged) {
			r.fail(err)
		}
		took = time.Since(began)
	}
}
