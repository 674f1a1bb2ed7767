package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store/state"
)

// errLogReplaced stops a node so that Serve restarts it. Either the log was rebuilt, or a snapshot has replaced log
// records that the node lacks.
var errLogReplaced = errors.New("the log now starts at a different point, so this node restarts to follow it")

const (
	// searchInterval is how often a node that has lost the log searches for a rebuilt one.
	searchInterval = 5 * time.Second
	// idleSearchInterval is how often a node searches while its log seems fine. A node that was down may find the old
	// log intact, and not know that it was replaced.
	idleSearchInterval = time.Minute
)

// untilNextSearch returns how long the node waits for its next search. The members' searches are staggered, because
// reads would fail if all members restarted at once.
func (f *logFollower) untilNextSearch(now time.Time) time.Duration {
	// A new node may not have read the CONFIG that names it, or any CONFIG with a member that it knows.
	members := f.members.all()
	rank := max(config.IndexOf(members, f.members.self), 0)
	count := max(len(members), 1)
	at := now.Truncate(searchInterval).Add(searchInterval * time.Duration(rank) / time.Duration(count))
	if !at.After(now) {
		at = at.Add(searchInterval)
	}
	return at.Sub(now)
}

// A restarter restarts the node for another log.
type restarter interface {
	// restartObstacle returns why the node must not restart now, worded to follow "this node", or nil if it may.
	restartObstacle() *health.Finding
	// fail ends the node with a cause.
	fail(error)
}

// watchGenerations fails the node with errLogReplaced once the log was rebuilt, or trimmed past what the node has. If
// the node cannot or must not follow that log, it raises an alarm instead. It runs until ctx ends.
func (f *logFollower) watchGenerations(ctx context.Context, o *openedParts, current state.Generation, node restarter) {
	var searched time.Time
	for sleep.For(ctx, f.untilNextSearch(time.Now())) {
		gone := o.log.GoneTopics() != ""
		if f.followsCurrentLog(o) && !gone && time.Since(searched) < idleSearchInterval {
			continue
		}
		searched = time.Now()
		found, listed, err := f.searchOtherLog(ctx, o, current)
		obstacle := node.restartObstacle()
		refused := f.topicsRefused() && errors.Is(err, commitlog.ErrRefused)

		var alarm *health.Finding
		switch {
		case found && errors.Is(err, recovery.ErrNoSnapshot):
			alarm = health.NewLogUnfollowed.Newf(
				"the log was rebuilt, and this node cannot follow it (%w): run dsvctl log rebuild again", err)
		case ctx.Err() != nil:
		case found && err != nil, gone && !listed, refused:
			alarm = health.NewLogUnfollowed.Newf(
				"this node looks for a rebuilt log, and cannot read it: %w", err)
		case err != nil:
			continue
		case found && obstacle != nil:
			alarm = health.NewLogUnfollowed.Newf(
				"the log was rebuilt, or trimmed past what this node has, and this node %w", obstacle)
		case found:
			node.fail(errLogReplaced)
		}
		if alarm == nil {
			f.alarms.Clear(health.NewLogUnfollowed)
		} else {
			f.alarms.Raise(alarm)
		}
	}
}

// followsCurrentLog reports whether the replica has a CONFIG, and nothing suggests that it reads the wrong log.
func (f *logFollower) followsCurrentLog(o *openedParts) bool {
	if o.rep.Health.Has(health.LogDamaged, health.LeftBehind) {
		return false
	}
	return !f.topicsRefused() && o.rep.Partitions.Config().Epoch > 0
}

// searchOtherLog looks for a newer generation of the log, or for a snapshot in the current one that replaces log
// records which the store lacks. listed reports whether Kafka has listed the generations. If found is true and err is
// not nil, the node could not follow that log, and must stay with its current one.
func (f *logFollower) searchOtherLog(
	ctx context.Context, o *openedParts, current state.Generation,
) (found, listed bool, err error) {
	client, _ := f.nextClient() // A reload logs the faults of the file.
	client.Generation = current.Number
	newest, err := recovery.NewestGeneration(ctx, client, o.rep.Partitions.Config())
	found = newest > current.Number
	listed = err == nil
	switch {
	case found:
		client.Generation = newest
		_, err = recovery.NeedsCheckpoint(ctx, o.store, client)
	case listed && o.rep.Health.Has(health.LogDamaged):
		found, err = recovery.NeedsCheckpoint(ctx, o.store, f.clientFor(current))
	}
	return found, listed, err
}

// nextClient returns how to reach the Kafka on which a rebuilt log would be: the one that the configuration file
// names now. If the file has a fault, it returns the present Kafka together with the error.
func (f *logFollower) nextClient() (commitlog.Config, error) {
	client, err := f.readClient()
	if err != nil {
		return f.clientFor(state.Generation{}), err
	}
	return client, nil
}

// checkLogReachable verifies that client reaches its Kafka and, unless generation is 0, is not denied access to that
// generation's topics. The report names the brokers, the prefix of the topics and their managed settings.
func checkLogReachable(client commitlog.Config, generation int) (recovery.Report, error) {
	ctx, cancel := context.WithTimeout(context.Background(), connectTimeout)
	defer cancel()
	if _, err := commitlog.Generations(ctx, client); err != nil {
		return recovery.Report{}, fmt.Errorf("it does not reach %s: %w", strings.Join(client.Brokers, ","), err)
	}
	if generation > 0 {
		client.Generation = generation
		l, err := commitlog.Open(ctx, client)
		_ = l.Close() // Close accepts nil.
		// Only a refusal counts. Otherwise a broker that hides the topics could keep the old log open.
		if errors.Is(err, commitlog.ErrRefused) {
			return recovery.Report{}, err
		}
	}
	return recovery.Report{Brokers: client.Brokers, Topics: client.Cluster, Managed: client.Managed}, nil
}
