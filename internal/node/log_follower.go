package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/sleep"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/wire"
)

const (
	// logRetry is the pause between two attempts to reach the log.
	logRetry = 500 * time.Millisecond
	// connectFor is how long one attempt takes at most.
	connectFor = 10 * time.Second
	// logPatience is how long a node that starts waits for the log before it serves what it
	// can without.
	logPatience = 3 * time.Second
)

// logConfig returns how to reach a generation of the log, where it was at the start of this node.
func (n *Node) logConfig(g state.Generation) commitlog.Config {
	lc := n.logClient
	lc.Generation = g.Number
	return lc
}

func (n *Node) withKeys(lc commitlog.Config) commitlog.Config {
	lc.Dial, lc.Key, lc.Incarnation, lc.Logger = n.world.Dial, n.logKey, n.inc, n.log
	return lc
}

// generation returns which log the store follows. A store without a state takes the newest log. If the
// node stopped while it was changing to another log, the store is unusable until it has that log's
// state, so the node waits for it.
func (n *Node) generation(ctx context.Context, st store.Store) (g state.Generation, err error) {
	has := false
	err = store.View(ctx, st, func(tx store.Txn) (err error) {
		if g, err = state.ReadGeneration(tx); err == nil {
			_, has, err = meta.ReadConfig(tx, commitlog.Control)
		}
		return err
	})
	if err != nil || has && g.Whole && !n.world.NewLog {
		if err == nil {
			_ = state.DropSpool(ctx, st) // a crash can leave one; the next start tries again
		}
		return g, err
	}
	n.noLog.Store(true)
	defer n.noLog.Store(false)
	n.seal("looking where the log begins; after a change of members it can take minutes until they have confirmed a state there")
	for told := ""; ; {
		err = n.withRoom(ctx, func() (err error) { g, err = recovery.Follow(ctx, st, n.logClient, n.log); return err })
		if err == nil || ctx.Err() != nil || errors.Is(err, meta.ErrTooOld) || errors.Is(err, store.ErrFailed) {
			return g, err
		}
		if has && g.Whole && (errors.Is(err, recovery.ErrNoState) || errors.Is(err, commitlog.ErrUnreachable)) { // it serves what it has, and looks again later
			return g, nil
		}
		if err.Error() != told {
			told = err.Error()
			n.log.Warn("this node waits for a log that it can follow (if the log is lost, dsvctl log rebuild makes one)", "err", err)
		}
		n.waitFor(fmt.Errorf("this node waits for a log that it can follow (if the log is lost, dsvctl log rebuild makes one): %w", err))
		sleep.For(ctx, time.Second)
	}
}

// errNewLog ends a node that has to start again, since the log was made anew, or has a state in the place
// of records that this node lacks.
var errNewLog = errors.New("the log has another beginning than this node knows: it starts again to follow it")

const (
	// lookForLog is how often a node that lost the log looks for one that was made anew.
	lookForLog = 5 * time.Second
	// lookAnyway is how often other nodes look. A node that was off may find the old log and not know that it is old.
	lookAnyway = time.Minute
)

// turn is how long this node waits until it looks again for a new log. The nodes take turns: if all
// restarted at once, nobody could read meanwhile.
func (n *Node) turn(now time.Time) time.Duration {
	i := max(config.IndexOf(n.members(), n.cfg.Node.ID), 0) // a new node may not have read the CONFIG that names it, or any member that it knows
	at := now.Truncate(lookForLog).Add(lookForLog * time.Duration(i) / time.Duration(max(len(n.members()), 1)))
	if !at.After(now) {
		at = at.Add(lookForLog)
	}
	return at.Sub(now)
}

// watchGenerations ends the node with errNewLog if the log was made anew, or trimmed past what the node has.
func (n *Node) watchGenerations(ctx context.Context, o *opened, now state.Generation) {
	for looked := (time.Time{}); sleep.For(ctx, n.turn(time.Now())); {
		gone := logGone(o.log.Gone())
		n.alarms.set("log gone", gone)
		if cmp.Or(o.rep.CheckPartitions(), o.rep.LeftBehind()) == nil && gone == "" && !n.alarms.has("log") && o.rep.Config().Epoch > 0 && time.Since(looked) < lookAnyway {
			continue
		}
		looked = time.Now()
		lc, _ := n.nextLog() // a SIGHUP logs the faults of the file
		lc.Generation = now.Number
		newest, err := recovery.Newer(ctx, lc, o.rep.Config())
		other, blind := newest > now.Number, err != nil
		if other { // it leaves its log only for one that it can follow
			lc.Generation = newest
			_, err = recovery.Behind(ctx, o.store, lc)
		} else if err == nil && o.rep.CheckPartitions() != nil {
			other, err = recovery.Behind(ctx, o.store, n.logConfig(now))
		}
		alarm := ""
		switch why := n.keptBack(); {
		case other && errors.Is(err, recovery.ErrNoState):
			alarm = "the log was made anew, and this node cannot follow it (" + err.Error() + "): run dsvctl log rebuild again"
		case ctx.Err() != nil:
		case err != nil && other, blind && gone != "", n.alarms.has("log") && errors.Is(err, commitlog.ErrRefused):
			alarm = "this node looks for a log that was made anew, and cannot read it: " + err.Error()
		case err != nil:
			continue
		case other && why != "":
			alarm = "the log was made anew, or trimmed past what this node has, and this node " + why
		case other:
			n.fail(errNewLog)
		}
		if n.alarms.set("new log", alarm) { // it answers no status once k others follow the new log
			n.log.Error(alarm)
		}
	}
}

// keptBack tells why this node does not start again for a new log now, in words that follow its name; "" if it does.
func (n *Node) keptBack() string {
	switch {
	case n.diskless(): // its process may have the last shards of some secrets
		return `does not start again for it, since it would come back empty: see "A store was deleted" in docs/OPERATIONS.md`
	case n.lacksKeepers() > 0:
		return "follows it once enough keepers hold its root key: start the keepers"
	case n.tooFull() != nil: // it could store nothing of the new log, and would stop to serve reads
		return "follows it once its disk has room"
	}
	return n.refusal()
}

// inspectEvery is how often a node asks whether somebody has changed the topics: a retention loses
// the log after a while.
const inspectEvery = 2 * time.Minute

func (n *Node) watchTopics(ctx context.Context, l *commitlog.Log) {
	for wait := time.Duration(0); sleep.For(ctx, wait); wait = inspectEvery {
		attempt, cancel := context.WithTimeout(ctx, connectFor)
		err := l.Inspect(attempt)
		cancel()
		if why := l.Wrong(); err != nil && why != "" {
			n.log.Error("somebody has changed the topics of the log, which can lose it", "err", why)
		}
	}
}

// logGone is the alarm for topics that this node does not go on with, "" for none.
func logGone(topics string) string {
	if topics == "" {
		return ""
	}
	return "the log is gone, because these topics were deleted, made anew or closed: " + topics + ". That alone stops no reads (after a crash of all nodes, they need consistency=local), and nothing is written here until this node follows a new log. Unless the others follow one already, `dsvctl log rebuild` makes it, or `dsvctl log move` if the log is about to move. If other topics only had these names for a while, restart this node instead. If log.brokers was changed before a move, and the old Kafka still has the log, start it with the old brokers"
}

// follow connects to the log and lets the replica read it. It returns when the replica has
// joined the cluster.
func (n *Node) follow(ctx context.Context, o *opened) error {
	from, err := o.rep.Cursors()
	if err != nil {
		return err
	}
	if err := n.connect(ctx, o, from); err != nil {
		return err
	}
	if err := o.rep.Start(from, n.peers.Info); err != nil {
		return err
	}
	for err := o.rep.Ready(); err != nil; err = o.rep.Ready() {
		n.waitFor(err)
		if o.rep.Err() != nil || !sleep.For(ctx, 20*time.Millisecond) {
			return cmp.Or(o.rep.Err(), ctx.Err())
		}
	}
	n.log.Info("this node follows the log")
	return nil
}

// connect tries again until the log answers. Topics with wrong settings are an error, unless
// this node can serve what it has: then it goes on without the log.
func (n *Node) connect(ctx context.Context, o *opened, from map[dsv.Partition]commitlog.Cursor) error {
	defer n.alarms.set("no log", "")
	for {
		attempt, cancel := context.WithTimeout(ctx, connectFor)
		err := o.log.Connect(attempt, from)
		cancel()
		s, wrong := errors.AsType[*commitlog.SettingsError](err)
		n.noLog.Store(wrong && s.Missing() != "")
		if err == nil {
			n.alarms.set("log", "")
			return nil
		}
		if wrong {
			err = fmt.Errorf("%w; dsvctl init --dir DIR corrects settings, and makes the topics of a new cluster. After a restore or a move, the node waits for the new log", err)
			alarm, missing, empty := err.Error(), s.Missing(), n.Replica().Readable() != nil
			switch {
			case missing == "" && empty: // else it serves what it has, or waits for a log
				return err
			case missing != "" && !empty:
				alarm = logGone(missing)
			}
			n.alarms.set("log", alarm)
			n.alarms.set("no log", "")
		} else if alarm := "this node has not reached the log since its start: " + err.Error(); ctx.Err() == nil && n.alarms.set("no log", alarm) {
			n.log.Error(alarm) // the cause may be a login, or a certificate of the brokers
		}
		n.waitFor(fmt.Errorf("the log does not answer: %w", err))
		if !sleep.For(ctx, logRetry) {
			return ctx.Err()
		}
	}
}

// untilServing waits until the replica follows the log, or until this node can serve without:
// the log does not answer, takes no records or is closed in part, or the disk is too full to apply it. Then reads
// are answered from what was applied before, as docs/PROTOCOL.md allows.
func (n *Node) untilServing(ctx context.Context, o *opened, followed <-chan struct{}) error {
	wait := logPatience
	for told := ""; ; {
		select {
		case <-followed:
			return nil
		case <-n.Failed():
			return n.Err()
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(wait):
			wait = time.Second
		}
		down := o.log.Down() || o.rep.Closed()
		if o.rep.Stuck() == nil && (!down || o.rep.Reading()) || o.store.Hangs() { // that may be over in a moment
			continue
		}
		err := o.rep.Readable()
		if err != nil && down {
			err = fmt.Errorf("the log does not answer or takes no records, and this node needs it: %w", err)
		}
		if err == nil {
			n.hear(ctx, o.rep)
			err = o.rep.CanAuthenticate()
		}
		if err == nil {
			n.log.Warn("this node serves without the log for now: reads of what it knows, and no writes")
			return nil
		}
		n.waitFor(err)
		if told != err.Error() {
			told = err.Error()
			n.log.Warn("this node cannot serve yet", "err", err)
		}
	}
}

// hear asks the other nodes once about their copies. Their settings may be newer: a token may have
// been revoked that counts here. See replica.Judging.
func (n *Node) hear(ctx context.Context, rep *replica.Replica) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var mu sync.Mutex
	said := map[dsv.NodeID]*wire.Info{}
	lists.AtOnce(n.members(), func(_ int, m config.Member) { // in parallel: a node that hangs must not hide the others
		if m.ID == n.cfg.Node.ID {
			return
		}
		info, err := n.peers.Info(ctx, m.ID)
		if err == nil {
			n.heard.Store(m.ID, info)
		} else { // it may not let this store in
			info = &wire.Info{Settings: n.peers.Told(m.ID), SettingsStopped: true}
		}
		mu.Lock()
		defer mu.Unlock()
		said[m.ID] = info
	})
	rep.HeardOf(said)
	n.compareDigests(rep)
}

// keepHearing calls hear every second. The log may fall silent for this node alone, and a node that
// knows more may answer later.
func (n *Node) keepHearing(ctx context.Context, rep *replica.Replica) {
	for began := time.Now(); sleep.For(ctx, time.Second-time.Since(began)); {
		began = time.Now()
		n.hear(ctx, rep)
	}
}

// untilConnected gives the other nodes a second to let this one in. They do once they have read
// its JOIN, and a write right after the start needs them.
func (n *Node) untilConnected(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, m := range n.members() {
		for !n.peers.Reachable(m.ID) && ctx.Err() == nil {
			time.Sleep(10 * time.Millisecond)
		}
	}
}

// waitFor notes what a node that does not serve yet is waiting for.
func (n *Node) waitFor(err error) {
	if was := n.sealed.Load(); was != nil {
		n.sealed.CompareAndSwap(was, new(err.Error()))
	}
}
