package rebuild

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/failure"
	"github.com/dsvault/dsv/internal/operator/logio"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// newLog writes the first records of a rebuilt log.
type newLog struct {
	*commitlog.Log                  // nil before begin
	cfg            commitlog.Config // of the new generation
	used           int              // see setup.Directory.UsedGeneration
	configs        []*metapb.Config // those of the old log
	now            meta.Config      // the newest of them
	clocks         *clocks          // nil before readClocks
}

// begin creates and claims the topics of a generation after cfg.Generation. The caller closes l.Log.
func (l *newLog) begin(ctx context.Context, cfg commitlog.Config, key ed25519.PrivateKey) (err error) {
	l.cfg = cfg
	l.Log, l.cfg.Generation, err = recovery.BeginGeneration(ctx, cfg, l.now, key, l.used)
	return failure.Log("topics", err)
}

// catchUp fixes the snapshots of partitions in which the last log was lost before the nodes had read its first CONFIG.
// It applies the missed CONFIGs to a copy in st, and puts that copy into snapshotIDs and from instead of the nodes.
func (l *newLog) catchUp(ctx context.Context, st store.Store, snapshotIDs []meta.LogStart, from [][]*reported) error {
	for i, same := range from {
		missedConfig := slices.ContainsFunc(same, func(n *reported) bool {
			return n.Generation < l.now.Generation || slices.Contains(n.NotStarted, i)
		})
		if !missedConfig {
			continue
		}
		p := recovery.PartitionAt(i, l.now.Partitions)
		err := copySnapshot(ctx, st, p, same...)
		if err == nil {
			err = state.ApplyMissedConfigs(ctx, st, p, l.configs)
		}
		if err == nil {
			snapshotIDs[i], err = snapshotIDIn(ctx, st, p)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", state.PartitionName(p), err)
		}
		from[i] = copyIn(st, same[0], snapshotIDs)
	}
	return nil
}

// revokeOldTokens revokes the tokens in the settings of a backup, except for those to keep, and appends deletions.
// It must come before anybody sees the first CONFIG of this log, since no token can create others until then.
func (l *newLog) revokeOldTokens(
	ctx context.Context, from *reported, keep []string, deletions []*auth.Setting, key ed25519.PrivateKey,
) error {
	var tokens []string
	err := from.snapshot(ctx, commitlog.Control, func(chunk *metapb.Chunk) error {
		ids, err := state.ValidateChunk(commitlog.Control, chunk, l.configs, l.now, l.cfg.Generation)
		tokens = append(tokens, ids...)
		return err
	})
	if err != nil {
		return fmt.Errorf("the settings that %s sends: %w", from.ID, err)
	}
	tokens = slices.DeleteFunc(tokens, func(id string) bool { return slices.Contains(keep, id) })
	if err := logio.AppendConfigs(ctx, l.Log, logio.ControlOnly(), l.configs...); err != nil { // These make key active.
		return err
	}
	for _, id := range tokens {
		deletions = append(deletions, auth.Revocation(id))
	}
	for _, revocation := range deletions {
		// The signature is for this log only, since the cluster may live on elsewhere.
		auth.SignAs(auth.Operator, key, l.Scope, revocation)
		if err := logio.AppendSetting(ctx, l.Log, revocation); err != nil {
			return err
		}
	}
	return nil
}

// fill writes the CONFIGs up to next, and the snapshots of all partitions. The control topic comes last: with it the
// log is complete, and nodes follow it. settings follow next, and end with that of recovery.Filled.
func (l *newLog) fill(ctx context.Context, next *metapb.Config, settings []*auth.Setting, from [][]*reported) error {
	if err := l.writeConfigs(ctx, next); err != nil {
		return err
	}
	control := len(from) - 1
	g, filling := errgroup.WithContext(ctx)
	for i, same := range from[:control] {
		g.Go(func() error { return l.fillPartition(filling, dsv.Partition(i), same) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	if err := logio.AppendConfigs(ctx, l.Log, logio.ControlOnly(), next); err != nil {
		return err
	}
	for _, s := range settings {
		if err := logio.AppendSetting(ctx, l.Log, s); err != nil {
			return err
		}
	}
	return l.fillPartition(ctx, commitlog.Control, from[control])
}

// writeConfigs writes the CONFIGs of the old log to all partitions, and next to all but the control topic. It fails if
// somebody has put a rival in the place of one of them, since that partition would never accept next or any later
// CONFIG. A practice restore signs a rival even of next.
func (l *newLog) writeConfigs(ctx context.Context, next *metapb.Config) error {
	if err := logio.AppendConfigs(ctx, l.Log, l.Partitions(), l.configs...); err != nil {
		return err
	}
	if err := logio.AppendConfigs(ctx, l.Log, logio.DataPartitions(l.Log), next); err != nil {
		return err
	}

	byEpoch := make([]meta.Config, len(l.configs)+2)
	for i, record := range append(slices.Clip(l.configs), next) {
		byEpoch[i+1], _ = meta.Accept(byEpoch[i], record)
	}
	reader, err := commitlog.Open(ctx, l.cfg)
	if err != nil {
		return failure.Log("topics", err)
	}
	defer func() { _ = reader.Close() }()
	return logio.Scan(ctx, reader, l.Partitions(), func(_ commitlog.Record, m *metapb.Record) (bool, error) {
		if m.GetConfig() != nil && l.isRival(m.GetConfig(), byEpoch) {
			return true, failure.Conflict("the new log", "somebody who has the log key has written an invalid cluster configuration into "+
				"it: block their access to Kafka, and run this again")
		}
		return false, nil
	})
}

// isRival reports whether a partition of this log would accept record instead of one of the CONFIGs in byEpoch, or would
// stop at it.
func (l *newLog) isRival(record *metapb.Config, byEpoch []meta.Config) bool {
	for epoch := 2; epoch < len(byEpoch); epoch++ {
		conf, void := meta.Accept(byEpoch[epoch-1], record)
		if void == meta.VoidTooOld {
			return true
		}
		beginsOtherLog := conf.Starts != nil && conf.Generation != l.cfg.Generation
		if void == "" && !beginsOtherLog && conf.Sum != byEpoch[epoch].Sum {
			return true
		}
	}
	return false
}

// fillPartition writes the snapshot of a partition, which all of same have. If one node fails or sends something else,
// the next is asked.
func (l *newLog) fillPartition(ctx context.Context, p dsv.Partition, same []*reported) error {
	var errs []error
	for _, n := range same {
		err := l.writeSnapshot(ctx, p, n)
		if err == nil || ctx.Err() != nil {
			return err
		}
		errs = append(errs, fmt.Errorf("the state of partition %d that %s sends: %w", p, n.ID, err))
	}
	return errors.Join(errs...)
}

// writeSnapshot validates and writes each chunk of the snapshot that a node sends.
func (l *newLog) writeSnapshot(ctx context.Context, p dsv.Partition, from *reported) error {
	hasConfig := false
	return from.snapshot(ctx, p, func(chunk *metapb.Chunk) error {
		hasConfig = hasConfig || meta.HasConfigRow(p, chunk)
		isLast := len(chunk.GetNextSum()) == 0
		if isLast && !hasConfig {
			return errors.New("it has no cluster configuration, so anybody could supply their own")
		}
		if _, err := state.ValidateChunk(p, chunk, l.configs, l.now, l.cfg.Generation); err != nil {
			return err
		}
		return recovery.Append(ctx, l.Log, &metapb.Record{Body: &metapb.Record_Chunk{Chunk: chunk}}, p)
	})
}
