package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/failure"
)

// HasBackups reports whether the topology gives enough nodes a backup job to restore the cluster.
func (d *Directory) HasBackups() bool { return d.Topology.backupJobs() >= d.Topology.Quorum.K }

func (t *Topology) backupJobs() int {
	return lists.Count(t.Nodes, func(n Node) bool { return n.Backups != "" })
}

// checkBackups refuses places that no job can use, and a bucket that would have a whole set.
func (t *Topology) checkBackups(f *config.Faults) {
	inBucket := map[string]int{}
	for i, n := range t.Nodes {
		if n.Backups == "" {
			continue
		}
		at := fmt.Sprintf("nodes[%d].backups", i)
		if err := bundle.CheckPlace(n.Backups); err != nil {
			f.Add(at, "%v", err)
		}
		if strings.HasPrefix(n.Backups+"/", strings.TrimSuffix(n.DataDir, "/")+"/") {
			f.Add(at, "must not be inside the node's data_dir, because the backups would be lost with it")
		}
		bucket := bundle.Bucket(n.Backups)
		inBucket[bucket]++
		if bucket != "" && inBucket[bucket] == t.Quorum.K {
			f.Add(at, "would put the backups of %d nodes into the bucket %s. Together with the key custodians' keys, "+
				"they would reveal every secret. Give each node a bucket of its own", t.Quorum.K, bucket)
		}
	}
	if t.KeepBackups != 0 && t.KeepBackups < bundle.MinKeep {
		f.Add("keep_backups", "must be at least 1d, or be left out to keep all backups")
	}
}

// checkBackupSet refuses a new cluster whose backups could never be restored. Check does not, since a change of the
// members may leave too few jobs for a while.
func (t *Topology) checkBackupSet() error {
	jobs := t.backupJobs()
	if jobs >= t.Quorum.K || jobs == 0 && t.KeepBackups == 0 {
		return nil
	}
	return dsv.Invalid("backups", fmt.Sprintf("has places for %d of the nodes, and a restore needs the backups of %d", jobs, t.Quorum.K))
}

// PrintBackupWarnings prints what is doubtful about the backups of the topology, if it has any.
func (d *Directory) PrintBackupWarnings() {
	t := &d.Topology
	if t.backupJobs() == 0 {
		return
	}
	for _, fault := range t.placeFaults("Run: dsvctl install --dir " + ShellWord(d.Dir)) {
		d.Printf("WARNING: the backups are at risk: %s", fault)
	}
	if t.KeepBackups == 0 {
		d.Printf("The backup jobs will delete nothing. To have them delete old files, set keep_backups in %s.", TopologyFile)
	}
}

// ChangeBackups gives nodes the places that the values of `dsvctl install --backups` name. It refuses a change that
// makes one more share or bucket a risk.
func (d *Directory) ChangeBackups(items []string) error {
	next := d.Topology
	next.Nodes = slices.Clone(next.Nodes)
	if err := SetBackups(next.Nodes, items); err != nil {
		return err
	}
	if err := next.Check(); err != nil {
		return err
	}
	if faults := next.storageFaults(); len(faults) > len(d.Topology.storageFaults()) {
		return dsv.Invalid("--backups", "was not applied, since "+strings.Join(faults, "\n  "))
	}
	d.Topology = next
	d.printBackupCredentials()
	if err := d.WriteTopology(); err != nil {
		return err
	}
	return d.RefreshBundles()
}

// printBackupCredentials names the files of credentials that jobs for S3 lack.
func (d *Directory) printBackupCredentials() {
	for _, n := range d.Topology.Nodes {
		if path := d.Layout().BackupCredentials(n.ID); bundle.Bucket(n.Backups) != "" && !Exists(path) {
			d.Printf("Unless %s has a role for %s, write its AWS_ variables into %s before you install it.", n.Host, n.Backups, path)
		}
	}
}

// backupJob returns the job of a node, or nil if it has none. A cluster for practice has none, since its topology may
// name the places of the live cluster.
func (d *Directory) backupJob(id dsv.NodeID) (*bundle.BackupJob, error) {
	i := slices.IndexFunc(d.Topology.Nodes, func(n Node) bool { return n.ID == id })
	if i < 0 || d.Topology.Nodes[i].Backups == "" {
		return nil, nil
	}
	_, known, err := d.KnownConfigs()
	if err != nil || known.IsPractice() || d.Layout().RestoreNoted(PracticeNote) {
		return nil, err
	}
	job := &bundle.BackupJob{Place: d.Topology.Nodes[i].Backups, Keep: d.Topology.KeepBackups, Fingerprint: d.Topology.Fingerprint}
	if bundle.Bucket(job.Place) == "" {
		return job, nil
	}
	path := d.Layout().BackupCredentials(id)
	text, err := textfile.Read(path)
	defer clear(text)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, failure.File(path, err)
	}
	job.Credentials = string(text)
	if err := bundle.CheckCredentials(job.Credentials); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return job, nil
}
