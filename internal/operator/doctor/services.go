package doctor

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/keys/keeper/daemon"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// serviceProbe checks that systemd can start a process, and does so after a reboot. dataDir may be empty.
func serviceProbe(m *machine.Machine, role bundle.Role, dataDir string) probe {
	return func(ctx context.Context) []Result {
		service := machine.Services[role]
		user, err := m.User(service.User)
		if err != nil || m.UnitFiles(role) == nil {
			return []Result{Services.warn("the machine lacks %s or its user", service.Unit).
				advise("Run dsvctl install, unless another supervisor starts the %s.", role)}
		}
		if program := m.MissingProgram(role); program != "" {
			return []Result{Services.fail("%s starts %s, which does not exist", service.Unit, program).
				advise("Install that program or correct the unit, before the %s restarts.", role)}
		}
		for _, dir := range []string{m.Folder(role), dataDir} {
			if path := firstUnreadable(dir, user); path != "" {
				return []Result{Files.fail("the user %s cannot read %s", service.User, path).
					advise("Run chown -R %s: %s", service.User, dir)}
			}
		}
		if !m.Enabled(ctx, service.Unit) {
			return []Result{Services.warn("%s is not enabled", service.Unit).
				advise("dsvctl install without --no-start enables and starts it.")}
		}
		if m.Live {
			if state, err := m.Run(ctx, "systemctl", "is-active", service.Unit); err != nil {
				return []Result{Services.fail("%s is %s", service.Unit, state).advise("See journalctl -u %s", service.Unit)}
			}
		}
		return []Result{Services.ok("%s is enabled", service.Unit)}
	}
}

// backupJobProbe checks the last run of the backup job. It only warns, since that also fails while its node restarts.
func backupJobProbe(m *machine.Machine) probe {
	return func(ctx context.Context) []Result {
		unit := strings.Replace(machine.BackupService, "@", "@due", 1)
		if _, err := m.Run(ctx, "systemctl", "is-failed", unit); err == nil {
			return []Result{Services.warn("the last run of the backup job has failed").advise("See journalctl -u %s", unit)}
		}
		return []Result{Services.ok("%s is enabled", machine.BackupTimer)}
	}
}

// firstUnreadable returns dir or an entry of it whose mode keeps the user out, or "".
func firstUnreadable(dir string, user machine.Owner) string {
	paths := []string{dir}
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if e.Name() != "lost+found" && !strings.HasPrefix(e.Name(), ".") { // No process reads these.
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil && !readable(info, user) {
			return path
		}
	}
	return ""
}

func readable(info fs.FileInfo, user machine.Owner) bool {
	owner := machine.OwnerOf(info)
	switch {
	case owner.UID == user.UID:
		return info.Mode()&0o400 != 0
	case owner.GID == user.GID:
		return info.Mode()&0o040 != 0
	}
	return info.Mode()&0o004 != 0
}

func keeperProbe(m *machine.Machine) probe {
	return func(ctx context.Context) []Result {
		cfg := daemon.DefaultConfig()
		cfg.Listen = m.KeeperListen()
		cfg.Identity = setup.Identity(m.Folder(bundle.Keeper))
		listeners := []listener{{"tcp", cfg.Listen}}
		if m.Environment(bundle.Keeper)[identity.SocketVar] != "" {
			return checkListeners(ctx, "the keeper", nil, listeners)
		}
		id, err := cfg.LoadIdentity()
		if err := errors.Join(cfg.Check(), err); err != nil {
			return []Result{Files.fail("%v", err).advise("Correct that, or run dsvctl install --replace certificates.")}
		}
		ports := checkListeners(ctx, "keeper "+id.ID().Name, verifier(id, identity.RoleKeeper, id.ID().NodeID()), listeners)
		return append(ports, checkExpiry(cfg.Identity.Cert))
	}
}

// checkExpiry evaluates the first certificate in a file.
func checkExpiry(path string) Result {
	ends, err := identity.ReadExpiries(path)
	if err != nil {
		return Files.fail("%v", err)
	}
	end := ends[0]
	day := end.At.UTC().Format(time.DateOnly)
	switch {
	case time.Now().After(end.At):
		return Files.fail("the certificate of %s expired on %s", end.Subject, day).as(health.CertificateExpires)
	case end.Warning() != "":
		return Files.warn("the certificate of %s expires on %s", end.Subject, day).as(health.CertificateExpires)
	}
	return Files.ok("the certificate of %s is valid until %s", end.Subject, day)
}
