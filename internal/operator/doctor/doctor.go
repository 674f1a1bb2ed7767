// Package doctor checks what DSV needs of a machine: files, names, ports, clock, disk and Kafka. It works before the
// first start and beside running processes, needs no token, and leaves nothing changed.
package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/version"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// State is the outcome of a check.
type State string

// The states.
const (
	OK      State = "ok"
	Warning State = "warning" // DSV works, or the check cannot tell.
	Failed  State = health.FailedCheck
)

// Check names a subject.
type Check string

// The checks.
const (
	Files    Check = "files"
	Services Check = "services"
	Names    Check = "names"
	Ports    Check = "ports"
	Network  Check = "network"
	Clock    Check = "clock"
	Disk     Check = "disk"
	Kafka    Check = "kafka"
	Domains  Check = "domains"
	SSH      Check = "ssh"
)

// Result is one thing that a check has found. The doctors of other machines send it, whatever their release.
type Result struct {
	Check  Check  `json:"check"`
	State  State  `json:"state"`
	Detail string `json:"detail"`
	Advice string `json:"advice,omitempty"`
}

// Report has the results of one machine. Its times are by that machine's clock.
type Report struct {
	Machine string    `json:"machine"`
	Version string    `json:"version,omitempty"`
	Began   time.Time `json:"began"`
	Ended   time.Time `json:"ended"`
	Results []Result  `json:"results"`
}

func (c Check) ok(format string, a ...any) Result {
	return Result{Check: c, State: OK, Detail: fmt.Sprintf(format, a...)}
}

func (c Check) warn(format string, a ...any) Result {
	return Result{Check: c, State: Warning, Detail: fmt.Sprintf(format, a...)}
}

func (c Check) fail(format string, a ...any) Result {
	return Result{Check: c, State: Failed, Detail: fmt.Sprintf(format, a...)}
}

func (r Result) advise(format string, a ...any) Result {
	r.Advice = fmt.Sprintf(format, a...)
	return r
}

// as gives r the advice of the finding with which a running node reports the same.
func (r Result) as(kind *health.Kind) Result { return r.advise("%s", kind.Advice()) }

// probe is a part of an examination that depends on no other.
type probe func(context.Context) []Result

// examine runs all probes at once, so that their timeouts do not add up.
func examine(ctx context.Context, name string, probes []probe) Report {
	report := Report{Machine: name, Version: version.Build(), Began: time.Now()}
	found := make([][]Result, len(probes))
	lists.Parallel(probes, func(i int, p probe) { found[i] = p(ctx) })
	report.Results = slices.Concat(found...)
	report.Ended = time.Now()
	return report
}

// known is a probe whose results are there already.
func known(results ...Result) probe {
	return func(context.Context) []Result { return results }
}

const thisMachine = "this machine"

// Machine checks the processes that are installed on m.
func Machine(ctx context.Context, m *machine.Machine) (Report, error) {
	var probes []probe
	if m.Folder(bundle.Node) != "" {
		cfg, err := m.NodeConfig()
		probes = append(probes, serviceProbe(m, bundle.Node, cfg.Node.DataDir))
		probes = append(probes, nodeProbes(cfg, err)...)
	}
	if m.Live && m.Enabled(ctx, machine.BackupTimer) {
		probes = append(probes, backupJobProbe(m))
	}
	if m.Folder(bundle.Keeper) != "" {
		probes = append(probes, serviceProbe(m, bundle.Keeper, ""), keeperProbe(m))
	}
	if m.Folder(bundle.Broker) != "" {
		probes = append(probes, known(checkExpiry(m.Path(bundle.BrokerFolder, bundle.KeystoreFile))))
		if m.HasBrokerPackage() {
			probes = append(probes, serviceProbe(m, bundle.Broker, m.Path(bundle.BrokerDataDir)))
		}
	}
	if len(probes) == 0 {
		return Report{}, errors.New("no node and no keeper is installed here, or only root can see them. " +
			"Run dsvctl install first; on the workstation, give --dir")
	}
	return examine(ctx, thisMachine, append(probes, checkTimeSync)), nil
}

// Node checks a node that systemd does not run, by its configuration file and environment.
func Node(ctx context.Context, path string, env config.Env) Report {
	return examine(ctx, thisMachine, append(nodeProbes(config.Load(path, env)), checkTimeSync))
}
