package machine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/dsvault/dsv/deploy/systemd"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/bundle"
)

const (
	unitFolder = "/etc/systemd/system"
	dropInFile = "10-bundle.conf"

	packagedProgram = "/usr/bin/dsvnode"
	packagedKeeper  = "/usr/bin/dsvkeeper"

	dataDirVar          = "DSV_DATA_DIR"
	defaultDataDir      = "/var/lib/dsv"
	keeperListenVar     = "DSV_KEEPER_LISTEN"
	defaultKeeperListen = ":8410"
)

// program returns the path of dsvnode on the machine.
func (m *Machine) program() (string, error) {
	for _, path := range []string{packagedProgram, "/usr/local/bin/dsvnode"} {
		if exists(m.Path(path)) {
			return path, nil
		}
	}
	return "", errors.New("dsvnode is neither in /usr/bin nor in /usr/local/bin: install the package or the archive of DSV first")
}

// keeperCommand returns the command that starts a keeper: dsvkeeper, if it was installed beside dsvnode.
func (m *Machine) keeperCommand(dsvnode string) string {
	dsvkeeper := filepath.Join(filepath.Dir(dsvnode), "dsvkeeper")
	if exists(m.Path(dsvkeeper)) {
		return dsvkeeper
	}
	return dsvnode + " keeper"
}

// UnitFiles returns the unit of a role and then its drop-ins, or nil if the machine lacks that unit.
func (m *Machine) UnitFiles(role bundle.Role) []string { return m.unitFiles(Services[role].Unit) }

func (m *Machine) unitFiles(unit string) []string {
	for _, folder := range []string{unitFolder, "/usr/lib/systemd/system", "/lib/systemd/system"} {
		if !exists(m.Path(folder, unit)) {
			continue
		}
		files := []string{m.Path(folder, unit)}
		dropIns, _ := os.ReadDir(m.Path(unitFolder, unit+".d"))
		for _, e := range dropIns {
			if filepath.Ext(e.Name()) == ".conf" {
				files = append(files, m.Path(unitFolder, unit+".d", e.Name()))
			}
		}
		return files
	}
	return nil
}

var (
	environmentLine = regexp.MustCompile(`(?m)^\s*Environment=(.*)$`)
	programLine     = regexp.MustCompile(`(?m)^\s*ExecStart=(/\S+)`)
	assignment      = regexp.MustCompile(`(?:"[^"]*"|'[^']*'|\S)+`)
	unquote         = strings.NewReplacer(`"`, "", `'`, "").Replace
)

// Environment returns the variables that the Environment= lines of a role's unit set, over the defaults.
func (m *Machine) Environment(role bundle.Role) map[string]string {
	env := map[string]string{dataDirVar: defaultDataDir, keeperListenVar: defaultKeeperListen}
	for _, file := range m.UnitFiles(role) {
		text, _ := os.ReadFile(file)
		for _, line := range environmentLine.FindAllStringSubmatch(string(text), -1) {
			for _, item := range assignment.FindAllString(line[1], -1) {
				name, value, _ := strings.Cut(unquote(item), "=")
				env[name] = value
			}
		}
	}
	return env
}

// MissingProgram returns the path that a role's unit starts, if no such file exists. Otherwise it returns "".
func (m *Machine) MissingProgram(role bundle.Role) string {
	program := ""
	for _, file := range m.UnitFiles(role) {
		text, _ := os.ReadFile(file)
		for _, line := range programLine.FindAllStringSubmatch(string(text), -1) {
			program = line[1]
		}
	}
	if exists(m.Path(program)) {
		return ""
	}
	return program
}

// writeUnit writes the unit of a role unless the machine has one, and a drop-in for what the bundle sets differently.
func (m *Machine) writeUnit(role bundle.Role, manifest bundle.Manifest) error {
	unit := Services[role].Unit
	if m.UnitFiles(role) == nil {
		program, err := m.program()
		if err != nil {
			return err
		}
		installed := strings.NewReplacer(packagedProgram, program, packagedKeeper, m.keeperCommand(program))
		text := installed.Replace(string(crypt.Must(systemd.Units.ReadFile(unit))))
		if err := m.writePublic(m.Path(unitFolder, unit), []byte(text)); err != nil {
			return err
		}
	}
	return m.writeDropIn(unit, dropIn(role, manifest))
}

// writeDropIn writes the settings that a unit gets from the bundle, or removes them if there are none.
func (m *Machine) writeDropIn(unit, settings string) error {
	path := m.Path(unitFolder, unit+".d", dropInFile)
	if settings != "" {
		return m.writePublic(path, []byte("# Written by dsvctl install. Put your own settings into another file.\n"+settings))
	}
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func dropIn(role bundle.Role, manifest bundle.Manifest) string {
	listen := fmt.Sprintf(":%d", manifest.KeeperPort)
	switch {
	case role == bundle.Keeper && listen != defaultKeeperListen:
		return fmt.Sprintf("[Service]\nEnvironment=%s=%s\n", keeperListenVar, listen)
	case role == bundle.Node && manifest.DataDir != "":
		return fmt.Sprintf("[Unit]\nRequiresMountsFor=%[2]s\n\n[Service]\nEnvironment=%[1]s=%[2]s\nReadWritePaths=%[2]s\n",
			dataDirVar, manifest.DataDir)
	}
	return ""
}

func (m *Machine) writePublic(path string, text []byte) error {
	old, _ := os.ReadFile(path)
	if bytes.Equal(old, text) {
		return nil
	}
	if err := makePublicFolder(filepath.Dir(path)); err != nil {
		return err
	}
	if err := identity.WriteAtomic(path, text, 0o644); err != nil {
		return err
	}
	m.Printf("wrote %s", path)
	return nil
}

// Enabled reports whether a unit starts with the machine.
func (m *Machine) Enabled(ctx context.Context, unit string) bool {
	_, err := m.Run(ctx, "systemctl", "--root="+m.Root, "is-enabled", unit)
	return err == nil
}

// start enables a unit and starts it. It leaves an enabled unit alone, which may be stopped for a reason.
func (m *Machine) start(ctx context.Context, unit string) error {
	if m.Enabled(ctx, unit) {
		m.Printf("%s is enabled already, and is left as it is", unit)
		return nil
	}
	if !m.Live {
		if _, err := m.Run(ctx, "systemctl", "--root="+m.Root, "enable", unit); err != nil {
			return err
		}
		m.Printf("%s is enabled, and starts when systemd does", unit)
		return nil
	}
	if _, err := m.Run(ctx, "systemctl", "enable", "--now", unit); err != nil {
		return err
	}
	m.Printf("%s is enabled and started", unit)
	return nil
}
