package node

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/tests/kit/configtest"
)

func TestBrokerConfig(t *testing.T) {
	dir := t.TempDir()
	ca, err := identity.NewCA("prod", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	files := configtest.Issue(t, ca, dir, identity.RoleKeeper, "k1")
	b := DefaultBrokerConfig()
	b.DataDir, b.Identity = "x", identity.Files{}
	if _, err := b.Load(); err != nil || !filepath.IsAbs(b.DataDir) {
		t.Errorf("plain on loopback: %v, %q", err, b.DataDir)
	}
	b.Listen = "10.0.0.1:9094"
	if _, err := b.Load(); err == nil || !strings.Contains(err.Error(), "listens on loopback only") {
		t.Errorf("plain TCP to the world: %v", err)
	}
	b.Identity = files
	if _, err := b.Load(); err == nil || !strings.Contains(err.Error(), "use that of a broker") {
		t.Errorf("a keeper's certificate for a broker: %v", err)
	}
}

func TestBrokerRefusesOldDirectory(t *testing.T) {
	dir := configtest.OldDirectory(t)
	c := DefaultBrokerConfig()
	c.DataDir = filepath.Join(dir, "broker-data")
	configtest.RefusesOld(t, dir, func() error {
		_, err := c.Load()
		return err
	})
}
