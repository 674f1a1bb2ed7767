package setup_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
)

func TestANewNodeGetsTheSettingsOfMostOthers(t *testing.T) {
	const common = "api: {listen: ':9000', drain: 0s, disable_vault: true, proxy_protocol_from: [10.0.4.7]}\naudit: {keep: 20000h}\n"
	l := setup.Layout{Dir: filepath.Join(t.TempDir(), "cluster")}
	options := setup.Options{Dir: l.Dir, Topology: setuptest.Topology("127.0.0.1:9094"), Offline: true}
	setuptest.Init(t, options)
	for id, added := range map[dsv.NodeID]string{"n1": common + "console: {disable: true}\n", "n2": common, "n3": common} {
		text, err := os.ReadFile(l.NodeConfig(id))
		if err := errors.Join(err, os.WriteFile(l.NodeConfig(id), append(text, added...), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Remove(l.NodeConfig("n5")); err != nil {
		t.Fatal(err)
	}
	setuptest.Init(t, options)

	c, err := config.Load(l.NodeConfig("n5"), nil)
	if err != nil {
		t.Fatal(err)
	}
	hasProxy := slices.Equal(c.API.ProxyProtocolFrom, config.Networks{"10.0.4.7"})
	if !hasProxy || !c.API.DisableVault || c.API.Drain != 0 || c.Audit.Keep != 20000*time.Hour {
		t.Errorf("it lacks settings of the others: %+v, %+v", c.API, c.Audit)
	}
	if c.Console.Disable || c.API.Listen == ":9000" {
		t.Errorf("it has settings that are not for all nodes: %+v, %+v", c.API, c.Console)
	}
}
