package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

const (
	// logRetryInterval is the wait between two attempts to reach the log.
	logRetryInterval = 500 * time.Millisecond
	// connectTimeout bounds one attempt.
	connectTimeout = 10 * time.Second
	// inspectInterval is how often the settings of the topics are checked. This is often enough, because a wrong
	// retention setting deletes log records only after a while.
	inspectInterval = 2 * time.Minute
)

// logFollower connects a node's replica to the right generation of the log, and notices when a rebuilt log has replaced
// that generation. It applies no log records: the replica does. All nodes follow the log alike, and none leads.
type logFollower struct {
	client commitlog.Config // how to reach Kafka, as configured when the node started
	// readClient returns how to reach Kafka according to the configuration file as it is now.
	readClient func() (commitlog.Config, error)
	expectNew  bool // see Environment.NewLog
	partitions *partitionCount
	dir        *dataDir
	members    *membership
	seal       *seal
	alarms     *health.Alarms
	logger     *slog.Logger

	noLog atomic.Bool // the node waits for its topics, or for a rebuilt log
}

// hasLog reports whether the node reads a log, or may do so once Kafka answers.
func (f *logFollower) hasLog() bool { return !f.noLog.Load() }

// clientFor returns how to reach a generation of the log on the Kafka with which the node started.
func (f *logFollower) clientFor(g state.Generation) commitlog.Config {
	client := f.client
	client.Generation = g.Number
	client.Partitions = f.partitions.get()
	return client
}

// chooseGeneration returns the generation of the log that st follows. An empty store adopts the newest log. If a switch
// to another log was interrupted, the store is unusable until it has that log's snapshot, so chooseGeneration then
// waits for the log.
func (f *logFollower) chooseGeneration(ctx context.Context, st store.Store) (state.Generation, error) {
	g, hasConfig, err := storedGeneration(ctx, st)
	if err != nil {
		return g, err
	}
	if hasConfig && g.Complete && !f.expectNew {
		_ = state.DropSpool(ctx, st) // A crash can leave a spool. If this fails, the next start tries again.
		return g, nil
	}
	return f.adoptNewest(ctx, st, hasConfig)
}

// storedGeneration returns the generation that st records, and whether st has applied a CONFIG record.
func storedGeneration(ctx context.Context, st store.Store) (g state.Generation, hasConfig bool, err error) {
	err = store.View(ctx, st, func(tx store.Txn) (err error) {
		g, err = state.ReadGeneration(tx)
		if err != nil {
			return err
		}
		_, hasConfig, err = meta.ReadConfig(tx, commitlog.Control)
		return err
	})
	return g, hasConfig, err
}

// adoptNewest loads the snapshot at the start of the newest log into st, and retries until that succeeds. If st had a
// state before and that is still complete, adoptNewest does not wait for a log that is unreachable or has no snapshot:
// the node serves what it has, and watchGenerations tries again later.
func (f *logFollower) adoptNewest(ctx context.Context, st store.Store, hadState bool) (g state.Generation, err error) {
	const waiting = "this node waits for a log that it can follow"
	f.noLog.Store(true)
	defer f.noLog.Store(false)
	f.seal.set("looking for the start of the log; after a change of members, it can take minutes until they have confirmed a checkpoint")

	var last lastError
	for {
		err = f.dir.retryWhileFull(ctx, func() (err error) {
			if err := f.partitions.loadFromLog(ctx, f.client); err != nil {
				return err
			}
			g, err = recovery.Follow(ctx, st, f.clientFor(g), f.logger)
			return err
		})
		permanent := errors.Is(err, meta.ErrTooOld) || errors.Is(err, store.ErrFailed)
		if err == nil || ctx.Err() != nil || permanent {
			return g, err
		}
		unavailable := errors.Is(err, recovery.ErrNoSnapshot) || errors.Is(err, commitlog.ErrUnreachable)
		if unavailable && hadState && g.Complete {
			return g, nil
		}
		if last.set(err) {
			f.logger.Warn(waiting, "err", err)
		}
		f.seal.updateCause(fmt.Errorf("%s: %w", waiting, adviseOnLog(err)))
		sleep.For(ctx, time.Second)
	}
}

// adviseOnLog turns err into a finding if the node would wait for a log until an operator acts.
func adviseOnLog(err error) error {
	if errors.Is(err, recovery.ErrRestoredWithoutLog) {
		return health.StartStalled.Because(err).WithNext("If this is a restore, continue with dsvctl log rebuild.")
	}
	return err
}

// unusableTopics returns the finding about topics that keep the node from connecting.
func unusableTopics(err error, missing bool) *health.Finding {
	f := health.TopicsUnusable.Because(err)
	if missing {
		return f.WithNext("If this is a restore, continue with dsvctl log rebuild. A cluster that has never run needs dsvctl init. " +
			"Otherwise check log.brokers, and the brokers' disks.")
	}
	return f
}

// follow starts rep, connects to the log and lets rep read it. It returns when rep has joined the cluster.
func (f *logFollower) follow(ctx context.Context, l *commitlog.Log, rep *replica.Replica, peers *peer.Peers) error {
	from, err := rep.Cursors()
	if err != nil {
		return err
	}
	rep.Start(peers)
	if err := f.connect(ctx, l, rep, from); err != nil {
		return err
	}
	if err := rep.ReadLog(from); err != nil {
		return err
	}
	for {
		err := rep.Health.Check(health.DelaysStart)
		if err == nil {
			break
		}
		f.seal.updateCause(err)
		if rep.Lifecycle.Err() != nil || !sleep.For(ctx, 20*time.Millisecond) {
			return cmp.Or(rep.Lifecycle.Err(), ctx.Err())
		}
	}
	f.logger.Info("this node follows the log")
	return nil
}

// connect retries until the log answers. It gives up only if the topics exist with wrong settings and rep has
// nothing that the node could serve meanwhile.
func (f *logFollower) connect(
	ctx context.Context, l *commitlog.Log, rep *replica.Replica, from map[dsv.Partition]commitlog.Cursor,
) error {
	defer f.alarms.Clear(health.LogUnreached)
	for {
		attempt, cancel := context.WithTimeout(ctx, connectTimeout)
		err := l.Connect(attempt, from)
		cancel()
		settings, wrongTopics := errors.AsType[*commitlog.SettingsError](err)
		missing := wrongTopics && settings.Missing() != ""
		f.noLog.Store(missing)

		switch {
		case err == nil:
			f.alarms.Clear(health.TopicsUnusable, health.TopicsMissing)
			return nil
		case wrongTopics:
			err = fmt.Errorf("%w; dsvctl init --dir DIR corrects settings, and makes the topics of a new cluster. "+
				"After a restore or a move, the node waits for the new log", err)
			readable := !rep.Health.Has(health.PreventsServing)
			if !missing && !readable {
				return err
			}
			if missing && readable {
				f.alarms.Raise(health.TopicsMissing.Because(errLogGone(settings.Missing())))
				f.alarms.Clear(health.TopicsUnusable, health.LogUnreached)
			} else {
				unusable := unusableTopics(err, missing)
				err = unusable // The seal then shows a fault instead of a step of the start.
				f.alarms.Raise(unusable)
				f.alarms.Clear(health.TopicsMissing, health.LogUnreached)
			}
		case ctx.Err() == nil:
			f.alarms.Raise(health.LogUnreached.Newf("this node has not reached the log since its start: %w", err))
		}

		f.seal.updateCause(fmt.Errorf("the log does not answer: %w", err))
		if !sleep.For(ctx, logRetryInterval) {
			return ctx.Err()
		}
	}
}

// watchTopics checks the settings of the topics now and every inspectInterval, until ctx ends.
func (f *logFollower) watchTopics(ctx context.Context, l *commitlog.Log) {
	for wait := time.Duration(0); sleep.For(ctx, wait); wait = inspectInterval {
		attempt, cancel := context.WithTimeout(ctx, connectTimeout)
		_ = l.Inspect(attempt) // The assessment takes the result from l.ConfigProblem.
		cancel()
	}
}

// errLogGone returns the cause of the alarm about topics that the node no longer reads.
func errLogGone(topics string) error {
	return fmt.Errorf("the log is gone, because these topics were deleted, recreated or closed: %s. "+
		"Writes need a new log (dsvctl log rebuild)", topics)
}

// topicsRefused reports whether the node has found the topics missing or unusable at its start, and still does.
func (f *logFollower) topicsRefused() bool {
	return f.alarms.Has(health.TopicsUnusable, health.TopicsMissing)
}
