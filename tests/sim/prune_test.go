package sim

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/operator/logadmin"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// prune is dsvctl log prune. It returns the topics that the command has asked about.
func (w *world) prune(how logadmin.PruneOptions, answer error) (topics []string, _ error) {
	tool, key := w.openTool(io.Discard)
	defer tool.Close()
	how.Confirm = func(asked []string) error {
		topics = asked
		return answer
	}
	err := logadmin.Prune(w.t.Context(), tool, key, how)
	return topics, err
}

func (w *world) mustPrune(how logadmin.PruneOptions, want ...string) {
	w.t.Helper()
	if got, err := w.prune(how, nil); err != nil || !slices.Equal(got, want) {
		w.t.Fatalf("%+v has deleted %q, want %q: %v", how, got, want, err)
	}
}

func (w *world) mustNotPrune(how logadmin.PruneOptions, words string) {
	w.t.Helper()
	if got, err := w.prune(how, nil); got != nil || err == nil || !strings.Contains(err.Error(), words) {
		w.t.Fatalf("%+v has deleted %q, and says %v", how, got, err)
	}
}

// Once the first topics are gone, their names are free for another cluster.
func TestPruneKeepsTheLogOfANamesake(t *testing.T) {
	withTLS(t, func(w *world) {
		w.must(w.rebuildLog(io.Discard, rebuild.Options{Close: true}))
		w.mustPrune(logadmin.PruneOptions{}, "sim.control", "sim.log")
		namesake := setup.Options{Dir: w.lay.Dir + "-namesake", Topology: w.topo, Dial: w.net.DialFrom("init"), Logger: w.log}
		w.must(setup.Run(w.t.Context(), namesake, io.Discard))
		w.mustPrune(logadmin.PruneOptions{})
		w.mustPrune(logadmin.PruneOptions{All: true}, "sim.control.1", "sim.log.1")
	})
}

// The command asks about the unfinished topics of a rebuild, which is complete when the operator answers.
func TestPruneLooksAgainAfterItsQuestion(t *testing.T) {
	withTLS(t, func(w *world) {
		key, err := setup.OperatorKey(w.lay.OperatorKey(1))
		w.must(err)
		tool, err := setup.View(w.lay.Dir) // It takes no lock, like a command in another copy of the directory.
		w.must(err)
		tool.Dial = w.net.DialFrom("operator")
		asked, answered, done := make(chan struct{}), make(chan struct{}), make(chan error, 1)
		confirm := func([]string) error {
			close(asked)
			<-answered
			return nil
		}
		w.must(w.rebuildLog(onLine(func(line string) {
			if strings.Contains(line, "writing into the new topics") {
				go func() { done <- logadmin.Prune(w.t.Context(), tool, key, logadmin.PruneOptions{Confirm: confirm}) }()
				<-asked
			}
		}), rebuild.Options{Close: true}))
		close(answered)
		if err := <-done; err == nil || !strings.Contains(err.Error(), "has changed meanwhile") {
			t.Errorf("got %v", err)
		}
		w.restartFor(20 * time.Second)
		w.put(0, simPath("K1"), "new")
	})
}

func TestPruneKeepsEachLogThatANodeFollows(t *testing.T) {
	withTLS(t, func(w *world) {
		w.put(0, simPath("K1"), "old")
		w.mustPrune(logadmin.PruneOptions{})

		// n5 misses the new log, and cannot read it afterwards.
		w.net.CutBoth(host(4), brokerHost)
		w.net.CutBoth(host(4), "operator")
		w.must(w.rebuildLog(io.Discard, rebuild.Options{Close: true, Newest: true}))
		w.mustNotPrune(logadmin.PruneOptions{}, "follow: n5. Start them, or add --newest")
		w.net.HealBoth(host(4), "operator")
		w.must(w.broker.Fake().CreateTopic("sim.log.7", 1, nil))
		w.must(w.broker.Fake().CreateTopic("simple.log", 1, nil))
		w.mustPrune(logadmin.PruneOptions{Newest: true}, "sim.log.7")

		w.healLog()
		w.restartFor(90 * time.Second)
		declined := errors.New("declined")
		if _, err := w.prune(logadmin.PruneOptions{}, declined); !errors.Is(err, declined) {
			t.Fatal(err)
		}
		w.mustPrune(logadmin.PruneOptions{}, "sim.control", "sim.log")
		w.mustPrune(logadmin.PruneOptions{})
		w.put(4, simPath("K1"), "new")

		// The log in use goes only on request, and only while k nodes can write a new one.
		for i := range 3 {
			w.net.CutBoth(host(i), "operator")
		}
		w.mustNotPrune(logadmin.PruneOptions{All: true, Newest: true}, "at least 3 nodes")
		for i := range 3 {
			w.net.HealBoth(host(i), "operator")
		}
		w.mustPrune(logadmin.PruneOptions{All: true}, "sim.control.1", "sim.log.1")
		w.must(w.rebuildLog(io.Discard, rebuild.Options{}))
		if got := w.nodes[0].replica().Log.Generation(); got != 8 {
			t.Errorf("the new log has the number %d, though 7 was in use", got)
		}
		w.restartFor(20 * time.Second)
		w.mustRead(1, "K1", "new")
	})
}
