// Package restore orders the steps of `dsvctl restore --install`, from verified backups to a healthy cluster.
//
// No file records which steps are done. Each run asks the machines and the directory, and does what is missing.
package restore

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/operator/backupset"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/protect"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/rollout"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// Machines reaches the machines of the new cluster.
type Machines interface {
	Inspect(ctx context.Context, host string) (machine.Inspection, error)
	SendBackup(ctx context.Context, host string, b backupset.Backup) error
	// StartNodes enables and starts the nodes of hosts, which rollout.Rollout.Deliver holds back in a restore.
	StartNodes(ctx context.Context, hosts []string) error
}

// Directory is the new cluster directory, and reaches the nodes and Kafka. ClusterDirectory implements it.
type Directory interface {
	Stage() Stage
	BackupChanged(node dsv.NodeID) bool
	NoteBackups() error
	CheckKafka(ctx context.Context) error
	AbandonedTopics(ctx context.Context) ([]string, error)
	NodeStates(ctx context.Context) (map[dsv.NodeID]NodeState, error)
	SealedNodes(ctx context.Context) ([]string, error)
	Rebuild(ctx context.Context, how rebuild.Options) error
	RefreshBundles() error
	KnownProtection() (protect.Status, error)
}

// Host is a machine of the topology.
type Host struct {
	Name string
	// Node is empty if the machine has none.
	Node dsv.NodeID
	// RunsDSV is false if the machine has only a broker.
	RunsDSV bool
}

// Restore brings one cluster back from its backups.
type Restore struct {
	Hosts    []Host
	Backups  []backupset.Backup
	Quorum   dsv.Quorum
	Practice bool
	How      rebuild.Options
	Files    setup.Layout

	Directory Directory
	Machines  Machines
	// Rollout installs the machines and their brokers, and waits for a healthy cluster.
	Rollout rollout.Rollout
	// Confirm is called before the first machine is changed.
	Confirm func() error
	Printf  func(format string, a ...any)
}

// Run carries the restore out. It can be repeated after an error, and after its end.
func (r *Restore) Run(ctx context.Context) error {
	stage := r.Directory.Stage()
	found, err := r.check(ctx, stage)
	if err != nil {
		return err
	}
	if stage == BeforeLog {
		if err := r.setUp(ctx, found); err != nil {
			return err
		}
	}
	if stage == LogDone {
		r.Printf("The log of %s is rebuilt already, so no backup is read again. "+
			"Another restore needs a new directory and empty machines.", r.Files.Dir)
	} else if err := r.rebuildLog(ctx); err != nil {
		return err
	}
	if r.Directory.Stage() != LogDone {
		r.Printf("The log is not rebuilt yet. To continue, repeat this command with --keep-token ID,ID or --keep-token %s.", rebuild.KeepNone)
		return nil
	}
	return r.finish(ctx)
}

// setUp gives the machines their files and backups, and starts all processes.
func (r *Restore) setUp(ctx context.Context, found map[string]machine.Inspection) error {
	if !r.hasBegun(found) {
		if err := r.Confirm(); err != nil {
			return err
		}
	}
	if err := r.Directory.NoteBackups(); err != nil {
		return err
	}
	if err := r.install(ctx); err != nil {
		return err
	}
	if err := r.sendBackups(ctx, found); err != nil {
		return err
	}
	r.Printf("starting the nodes")
	return r.Machines.StartNodes(ctx, r.hosts(func(h Host) bool { return h.Node != "" }))
}

// hasBegun reports whether an earlier run has changed a machine.
func (r *Restore) hasBegun(found map[string]machine.Inspection) bool {
	return slices.ContainsFunc(r.Hosts, func(h Host) bool { return len(found[h.Name].Installed) > 0 })
}

// install starts the keepers and the brokers of the package dsv-kafka, but no node.
func (r *Restore) install(ctx context.Context) error {
	hosts := r.hosts(func(h Host) bool { return h.RunsDSV })
	r.Printf("setting up %s", strings.Join(hosts, ", "))
	packaged, err := r.Rollout.Create(ctx, hosts)
	if err == nil && !packaged {
		err = r.Rollout.Deliver(ctx, hosts, true)
	}
	if err != nil || len(r.Rollout.Brokers) == 0 {
		return err
	}
	if !packaged {
		r.Printf("The package dsv-kafka is not installed, so start the brokers yourself: see docs/install/bundles.md")
	}
	return r.Directory.CheckKafka(ctx) // Brokers with the new certificates could not be asked earlier.
}

// sendBackups sends each backup that has not arrived yet to its own node, all at once.
func (r *Restore) sendBackups(ctx context.Context, found map[string]machine.Inspection) error {
	missing := lists.FilterMap(r.Hosts, func(h Host) (Host, bool) {
		arrived := found[h.Name].NodeStarted || found[h.Name].Backup != ""
		return h, r.backupOf(h) != nil && !arrived
	})
	for _, h := range missing {
		r.Printf("%s: sending %s", h.Name, r.backupOf(h).File)
	}
	failures := make([]string, len(missing))
	lists.Parallel(missing, func(i int, h Host) {
		if err := r.Machines.SendBackup(ctx, h.Name, *r.backupOf(h)); err != nil {
			failures[i] = fmt.Sprintf("\n  %s: %v", h.Name, err)
		}
	})
	if text := strings.Join(failures, ""); text != "" {
		return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "not all backups have arrived. Fix this, and run the command again:"+text)
	}
	return nil
}

func (r *Restore) rebuildLog(ctx context.Context) error {
	if err := r.awaitCustodians(ctx); err != nil {
		return err
	}
	if err := r.awaitKafka(ctx); err != nil {
		return err
	}
	return r.Directory.Rebuild(ctx, r.How)
}

// finish waits for a healthy cluster. What is left to do is told in any case, since the nodes serve already.
func (r *Restore) finish(ctx context.Context) error {
	if err := r.Directory.RefreshBundles(); err != nil {
		return err
	}
	protection, err := r.Directory.KnownProtection()
	if err != nil {
		return err
	}
	if err := r.awaitUnsealed(ctx); err != nil {
		return err
	}
	r.Printf("waiting up to %s for the nodes without a backup to repair their shards", r.Rollout.Timeout)
	waiting, cancel := context.WithTimeout(ctx, r.Rollout.Timeout)
	defer cancel()
	err = r.Rollout.AwaitHealthy(waiting)
	r.printAbandonedTopics(ctx)
	r.printRemainingSteps(protection)
	if err != nil {
		return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, fmt.Sprintf("%v. A large cluster may only need longer: watch dsvctl status", err))
	}
	return nil
}

func (r *Restore) hosts(wanted func(Host) bool) []string {
	return lists.FilterMap(r.Hosts, func(h Host) (string, bool) { return h.Name, wanted(h) })
}

// backupOf returns the backup of a host's node, or nil.
func (r *Restore) backupOf(h Host) *backupset.Backup {
	i := slices.IndexFunc(r.Backups, func(b backupset.Backup) bool { return b.Node == h.Node })
	if i < 0 {
		return nil
	}
	return &r.Backups[i]
}
