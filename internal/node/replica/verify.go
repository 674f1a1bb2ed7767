package replica

import (
	"context"
	"errors"
	"time"

	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// ErrSettingsDamaged means that the settings were damaged and are removed, and that the log is a rebuilt one. Such a log
// begins with a snapshot of the settings, which package recovery must install before New is called again.
var ErrSettingsDamaged = errors.New("replica: the settings on disk were damaged")

// verify checks the metadata at each start.
//
// After a crash the store may lack its newest commits, which does no harm, because the log has them. But it may also
// have lost rows of earlier commits, with a table or a write-ahead log. So the rows of each partition are compared
// with the digest in its head. Settings that do not match their digest are removed, and read from the control topic
// again before the node serves.
func (r *Replica) verify() error {
	for _, p := range r.Partitions.data {
		if err := r.Database.View(func(tx store.Txn) error { return state.VerifyPartition(tx, p.id) }); err != nil {
			return err
		}
	}
	if err := r.Database.View(state.VerifySettings); !errors.Is(err, state.ErrDamaged) {
		return err
	}
	generation, err := Read(r.Database, state.ReadGeneration)
	if err != nil {
		return err
	}
	if err := state.ResetSettings(context.Background(), r.Database.store); err != nil {
		return err
	}
	if generation.Number > 0 {
		return ErrSettingsDamaged
	}
	return nil
}

// verifyLoop verifies the whole store while the node runs, and stops the replica on damage. It sleeps a hundred times
// as long as it has worked, and at least a minute.
func (r *Replica) verifyLoop(ctx context.Context) {
	var took time.Duration
	for sleep.For(ctx, max(time.Minute, 100*took)) {
		began := time.Now()
		err := r.Database.View(func(tx store.Txn) error { return state.Verify(tx, len(r.Partitions.data)) })
		if errors.Is(err, state.ErrDamaged) {
			r.Lifecycle.fail(err)
		}
		took = time.Since(began)
	}
}
