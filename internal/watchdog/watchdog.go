package watchdog

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/commitlog"
)

const (
	interval      = time.Second      // between two rounds, and between two questions to a node
	actionTimeout = 15 * time.Second // of all that one round does
	fewestBrokers = 3                // With fewer, no other broker has the log.
)

// Config is what Run needs.
type Config struct {
	Folder   string   // has the broker's settings and certificates
	DataDir  string   // of the broker
	StateDir string   // of the watchdog, outside DataDir
	Nodes    []string // as ID=HOST:PORT, with the port between nodes
}

// Run watches until ctx ends. It returns at once for a cluster with a single broker.
func Run(ctx context.Context, cfg Config, log *slog.Logger) error {
	broker, err := LoadBroker(cfg.Folder)
	if err != nil {
		return err
	}
	if len(broker.Addresses) < fewestBrokers {
		log.Info("there is nothing to watch, because no other broker could lead")
		return nil
	}
	nodes, err := newNodes(cfg.Nodes, broker.identity)
	if err != nil {
		return err
	}
	admin, err := broker.Admin()
	if err != nil {
		return err
	}
	defer admin.Close()
	direct, err := admin.Direct()
	if err != nil {
		return err
	}
	defer direct.Close()

	var background sync.WaitGroup
	defer background.Wait()
	background.Go(func() { broker.identity.Watch(ctx, log) })
	background.Go(func() { nodes.poll(ctx) })
	w := &watchdog{
		self:    broker.ID,
		brokers: broker.ids(),
		kafka:   direct,
		machine: systemdMachine{dataDir: cfg.DataDir, stateDir: cfg.StateDir},
		reports: nodes.reports,
		log:     log,
	}
	log.Info("watching", "broker", broker.ID, "nodes", cfg.Nodes)
	w.run(ctx)
	return nil
}

// kafka is commitlog.Direct.
type kafka interface {
	Survey(ctx context.Context, via int32) (commitlog.Survey, error)
	Reorder(ctx context.Context, controller int32, partitions []commitlog.Partition) error
	ElectPreferred(ctx context.Context, controller int32, partitions []commitlog.Partition) error
	ElectUnclean(ctx context.Context, controller int32, partitions []commitlog.Partition) error
	Unregister(ctx context.Context, controller, broker int32) error
	Complete(ctx context.Context, p commitlog.Partition, brokers []int32) ([]int32, error)
}

// machine is the process and the disk of the watchdog's own broker.
type machine interface {
	// restart ends the process with a signal, after which systemd starts it again.
	restart(ctx context.Context, signal syscall.Signal) error
	// wasInSync reports whether noteInSync was called since the disk was formatted.
	wasInSync() bool
	noteInSync() error
}

type watchdog struct {
	self    int32
	brokers []int32 // all, sorted
	kafka   kafka
	machine machine
	reports func() []report
	log     *slog.Logger

	lead     leadState
	election electionState
	lastErr  string
}

func (w *watchdog) run(ctx context.Context) {
	for sleep.For(ctx, interval) {
		text := ""
		if err := w.round(ctx); err != nil && ctx.Err() == nil {
			text = err.Error()
		}
		if text != "" && text != w.lastErr {
			w.log.Warn("a step has failed, and is repeated", "err", text)
		}
		w.lastErr = text
	}
}

// round takes at most one step for the lead, and one for an election.
func (w *watchdog) round(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, actionTimeout)
	defer cancel()
	s, err := w.kafka.Survey(ctx, w.self)
	if err == nil && s.Lag[w.self] <= maxLag {
		return errors.Join(w.watchLead(ctx, s), w.watchElection(ctx, s))
	}
	// The own broker is deaf, or its knowledge is stale.
	w.election.interrupt()
	for _, other := range w.others() {
		if s, err := w.kafka.Survey(ctx, other); err == nil && s.Lag[other] <= maxLag {
			return w.watchLead(ctx, s)
		}
	}
	return err
}

func (w *watchdog) others() []int32 {
	return slices.DeleteFunc(slices.Clone(w.brokers), func(id int32) bool { return id == w.self })
}

// streak measures for how long a condition has held in every round.
type streak struct{ since time.Time }

// update returns 0 if the condition does not hold.
func (s *streak) update(holds bool) time.Duration {
	if !holds {
		s.since = time.Time{}
		return 0
	}
	if s.since.IsZero() {
		s.since = time.Now()
	}
	return time.Since(s.since)
}

// reordered returns p with one replica in front, and another at the end.
func reordered(p commitlog.Partition, first, last int32) commitlog.Partition {
	rank := map[int32]int{first: -1, last: 1}
	p.Replicas = slices.Clone(p.Replicas)
	slices.SortStableFunc(p.Replicas, func(a, b int32) int { return rank[a] - rank[b] })
	return p
}
