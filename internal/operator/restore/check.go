package restore

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/rollout"
	"github.com/dsvault/dsv/internal/recovery"
)

const runbook = "docs/operate/restore.md#if-the-restore-is-refused"

// check returns what each host has, or all the reasons to change none of them.
func (r *Restore) check(ctx context.Context, stage Stage) (map[string]machine.Inspection, error) {
	if err := r.checkChoices(); err != nil {
		return nil, err
	}
	r.Printf("checking the machines")
	answers := make([]machine.Inspection, len(r.Hosts))
	errs := make([]error, len(r.Hosts))
	lists.Parallel(r.Hosts, func(i int, h Host) { answers[i], errs[i] = r.inspect(ctx, h) })

	found := map[string]machine.Inspection{}
	var failures, obstacles string
	for i, h := range r.Hosts {
		if errs[i] != nil {
			failures += fmt.Sprintf("\n  %s: %v", h.Name, errs[i])
			continue
		}
		in := answers[i]
		found[h.Name] = in
		if obstacle := r.nodeObstacle(h, in, stage); obstacle != "" && len(in.Obstacles) == 0 {
			in.Obstacles = []string{obstacle}
		}
		for _, obstacle := range in.Obstacles {
			obstacles += fmt.Sprintf("\n  %s: %s", h.Name, obstacle)
		}
		for _, file := range in.Kept {
			r.Printf("%s: keeps its own %q", h.Name, file)
		}
	}
	switch {
	case obstacles != "":
		return nil, dsv.E(dsv.KindConflict, dsv.CodeExists,
			"no machine was changed, because a restore overwrites nothing. See "+runbook+obstacles+failures)
	case failures != "":
		return nil, dsv.E(dsv.KindUnavailable, dsv.CodeNotReady,
			"no machine was changed, because not all could be checked. Each needs SSH, and the package of this version of DSV:"+failures)
	case len(r.Rollout.Brokers) == 0 && stage == BeforeLog && !r.hasBegun(found): // A later run waits for Kafka instead.
		r.Printf("checking Kafka")
		return found, r.Directory.CheckKafka(ctx)
	}
	return found, nil
}

// checkChoices refuses now what the rebuild would refuse only after the custodians have come.
func (r *Restore) checkChoices() error {
	nodes := lists.FilterMap(r.Hosts, func(h Host) (string, bool) { return string(h.Node), h.Node != "" })
	for i, id := range r.How.Trust {
		if !slices.Contains(nodes, id) || slices.Contains(r.How.Trust[:i], id) {
			return dsv.Invalid("--trust", "must name some of these nodes, each once: "+strings.Join(nodes, ", "))
		}
	}
	hasWord := slices.Contains(r.How.Keep, rebuild.KeepNone) || slices.Contains(r.How.Keep, rebuild.KeepList)
	if hasWord && len(r.How.Keep) > 1 {
		return dsv.Invalid("--keep-token", "takes either ids, or "+rebuild.KeepNone+", or "+rebuild.KeepList)
	}
	return nil
}

// inspect adds the broker's disk to what a machine says of itself.
func (r *Restore) inspect(ctx context.Context, h Host) (machine.Inspection, error) {
	disk := machine.DiskUnmanaged
	if slices.ContainsFunc(r.Rollout.Brokers, func(b rollout.Broker) bool { return b.Host == h.Name }) {
		var err error
		disk, err = r.Rollout.Machines.BrokerDisk(ctx, h.Name)
		// The operator may run such a broker without SSH. Rollout.Create refuses it if other brokers have the package.
		if !h.RunsDSV && (err != nil || disk == machine.DiskUnmanaged) {
			return machine.Inspection{}, nil
		}
		if err != nil {
			return machine.Inspection{}, err
		}
	}
	in, err := r.Machines.Inspect(ctx, h.Name)
	hasData := disk != machine.DiskUnmanaged && !disk.Empty()
	// The id of the Kafka tells nothing, since a restore has that of its original.
	if hasData && !slices.Contains(in.Installed, bundle.Broker) {
		in.Obstacles = append(in.Obstacles, "the broker's disk "+bundle.BrokerDataDir+" has another Kafka")
	}
	return in, err
}

// nodeObstacle returns why a host's node cannot begin with the backup that this run has for it, or "".
func (r *Restore) nodeObstacle(h Host, in machine.Inspection, stage Stage) string {
	b := r.backupOf(h)
	switch {
	case h.Node == "":
		return ""
	case stage != BeforeLog && b != nil && !in.NodeHasData:
		return fmt.Sprintf("%s has not started from its backup, and %s is already in use: start over with a new directory", h.Node, r.Files.Dir)
	case in.NodeStarted && b != nil && !in.NodeHasData:
		return fmt.Sprintf("%s is enabled, and would start without its backup: run systemctl disable --now dsvnode", h.Node)
	case in.NodeStarted && r.Directory.BackupChanged(h.Node):
		return fmt.Sprintf("%s has started with other backups: name those again, or start over", h.Node)
	case in.Backup != "" && (b == nil || b.SHA256 != in.Backup):
		return fmt.Sprintf("%s has another backup in its data directory: move %s away", h.Node, recovery.RestoreFile)
	}
	return ""
}
