// Package machine installs bundles on a Linux machine with systemd, and runs dsvctl on other machines through SSH.
//
// Files travel through SSH because no process may write its own identity, and because that still works after the
// certificates have expired. An installation replaces only what it is told to, since an old bundle would bring back a
// dropped CA or a former custodian.
package machine

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/bundle"
)

// Service says where a process lives on a machine. It agrees with the units and with the Debian package.
type Service struct {
	Folder string
	User   string
	Unit   string
}

// Services has the place of each role.
var Services = map[bundle.Role]Service{
	bundle.Node:   {Folder: "/etc/dsv", User: "dsv", Unit: "dsvnode.service"},
	bundle.Keeper: {Folder: "/etc/dsv-keeper", User: "dsv-keeper", Unit: "dsvkeeper.service"},
	bundle.Broker: {Folder: bundle.BrokerFolder, User: "kafka", Unit: "dsv-kafka.service"},
}

// Machine is the machine that this process runs on, or an image of one.
type Machine struct {
	// Root is the absolute path that stands for /.
	Root string
	// Live says that systemd manages Root, so that services can be started.
	Live bool
	// Run runs dsv-kafka or one of systemd's tools, and returns its output.
	Run func(ctx context.Context, tool string, args ...string) (string, error)
	// Printf reports a step.
	Printf func(format string, a ...any)
}

// At returns the machine whose files are below root.
func At(root string, say func(format string, a ...any)) (*Machine, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return nil, err
	}
	if _, err := os.ReadDir(root); err != nil {
		return nil, err
	}
	return &Machine{Root: root, Live: root == "/" && exists("/run/systemd/system"), Run: runTool, Printf: say}, nil
}

func runTool(ctx context.Context, tool string, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, tool, args...).CombinedOutput()
	text := strings.TrimSpace(string(out))
	if err != nil {
		return text, fmt.Errorf("%s %s: %w: %s", tool, strings.Join(args, " "), err, text)
	}
	return text, nil
}

// Path returns where this process finds a path of the machine.
func (m *Machine) Path(elem ...string) string { return filepath.Join(m.Root, filepath.Join(elem...)) }

// Folder returns the folder of an installed process, or "" if the machine has none of that role.
func (m *Machine) Folder(role bundle.Role) string {
	folder := m.Path(Services[role].Folder)
	marker := map[bundle.Role]string{bundle.Node: bundle.ConfigFile, bundle.Keeper: bundle.CertFile, bundle.Broker: bundle.CAFile}
	if exists(filepath.Join(folder, marker[role])) {
		return folder
	}
	// A keeper that stands alone may have the folder of a node.
	shared := m.Path(Services[bundle.Node].Folder)
	text, _ := textfile.Read(filepath.Join(shared, bundle.CertFile))
	if role == bundle.Keeper && idOf(parseCertificates(text)).Role == identity.RoleKeeper {
		return shared
	}
	return ""
}

// NodeConfig loads the configuration with which systemd starts the node.
func (m *Machine) NodeConfig() (config.Config, error) {
	env := m.Environment(bundle.Node)
	env[dataDirVar] = m.Path(env[dataDirVar])
	return config.Load(m.Path(Services[bundle.Node].Folder, bundle.ConfigFile), func(name string) (string, bool) {
		value, ok := env[name]
		return value, ok
	})
}

// KeeperListen returns the address on which systemd has the keeper listen.
func (m *Machine) KeeperListen() string { return m.Environment(bundle.Keeper)[keeperListenVar] }

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
