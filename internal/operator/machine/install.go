package machine

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/bundle"
)

// The words of Options.Replace that stand for several files.
const (
	ReplaceAll          = "all"
	ReplaceNone         = "none"
	ReplaceCertificates = "certificates"
)

// Options are those of Install.
type Options struct {
	// NoStart leaves the units disabled and stopped.
	NoStart bool
	// Replace names the installed files that give way to the bundle's. All others are kept. If it is empty, a file
	// that differs is an error.
	Replace []string
}

// change is what an installation does to the folder of one process.
type change struct {
	role         bundle.Role
	who          string // like "node n1"
	dir          string
	installed    bundle.Folder // the files before
	files        bundle.Folder // the files after
	replaced     []string
	kept         []string
	slowFailover bool // the broker keeps the unchanged settings of an earlier release
}

// Install gives the machine the users, folders and units of a bundle, and starts its processes. It checks all
// that it can before it changes anything. It can be repeated, and restarts no process but a watchdog.
func (m *Machine) Install(ctx context.Context, b *bundle.Bundle, o Options) error {
	if b.Renewal {
		err := m.renew(ctx, b)
		return errors.Join(err, m.renewBackupJob()) // The node may have its new CA although the renewal has failed.
	}
	changes, err := m.plan(b, o.Replace)
	if err != nil {
		return err
	}
	job, err := m.planJob(b, o.Replace)
	if err != nil {
		return err
	}
	for _, c := range changes {
		if err := c.checkPeers(ctx, b.Peers); err != nil {
			return err
		}
	}
	for _, c := range changes {
		if err := m.apply(ctx, c, b.Manifest); err != nil {
			return err
		}
	}
	var jobErr error // A faulty place for backups does not hold up the processes.
	if job.Kept {
		jobErr = m.renewBackupJob()
	} else {
		jobErr = m.writeBackupJob(ctx, b.BackupJob)
	}
	if m.Live {
		if _, err := m.Run(ctx, "systemctl", "daemon-reload"); err != nil {
			return err
		}
	}
	if b.Folders[bundle.Node] != nil {
		if _, err := m.NodeConfig(); err != nil {
			m.Printf("nothing is started, because the node would refuse its files")
			return err
		}
	}
	var brokerErr error // A broker without its disk does not hold up the keeper and the node.
	for _, c := range changes {
		unit := Services[c.role].Unit
		switch {
		case c.role == bundle.Broker && !m.HasBrokerPackage():
			m.printBrokerAdvice(b.KafkaID)
		case o.NoStart:
			m.Printf("%s is not started, as asked", unit)
		case c.role == bundle.Broker:
			brokerErr = m.startBroker(ctx, b.Manifest)
		case c.role == bundle.Node && b.Hold != "":
			m.Printf("%s is not started: %s", unit, b.Hold)
		default:
			if err := m.start(ctx, unit); err != nil {
				return err
			}
		}
	}
	if b.BackupJob != nil && jobErr == nil && !o.NoStart {
		jobErr = m.startBackupJob(ctx)
	}
	if brokerErr != nil && errors.Is(jobErr, ErrNoShare) {
		return brokerErr
	}
	return errors.Join(brokerErr, jobErr)
}

// plan returns the changes, or the reason to make none.
func (m *Machine) plan(b *bundle.Bundle, replace []string) ([]*change, error) {
	if err := m.checkNode(b); err != nil {
		return nil, err
	}
	var changes []*change
	var differing, words []string
	for _, role := range bundle.Roles {
		if b.Folders[role] == nil {
			continue
		}
		if _, err := m.program(); err != nil && role != bundle.Broker {
			return nil, err
		}
		c, err := compare(role, m.Path(Services[role].Folder), b, replace)
		if err != nil {
			return nil, err
		}
		changes = append(changes, c)
		for _, name := range c.kept {
			differing = append(differing, filepath.Join(c.dir, name))
			words = append(words, replaceWord(name))
		}
	}
	if len(differing) == 0 {
		return changes, nil
	}
	if len(replace) == 0 {
		slices.Sort(words)
		return nil, refusal("the bundle differs from %s, and these are the newer ones if it comes from an old copy of the cluster directory. "+
			"Add --replace %s to take the bundle's, or --replace %s to keep these",
			strings.Join(differing, ", "), strings.Join(slices.Compact(words), ","), ReplaceNone)
	}
	return changes, checkReplace(changes, replace)
}

// checkReplace refuses a mistyped name, which would keep the very file that was to be replaced.
func checkReplace(changes []*change, replace []string) error {
	for _, word := range replace {
		isFile := slices.ContainsFunc(changes, func(c *change) bool { return c.files[word] != nil })
		if !isFile && !slices.Contains([]string{ReplaceNone, ReplaceCertificates, ReplaceBackups}, word) {
			return refusal("the bundle has no file %s, which --replace names", word)
		}
	}
	return nil
}

// replaceWord returns what stands for a file in Options.Replace. Certificates and keys change only together.
func replaceWord(name string) string {
	if bundle.IsCertificate(name) {
		return ReplaceCertificates
	}
	return name
}

// compare plans the change of one folder. It refuses the folder of another process.
func compare(role bundle.Role, dir string, b *bundle.Bundle, replace []string) (*change, error) {
	offered := b.Folders[role]
	installed, err := readInstalled(dir, offered)
	if err != nil {
		return nil, err
	}
	id, err := checkIdentity(role, dir, installed, b)
	if err != nil {
		return nil, err
	}

	c := &change{role: role, who: describe(id), dir: dir, installed: installed, files: maps.Clone(offered)}
	for _, name := range slices.Sorted(maps.Keys(installed)) {
		switch {
		case bytes.Equal(installed[name], offered[name]):
		case slices.Contains(replace, ReplaceAll), slices.Contains(replace, replaceWord(name)):
			c.replaced = append(c.replaced, name)
		case name == bundle.PropertiesFile && bytes.Equal(installed[name], earlierBrokerSettings(offered[name])):
			c.slowFailover = true
			c.files[name] = installed[name]
		default:
			c.kept = append(c.kept, name)
			c.files[name] = installed[name]
		}
	}
	return c, nil
}

// checkIdentity returns whom the offered certificate names. It refuses if the folder dir is that of another process
// or cluster.
func checkIdentity(role bundle.Role, dir string, installed bundle.Folder, b *bundle.Bundle) (identity.ID, error) {
	offered := b.Folders[role]
	loaded, err := identity.FromPEM(offered[bundle.CAFile], offered[bundle.CertFile], offered[bundle.KeyFile])
	if err != nil {
		return identity.ID{}, refusal("the %s could not use the bundle's certificate: %v", role, err)
	}
	id := loaded.ID()
	present := idOf(parseCertificates(installed[bundle.CertFile]))
	if present != (identity.ID{}) && present != id {
		return id, refusal("%s belongs to %s of cluster %s, and the bundle is for %s of cluster %s. "+
			"To reuse this machine, stop that process, and move its folder and its data away",
			dir, describe(present), present.Cluster, describe(id), id.Cluster)
	}
	presentCluster, offeredCluster := ClusterOf(installed), ClusterOf(offered)
	if presentCluster != "" && offeredCluster != "" && presentCluster != offeredCluster {
		return id, refusal("%s belongs to the cluster with the id %.12s, and the bundle is for another one, with %.12s. "+
			"See docs/runbooks/directory-lost.md", dir, presentCluster, offeredCluster)
	}
	return id, checkAuthorities(b, role, installed)
}

// ClusterOf returns the id of the cluster that the configuration in a folder names, or "".
func ClusterOf(folder bundle.Folder) string {
	cfg, _ := config.Parse(folder[bundle.ConfigFile], Services[bundle.Node].Folder, nil) // A fault elsewhere does not matter.
	return cfg.Cluster.ID
}

// earlierBrokerSettings returns what release 0.4 wrote in the place of a broker's settings.
func earlierBrokerSettings(current []byte) []byte {
	return bytes.Replace(current, []byte(bundle.FailoverSettings), nil, 1)
}

// checkNode refuses a faulty configuration, and a data directory that would harm the node or the machine.
func (m *Machine) checkNode(b *bundle.Bundle) error {
	folder := b.Folders[bundle.Node]
	if folder == nil {
		return nil
	}
	cfg, err := config.Parse(folder[bundle.ConfigFile], Services[bundle.Node].Folder, nil)
	if err != nil {
		return err
	}
	next := cmp.Or(b.DataDir, defaultDataDir)
	if exists(m.Path(next, config.RootCheckFile)) {
		return nil
	}
	for _, present := range []string{m.Environment(bundle.Node)[dataDirVar], cfg.Node.DataDir} {
		if exists(m.Path(present, config.RootCheckFile)) {
			return refusal("the node has its data in %s, and the bundle names %s. Set its data_dir in cluster.yaml, or move the data",
				present, next)
		}
	}
	if b.DataDir != "" && m.holdsOtherFiles(next) {
		return refusal("data_dir %s contains other users' files, which they could no longer access. Set a separate directory in cluster.yaml", next)
	}
	return nil
}

// holdsOtherFiles reports whether a folder is neither empty nor the node's.
func (m *Machine) holdsOtherFiles(dir string) bool {
	info, statErr := os.Stat(m.Path(dir))
	user, userErr := m.User(Services[bundle.Node].User)
	if errors.Join(statErr, userErr) == nil && OwnerOf(info).UID == user.UID {
		return false
	}
	entries, _ := os.ReadDir(m.Path(dir))
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != "lost+found" })
}

func (m *Machine) apply(ctx context.Context, c *change, manifest bundle.Manifest) error {
	owner, err := m.ownerFor(ctx, c)
	if err != nil {
		return err
	}
	if err := makePrivateFolder(c.dir, owner); err != nil {
		return err
	}
	if err := c.write(owner); err != nil {
		return err
	}
	m.Printf("%s has its files in %s", c.who, c.dir)
	if len(c.replaced) > 0 {
		m.Printf("replaced %s; no process is restarted", strings.Join(c.replaced, ", "))
	}
	if c.slowFailover {
		m.Printf("the broker still uses Kafka's long default timeouts: add --replace %s, and restart one broker at a time", bundle.PropertiesFile)
	}
	if len(c.kept) > 0 {
		m.Printf("kept the machine's own %s", strings.Join(c.kept, ", "))
	}

	switch c.role {
	case bundle.Broker:
		if err := m.writeWatchdog(manifest); err != nil {
			return err
		}
		if exists(m.Path(bundle.BrokerDataDir)) {
			return nil
		}
		return makePrivateFolder(m.Path(bundle.BrokerDataDir), owner)
	case bundle.Node:
		if err := makePrivateFolder(m.Path(cmp.Or(manifest.DataDir, defaultDataDir)), owner); err != nil {
			return err
		}
	}
	return m.writeUnit(c.role, manifest)
}

// ownerFor returns the user of a process. A broker may run as any user, so a folder that was given to one stays so.
func (m *Machine) ownerFor(ctx context.Context, c *change) (Owner, error) {
	info, err := os.Stat(c.dir)
	if err == nil && c.role == bundle.Broker && OwnerOf(info).UID != 0 {
		return OwnerOf(info), nil
	}
	return m.addUser(ctx, Services[c.role].User)
}

// refusal is an error that comes before any change.
func refusal(format string, a ...any) error {
	return dsv.E(dsv.KindConflict, dsv.CodeExists, "nothing was changed: "+fmt.Sprintf(format, a...))
}
