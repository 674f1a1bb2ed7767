package clustercmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/operator/doctor"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// NewDoctor returns the command dsvctl doctor.
func NewDoctor(a *cmdutil.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "doctor [--dir DIR [HOST…]]",
		Short: "Check files, names, ports, clocks, disks and Kafka, before the first start or later",
		Long: `Check what the node and the keeper of this machine need; run it as root. With
--dir, check the workstation, and through SSH each HOST, or else all machines
that run a node or a keeper. It needs no token, and changes nothing.
See docs/operate/doctor.md.

Exit codes: 0 no check has failed, though some may warn; 6 one has failed.`,
		Example: "  dsvctl doctor --dir prod\n  dsvctl doctor --verbose",
	}
	dir := c.Flags().String("dir", "", "cluster directory, made by dsvctl init")
	file := c.Flags().String("config", "", "dsv.yaml of a node that systemd does not run, as in a pod")
	root := c.Flags().String("root", "/", "check what dsvctl install --root has installed below this directory")
	verbose := c.Flags().BoolP("verbose", "v", false, "also show the checks that pass")
	ssh := SSHFlag(a, c)
	c.MarkFlagsMutuallyExclusive("dir", "config", "root")
	c.RunE = func(cmd *cobra.Command, hosts []string) error {
		ctx := cmd.Context()
		var reports []doctor.Report
		var err error
		switch {
		case *dir != "":
			reports, err = checkCluster(ctx, a, *dir, hosts, ssh())
		case len(hosts) > 0 || cmd.Flags().Changed("ssh"):
			err = cmdutil.Usage("--dir is missing: checking other machines needs the cluster directory")
		case *file != "":
			reports = []doctor.Report{doctor.Node(ctx, *file, os.LookupEnv)}
		default:
			reports, err = checkMachine(ctx, a, *root)
		}
		if err != nil {
			return err
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return printReports(a, reports, *verbose)
	}
	return c
}

func checkCluster(ctx context.Context, a *cmdutil.App, dir string, hosts []string, ssh machine.SSH) ([]doctor.Report, error) {
	r, err := setup.View(dir)
	if err != nil {
		return nil, err
	}
	machines, err := ChooseMachines(a, r, hosts)
	if err != nil {
		return nil, err
	}
	reports := doctor.Cluster(ctx, r.OperatorConfig(), ssh, HostsOf(machines))
	workstation := &reports[0]
	workstation.Results = append(workstation.Results, doctor.EvaluateDomains(r.Domains())...)
	return reports, nil
}

func checkMachine(ctx context.Context, a *cmdutil.App, root string) ([]doctor.Report, error) {
	m, err := ThisMachine(a, root)
	if err != nil {
		return nil, err
	}
	report, err := doctor.Machine(ctx, m)
	return []doctor.Report{report}, err
}

func printReports(a *cmdutil.App, reports []doctor.Report, verbose bool) error {
	failures := doctor.Findings(reports, doctor.Failed)
	warnings := doctor.Findings(reports, doctor.Warning)
	err := a.Print(reports, func(w io.Writer) {
		for _, line := range health.Lines(slices.Concat(failures, warnings)) {
			output.Row(w, line)
		}
		for i, report := range reports {
			passed := lists.FilterMap(report.Results, func(r doctor.Result) (doctor.Result, bool) { return r, r.State == doctor.OK })
			summary := fmt.Sprintf("%s: %d of %d checks pass", report.Machine, len(passed), len(report.Results))
			if report.Version != "" {
				summary += ", by dsvctl " + report.Version
			}
			output.Row(w, summary)
			for _, r := range passed {
				if verbose || i == 0 && r.Check == doctor.Domains { // All machines have the same domains.
					output.Row(w, fmt.Sprintf("  %-8s  %s", r.Check, r.Detail))
				}
			}
		}
		output.Row(w, output.Pluralize(len(failures), "failure")+", "+output.Pluralize(len(warnings), "warning"))
	})
	if err == nil && len(failures) > 0 {
		return exit.Error(exit.Degraded)
	}
	return err
}
