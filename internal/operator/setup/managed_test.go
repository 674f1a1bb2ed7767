package setup_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
	"github.com/dsvault/dsv/tests/kit/faults"
)

// The advice of a refused init can be followed in the same directory, whose files exist by then.
func TestInitOnAManagedService(t *testing.T) {
	t.Parallel()
	l, b := setuptest.BeginWithBroker(t)
	faults.Service{Refuses: []string{"flush.messages"}, Reports: map[string]string{"flush.messages": "10000"}}.Imitate(b.Fake())
	setuptest.Refuse(t, setup.Options{Dir: l.Dir}, dsv.KindConflict, "managed_settings: [flush.messages]")

	edit(t, l.NodeConfig("n1"), "\nlog:\n", "\n# my note\nlog:\n    kafka: {managed_settings: [compression.type]}\n")
	top := setuptest.Stored(t, l)
	top.Log.Kafka.ManagedSettings = []string{"flush.messages"}
	said := setuptest.Init(t, setup.Options{Dir: l.Dir, Topology: top})
	if !strings.Contains(said, `survive a power cut of all brokers: flush.messages is "10000"`) {
		t.Errorf("init does not name the promise:\n%s", said)
	}
	for id, want := range map[dsv.NodeID][]string{"n1": {"compression.type", "flush.messages"}, "n2": {"flush.messages"}} {
		cfg, err := config.Load(l.NodeConfig(id), nil)
		if err != nil || !slices.Equal(cfg.Log.Kafka.ManagedSettings, want) {
			t.Errorf("%s has %v: %v", id, cfg.Log.Kafka.ManagedSettings, err)
		}
	}
	if text, _ := os.ReadFile(l.NodeConfig("n1")); !strings.Contains(string(text), "# my note") {
		t.Errorf("the comment is lost:\n%s", text)
	}
	if said := setuptest.Init(t, setup.Options{Dir: l.Dir}); strings.Contains(said, "made  ") {
		t.Errorf("a further run writes files:\n%s", said)
	}
}
