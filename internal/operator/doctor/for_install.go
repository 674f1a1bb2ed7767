package doctor

import (
	"context"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// The parts of the result by which IsAboutAbsentKafka knows a broker that does not run. The doctors of earlier releases
// write them too.
const (
	brokerPrefix       = "broker "
	refusesConnections = "refuses connections at"
)

// Remote runs the doctor for `dsvctl install`.
type Remote struct {
	SSH machine.SSH
	// Operator is the workstation's view of the cluster.
	Operator config.Config
}

// Cluster is the function Cluster.
func (r Remote) Cluster(ctx context.Context, hosts []string) []Report {
	return Cluster(ctx, r.Operator, r.SSH, hosts)
}

// NewNode checks a machine for a node that is not installed there yet.
func (r Remote) NewNode(ctx context.Context, t machine.Trial, dataDir string) Report {
	return reportOf(t.Host, func() ([]byte, error) { return r.SSH.TryNewNode(ctx, t, dataDir) })
}

// Surveyed checks what a machine without DSV has told: its clock, and the ports that new processes will need.
func Surveyed(host string, state machine.State, ports []uint16) Report {
	skew := leastSkew(state.Asked, state.Clock, state.Clock, state.Answered)
	report := Report{Machine: host, Results: []Result{evaluateSkew(skew, "the workstation")}}
	for _, port := range ports {
		if slices.Contains(state.Ports, port) {
			taken := Ports.fail("another program listens on port %d", port).advise("ss -tulpn shows which program has a port.")
			report.Results = append(report.Results, taken)
		}
	}
	return report
}

// IsAboutAbsentKafka reports whether a result is to be expected before the brokers run and have the log.
func (r Result) IsAboutAbsentKafka() bool {
	brokerIsOff := strings.HasPrefix(r.Detail, brokerPrefix) && strings.Contains(r.Detail, refusesConnections)
	return r.Check == Kafka || r.Check == Network && brokerIsOff
}

// IsAboutOtherMachines reports whether another machine that is off could cause a result.
func (r Result) IsAboutOtherMachines() bool {
	return r.Check == Kafka || r.Check == Network || r.Check == Names
}

// WarnsOfExpiry reports whether a result says that a certificate will soon expire.
func (r Result) WarnsOfExpiry() bool {
	return r.State == Warning && strings.HasSuffix(r.Advice, health.CertificateExpires.Runbook())
}
