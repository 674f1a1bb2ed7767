package machine

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/dsvault/dsv/internal/operator/bundle"
)

// brokerTool comes with the package dsv-kafka, and guards the broker's disk.
const brokerTool = "dsv-kafka"

// Disk is the state of a broker's disk, as `dsv-kafka state` prints it.
type Disk string

// The states of a disk.
const (
	DiskUnmanaged Disk = "unmanaged" // The machine lacks the package dsv-kafka.
	DiskNew       Disk = "new"       // It is empty, and the machine has not run a broker.
	DiskLost      Disk = "lost"      // It is empty, though the machine has run a broker.
	DiskFormatted Disk = "formatted" // No broker has started with it yet.
	DiskUsed      Disk = "used"
)

// Empty reports whether the disk must be formatted before its broker can start.
func (d Disk) Empty() bool { return d == DiskNew || d == DiskLost }

// parseDisk reads the last line, since a login may print others before it.
func parseDisk(output string) (Disk, error) {
	output = strings.TrimSpace(output)
	switch disk := Disk(output[strings.LastIndex(output, "\n")+1:]); disk {
	case DiskUnmanaged, DiskNew, DiskLost, DiskFormatted, DiskUsed:
		return disk, nil
	}
	return "", fmt.Errorf("%s names the unknown state %q", brokerTool, output)
}

// HasBrokerPackage reports whether the package dsv-kafka is installed. Without it, the operator runs the broker.
func (m *Machine) HasBrokerPackage() bool { return exists(m.Path("/usr/bin", brokerTool)) }

// startBroker starts a broker whose disk is formatted. It formats none, since that takes a view of all brokers.
func (m *Machine) startBroker(ctx context.Context, manifest bundle.Manifest) error {
	unit := Services[bundle.Broker].Unit
	if !m.Live {
		m.Printf("%s is not enabled: install again when the machine runs", unit)
		return nil
	}
	output, err := m.Run(ctx, brokerTool, "state")
	if err != nil {
		return fmt.Errorf("the broker is not started: %w", err)
	}
	disk, err := parseDisk(output)
	switch {
	case err != nil:
		return err
	case !disk.Empty():
		if err := m.start(ctx, unit); err != nil {
			return err
		}
		return m.restartWatchdog(ctx)
	case disk == DiskNew && manifest.Hold != "":
		m.Printf("%s is not started: dsvctl install --dir DIR, without a HOST, formats the brokers of a new cluster. "+
			"Without SSH, run %s format %s, and install again", unit, brokerTool, manifest.KafkaID)
		return nil
	}
	return fmt.Errorf("the broker is not started, because %s is empty. Mount its disk; if that is lost, "+
		"run dsvctl install --dir DIR --format-broker %s: see docs/operate/brokers.md", bundle.BrokerDataDir, manifest.Host)
}

// printBrokerAdvice prints how to format a broker that the operator runs.
func (m *Machine) printBrokerAdvice(kafkaID string) {
	if exists(m.Path(bundle.BrokerDataDir, "meta.properties")) {
		return
	}
	m.Printf("the package dsv-kafka is not installed. Before the first start of a Kafka of your own, run as the user %s: kafka-storage.sh format -t %s -c %s",
		Services[bundle.Broker].User, kafkaID, filepath.Join(bundle.BrokerFolder, bundle.PropertiesFile))
}

// BrokerDisk returns the state of the disk of a host's broker. A disk that is not mounted, or not the broker's own,
// is an error.
func (s SSH) BrokerDisk(ctx context.Context, host string) (Disk, error) {
	const ifInstalled = `sh -c 'if command -v ` + brokerTool + ` >/dev/null; then exec "$@"; fi; echo ` + string(DiskUnmanaged) + `' sh `
	output, err := s.run(ctx, host, nil, ifInstalled+asRoot, brokerTool, "state")
	if err != nil {
		return "", err
	}
	return parseDisk(string(output))
}

// FormatBroker formats the disk of a host's broker if it is empty, and leaves that broker stopped and disabled.
// The caller has made sure that no record depends on the disk.
func (s SSH) FormatBroker(ctx context.Context, host, kafkaID string) error {
	_, err := s.run(ctx, host, nil, asRoot, brokerTool, "format", kafkaID, "--lost")
	return err
}
