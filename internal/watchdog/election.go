package watchdog

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
)

const (
	// bootTime is how long two brokers wait for the third, with which Kafka needs no help.
	bootTime = 20 * time.Second
	// longestAside is how long a broker stays unregistered for an election that does not happen.
	longestAside = 30 * time.Second
	// asideRest is the least time between two such attempts, which leaves room for dsvctl log elect.
	asideRest = 10 * time.Minute
)

var (
	errFormatted = errors.New("this broker was not seen in sync since its disk was formatted, " +
		"so it takes no part in an election: see docs/runbooks/power-cut.md")
	errUnproven = errors.New("a partition has no leader, and nothing proves which broker has all its records: " +
		"see docs/runbooks/power-cut.md")
)

// electionState is what watchElection remembers between rounds.
type electionState struct {
	waiting   streak // Two of three brokers are live, and a partition has no leader.
	aside     streak // This broker is unregistered.
	lastAside time.Time
}

// interrupt is for a round in which Kafka tells nothing. The chosen broker may have died, and gets its full time again.
func (e *electionState) interrupt() { e.aside.update(false) }

// watchElection takes this broker's part in an unclean election between two of three brokers:
//
//  1. The one that may lack records unregisters itself, so that it cannot win.
//  2. The other one sees that, checks the proof again, and has Kafka elect it.
//  3. The first one restarts, which registers it again.
//
// Neither takes its step with a formatted disk. s must come from the own broker.
func (w *watchdog) watchElection(ctx context.Context, s commitlog.Survey) error {
	leaderless := lists.FilterMap(s.Partitions, func(p commitlog.Partition) (commitlog.Partition, bool) {
		return p, p.Leader < 0
	})
	needed := len(leaderless) > 0 && len(w.brokers) == fewestBrokers && slices.Contains(s.Live, w.self)
	waited := w.election.waiting.update(needed && len(s.Live) == 2)
	unregistered := !slices.Contains(s.Registered, w.self)
	asideFor := w.election.aside.update(unregistered)
	switch {
	case unregistered && (len(leaderless) == 0 || asideFor >= longestAside):
		return w.rejoin(ctx)
	case !needed:
		return w.noteDisk(s)
	case !w.machine.wasInSync():
		return errFormatted
	case len(s.Live) == 1:
		return w.elect(ctx, s, leaderless)
	case waited >= bootTime && time.Since(w.election.lastAside) >= asideRest:
		return w.standAside(ctx, s, leaderless)
	}
	return nil
}

// noteDisk remembers that the disk has the whole log.
func (w *watchdog) noteDisk(s commitlog.Survey) error {
	lacks := func(p commitlog.Partition) bool { return p.Leader < 0 || !slices.Contains(p.InSync, w.self) }
	if len(s.Partitions) == 0 || slices.ContainsFunc(s.Partitions, lacks) || w.machine.wasInSync() {
		return nil
	}
	return w.machine.noteInSync()
}

// provable returns, for each of two brokers, the partitions of which it provably has every committed record.
func (w *watchdog) provable(
	ctx context.Context, leaderless []commitlog.Partition, other int32,
) (map[int32][]commitlog.Partition, error) {
	won := map[int32][]commitlog.Partition{}
	for _, p := range leaderless {
		complete, err := w.kafka.Complete(ctx, p, []int32{w.self, other})
		if err != nil {
			return nil, err
		}
		for _, id := range complete {
			won[id] = append(won[id], p)
		}
	}
	if len(won) == 0 {
		return nil, errUnproven
	}
	return won, nil
}

// standAside unregisters this broker if the other live one can lead more partitions, or as many and has the lower id.
func (w *watchdog) standAside(ctx context.Context, s commitlog.Survey, leaderless []commitlog.Partition) error {
	other := s.Live[1-slices.Index(s.Live, w.self)]
	won, err := w.provable(ctx, leaderless, other)
	if err != nil {
		return err
	}
	ours, theirs := len(won[w.self]), len(won[other])
	indispensable := slices.ContainsFunc(s.Partitions, func(p commitlog.Partition) bool {
		return p.Leader == w.self && !slices.Contains(p.InSync, other)
	})
	if ours > theirs || ours == theirs && w.self < other || indispensable {
		return nil
	}
	// Kafka takes no order of replicas that names an unregistered broker, so this comes first.
	orders := lists.Map(won[other], func(p commitlog.Partition) commitlog.Partition { return reordered(p, other, w.self) })
	if err := w.kafka.Reorder(ctx, s.Controller, orders); err != nil {
		return err
	}
	if err := w.kafka.Unregister(ctx, s.Controller, w.self); err != nil {
		return err
	}
	w.election.lastAside = time.Now()
	w.log.Warn("this broker stands aside for an election", "chosen", other)
	return nil
}

// elect makes this broker, the only live one, the leader where it has all that an unregistered one has.
func (w *watchdog) elect(ctx context.Context, s commitlog.Survey, leaderless []commitlog.Partition) error {
	var errs error
	for _, other := range w.others() {
		if slices.Contains(s.Registered, other) {
			continue
		}
		won, err := w.provable(ctx, leaderless, other)
		if err == nil && len(won[w.self]) > 0 {
			return w.electAgainst(ctx, other, won[w.self])
		}
		errs = errors.Join(errs, err)
	}
	return errs
}

func (w *watchdog) electAgainst(ctx context.Context, other int32, partitions []commitlog.Partition) error {
	// The proof has taken time, in which the other broker may have restarted.
	now, err := w.kafka.Survey(ctx, w.self)
	stillAlone := now.Lag[w.self] <= maxLag && !slices.Contains(now.Registered, other) && len(now.Live) == 1
	if err != nil || !stillAlone {
		return err
	}
	if err := w.kafka.ElectUnclean(ctx, now.Controller, partitions); err != nil {
		return err
	}
	w.log.Warn("this broker is elected, since it has all acknowledged records", "partitions", len(partitions))
	return nil
}

// rejoin kills the broker, because an unregistered one would wait in vain for the controller's leave to shut down.
func (w *watchdog) rejoin(ctx context.Context) error {
	if err := w.machine.restart(ctx, syscall.SIGKILL); err != nil {
		return err
	}
	w.election.interrupt()
	w.log.Warn("this broker restarts, to register again")
	return nil
}
