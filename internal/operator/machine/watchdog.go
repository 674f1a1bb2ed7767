package machine

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/operator/bundle"
)

// watchdogUnit comes with the package dsv-kafka, whose broker starts it.
const watchdogUnit = "dsv-kafka-watchdog.service"

// writeWatchdog tells the watchdog where the nodes are. It does so even if the unit is missing, because an upgrade
// brings the files before the package dsv-kafka.
func (m *Machine) writeWatchdog(manifest bundle.Manifest) error {
	if len(manifest.WatchedNodes) == 0 {
		return nil
	}
	nodes := lists.Map(slices.Sorted(maps.Keys(manifest.WatchedNodes)), func(id string) string {
		return id + "=" + manifest.WatchedNodes[id]
	})
	return m.writeDropIn(watchdogUnit, fmt.Sprintf("[Service]\nEnvironment=NODES=%s\n", strings.Join(nodes, ",")))
}

// restartWatchdog has the watchdog take the present program, brokers and nodes. The broker runs on.
func (m *Machine) restartWatchdog(ctx context.Context) error {
	if m.unitFiles(watchdogUnit) == nil {
		return nil
	}
	_, err := m.Run(ctx, "systemctl", "restart", watchdogUnit)
	return err
}
