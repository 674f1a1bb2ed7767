package node

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/tests/kit/configtest"
)

func TestOtherConfigs(t *testing.T) {
	dir := t.TempDir()
	ca, err := identity.NewCA("prod", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	files := configtest.Issue(t, ca, dir, identity.RoleKeeper, "k1")
	k := config.DefaultKeeperConfig()
	k.Identity = files
	if _, err := k.Load(); err != nil {
		t.Error(err)
	}
	k.Listen, k.Telemetry.LogLevel, k.Identity.CA = "nowhere", "loud", ""
	_, err = k.Load()
	if got := configtest.Listed(t, err); len(got) != 3 {
		t.Errorf("three faults, got %q", got)
	}
	b := config.DefaultBrokerConfig()
	b.DataDir, b.TLS = "x", identity.Files{}
	if _, err := b.Load(); err != nil || !filepath.IsAbs(b.DataDir) {
		t.Errorf("plain on loopback: %v, %q", err, b.DataDir)
	}
	b.Listen = "10.0.0.1:9094"
	if _, err := b.Load(); err == nil || !strings.Contains(err.Error(), "listens on loopback only") {
		t.Errorf("plain TCP to the world: %v", err)
	}
	b.TLS = files
	if _, err := b.Load(); err == nil || !strings.Contains(err.Error(), "use that of a broker") {
		t.Errorf("a keeper's certificate for a broker: %v", err)
	}
}
