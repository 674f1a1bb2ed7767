package machine

import (
	"context"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dsvault/dsv/internal/operator/bundle"
)

// brokerJars is the folder from which the broker's unit loads Kafka.
const brokerJars = "/usr/share/dsv-kafka"

// processRoles lists the roles that have a process which runs all the time.
var processRoles = []bundle.Role{bundle.Broker, bundle.Keeper, bundle.Node}

// State is what another machine has, and what runs there.
type State struct {
	// Clock is the time that the machine showed between Asked and Answered, which are by this machine's clock.
	Asked, Clock, Answered time.Time
	// Architecture is Debian's name for it, or "" on a machine without dpkg.
	Architecture string
	// Packages has the versions of DSV's installed packages, by name.
	Packages map[string]string
	// Ports lists the TCP ports on which some program listens.
	Ports     []uint16
	Processes map[bundle.Role]*Process
	// BackupJob is the checksum of the settings of the backup job, or "" if the machine has none.
	BackupJob string
}

// Process is the unit and the folder of one role on another machine. Both may be missing.
type Process struct {
	// Activity is systemd's ActiveState.
	Activity string
	Enabled  bool
	// Invocation identifies one run of the process.
	Invocation string
	Program    string
	// Changed names what was replaced since the process started: "program", "unit", or a file of its folder.
	Changed []string

	// Sums has the SHA-256 of each file in the folder, and Texts the content of a few that are not secret.
	Sums  map[string]string
	Texts bundle.Folder

	started time.Time
}

// Runs reports whether the process runs.
func (p *Process) Runs() bool { return p.Activity == "active" || p.Activity == "reloading" }

// Fails reports whether the process should run, but has exited.
func (p *Process) Fails() bool { return p.Activity == "failed" || p.Activity == "activating" }

// IsNew reports whether the process has yet to be started by an installation.
func (p *Process) IsNew() bool { return !p.Enabled && !p.Runs() }

// RunsPackagedProgram reports whether a node or a keeper would run a program of the package dsv, once that is there.
func (p *Process) RunsPackagedProgram() bool {
	return p.Program == "" || p.Program == packagedProgram || p.Program == packagedKeeper
}

// Certificate returns the certificate in the folder, or nil.
func (p *Process) Certificate() *x509.Certificate { return Leaf(p.Texts) }

// Accepts reports whether a certificate is valid now, by the CAs in the folder.
func (p *Process) Accepts(cert *x509.Certificate) bool {
	return IsCurrent(cert) && Authorities(parseCertificates(p.Texts[bundle.CAFile])).IssuerOf(cert) != nil
}

// Survey returns the state of a host, and changes nothing there.
func (s SSH) Survey(ctx context.Context, host string) (State, error) {
	lines := callLine("describe_machine") + callLine("describe_backup_job", jobSettingsFile)
	for _, role := range processRoles {
		args := []string{string(role), Services[role].Folder, Services[role].Unit}
		if role == bundle.Broker {
			args = append(args, brokerJars)
		}
		lines += callLine("describe_service", args...)
	}
	asked := time.Now()
	output, err := s.callBriefly(ctx, host, lines, nil)
	if err != nil {
		return State{}, err
	}
	state, err := parseState(string(output))
	state.Asked, state.Answered = asked, time.Now()
	return state, err
}

// parseState skips the lines that it does not know, since a login may print its own.
func parseState(output string) (State, error) {
	s := State{Packages: map[string]string{}, Processes: map[bundle.Role]*Process{}}
	var process *Process
	for line := range strings.Lines(output) {
		fact, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		switch {
		case fact == "role":
			process = &Process{Sums: map[string]string{}, Texts: bundle.Folder{}}
			s.Processes[bundle.Role(value)] = process
		case process != nil:
			process.add(fact, value)
		default:
			s.add(fact, value)
		}
	}
	lacksRole := slices.ContainsFunc(processRoles, func(role bundle.Role) bool { return s.Processes[role] == nil })
	if lacksRole || s.Clock.IsZero() {
		return State{}, errors.New("it did not report its state: its SSH login must run the command that it is given")
	}
	return s, nil
}

func (s *State) add(fact, value string) {
	switch fact {
	case "clock":
		s.Clock = parseTime(value)
	case "architecture":
		s.Architecture = value
	case "backups":
		s.BackupJob = value
	case "port":
		port, _ := strconv.ParseUint(value, 16, 16)
		s.Ports = append(s.Ports, uint16(port))
	case "package":
		if name, version, ok := strings.Cut(value, " installed "); ok {
			s.Packages[name] = version
		}
	}
}

func (p *Process) add(fact, value string) {
	first, name, _ := strings.Cut(value, " ")
	switch fact {
	case "ActiveState":
		p.Activity = value
	case "UnitFileState":
		p.Enabled = value == "enabled"
	case "InvocationID":
		p.Invocation = value
	case "started":
		p.started = parseTime(value)
	case "program":
		p.Program = value
	case "changed":
		if parseTime(first).After(p.started) && !slices.Contains(p.Changed, name) {
			p.Changed = append(p.Changed, name)
		}
	case "text":
		p.Texts[name], _ = base64.StdEncoding.DecodeString(first)
	case "sum":
		p.Sums[name] = first
	}
}

// parseTime reads seconds since 1970 with a fraction. It returns the zero time for any other text.
func parseTime(text string) time.Time {
	since, err := time.ParseDuration(text + "s")
	if err != nil {
		return time.Time{}
	}
	return time.Unix(0, 0).Add(since)
}
