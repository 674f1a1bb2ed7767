package config

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/configtest"
)

func TestOldDirectoryIsRecognized(t *testing.T) {
	for _, c := range []struct {
		name, folder string
		removed      []string
	}{
		{name: "cluster"},
		{name: "cluster without its topology", removed: []string{"cluster.yaml"}},
		{name: "cluster whose init was interrupted", removed: []string{"operator", "nodes"}},
		{name: "node", folder: "nodes/n1"},
		{name: "data directory", folder: "nodes/n1/data"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := configtest.OldDirectory(t)
			for _, name := range c.removed {
				if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
					t.Fatal(err)
				}
			}
			configtest.RefusesOld(t, dir, func() error { return RefuseOldDirectory(filepath.Join(dir, c.folder)) })
		})
	}
}

func TestLoadRefusesOldNode(t *testing.T) {
	dir := configtest.OldDirectory(t)
	node := filepath.Join(dir, "nodes", "n1")
	load := func(file string, env Env) func() error {
		return func() error {
			_, err := Load(file, env)
			if dsv.KindOf(err) != dsv.KindInvalid {
				t.Errorf("got %v, want a KindInvalid error", err)
			}
			return err
		}
	}
	dataDir := func(path string) Env {
		return func(name string) (string, bool) {
			value, ok := map[string]string{"DSV_DATA_DIR": path}[name]
			return value, ok
		}
	}
	oldFile := filepath.Join(node, "dsv.yaml")
	newFile := filepath.Join(t.TempDir(), "dsv.yaml")
	write(t, newFile, configtest.Good())

	configtest.RefusesOld(t, dir, load(oldFile, nil))
	configtest.RefusesOld(t, dir, load(oldFile, dataDir(t.TempDir())))
	configtest.RefusesOld(t, dir, load(newFile, dataDir(filepath.Join(node, "data"))))
}

// A current directory can look old in one respect: a wrongly issued certificate, or a flipped bit in the manifest.
func TestCurrentDirectoryIsNotCalledOld(t *testing.T) {
	dir := configtest.OldDirectory(t)
	write(t, filepath.Join(dir, "nodes/n1/member.key"), "")
	write(t, filepath.Join(dir, "nodes/n1/data/people.shares"), "")
	if err := os.Mkdir(filepath.Join(dir, "people"), 0o700); err != nil {
		t.Fatal(err)
	}
	handWritten := t.TempDir()
	write(t, filepath.Join(handWritten, "cluster.yaml"), "cluster: prod\nbrokers: [kafka:9094]\n")
	err := errors.Join(
		RefuseOldDirectory(dir),
		RefuseOldDirectory(filepath.Join(dir, "nodes/n1")),
		RefuseOldDirectory(filepath.Join(dir, "nodes/n1/data")),
		RefuseOldDirectory(filepath.Join(dir, "missing")),
		RefuseOldDirectory(handWritten),
	)
	if err != nil {
		t.Error(err)
	}
}

func TestOldDirectoryMessage(t *testing.T) {
	message := oldDirectoryError("prod").Error()
	if len(message) >= 200 {
		t.Errorf("the message has %d characters: %s", len(message), message)
	}
	_, runbook, _ := strings.Cut(strings.TrimSuffix(message, ")"), "(")
	runbook, _, _ = strings.Cut(runbook, "#") // tests/repo checks the anchor.
	if _, err := os.Stat(filepath.Join("../..", runbook)); err != nil || runbook == "" {
		t.Errorf("the message names the runbook %q: %v", runbook, err)
	}
}
