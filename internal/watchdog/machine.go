package watchdog

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/dsvault/dsv/internal/keys/identity"
)

const brokerUnit = "dsv-kafka.service"

// systemdMachine is the machine that this process runs on.
type systemdMachine struct{ dataDir, stateDir string }

func (systemdMachine) restart(ctx context.Context, signal syscall.Signal) error {
	output, err := exec.CommandContext(ctx, "systemctl", "show", "--value", "--property=MainPID", brokerUnit).Output()
	if err != nil {
		return fmt.Errorf("systemctl does not name the process of %s: %w", brokerUnit, err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(output)))
	if err != nil || pid <= 0 {
		return errors.New(brokerUnit + " does not run")
	}
	process, err := os.FindProcess(pid)
	if err != nil {
		return err
	}
	defer process.Release()
	return process.Signal(signal)
}

// noteFile has the id of the disk that was last seen in sync. Each format gives a disk a new id.
func (m systemdMachine) noteFile() string { return filepath.Join(m.stateDir, "in-sync") }

func (m systemdMachine) diskID() (string, error) {
	file := filepath.Join(m.dataDir, "meta.properties")
	properties, err := readProperties(file)
	if err == nil && properties["directory.id"] == "" {
		err = errors.New(file + " has no directory.id")
	}
	return properties["directory.id"], err
}

func (m systemdMachine) wasInSync() bool {
	id, err := m.diskID()
	noted, _ := os.ReadFile(m.noteFile()) // A missing note differs from every id.
	return err == nil && string(noted) == id
}

func (m systemdMachine) noteInSync() error {
	id, err := m.diskID()
	if err != nil {
		return err
	}
	return identity.WriteAtomic(m.noteFile(), []byte(id), 0o600)
}
