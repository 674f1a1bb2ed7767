// Package backupset checks that backups of several nodes can be used together.
package backupset

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
)

// Backup is a backup of a node in which no damage was found.
type Backup struct {
	File   string
	SHA256 string // of its whole content, in hex
	// FromPlace means that the operator named a directory or a prefix, in which this is the newest backup of its node.
	FromPlace bool
	// LackingSegments counts the closed segments of the audit log that are missing or damaged.
	LackingSegments int
	recovery.Header
}

// AuditShortfall says what the backup lacks of its audit log, or is empty.
func (b Backup) AuditShortfall() string {
	if b.LackingSegments == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %d older parts of the audit log are missing or damaged: the folder audit-* must lie beside %s",
		b.LackingSegments, len(b.Segments()), b.File)
}

// Compare refuses backups that cannot be used together, and tells warn of those that are in doubt. It does not
// count them. It returns the fingerprint of the CONFIGs that all share, or "" if the cluster's id stands for that.
// There must be a backup.
func Compare(backups []Backup, warn func(string, ...any)) (shared string, err error) {
	files := map[dsv.NodeID]string{}
	for _, b := range backups {
		if twin, ok := files[b.Node]; ok {
			return "", dsv.Invalid("BACKUP", fmt.Sprintf("%s and %s are backups of the same node: give only the newer one", twin, b.File))
		}
		files[b.Node] = b.File
		if err := b.fits(backups[0]); err != nil {
			return "", err
		}
		if b.Shortfall() != "" {
			warn("WARNING: %s was taken when %s %s, so some versions may be lost. If you have enough complete backups, leave it out: "+
				"see docs/operate/restore.md#if-the-restore-is-refused", b.File, b.Node, b.Shortfall())
		}
	}
	return compareConfigs(backups, warn)
}

// fits refuses a backup that is not of the same cluster, log and members as first.
func (b Backup) fits(first Backup) error {
	own, err := b.Config()
	if err != nil {
		return dsv.Invalid("BACKUP", b.File+": "+err.Error())
	}
	other, _ := first.Config() // It was checked against itself.
	switch {
	case !slices.Contains(own.Members, b.Node):
		return dsv.Invalid("BACKUP", b.File+" is from a node that is not a member of its cluster")
	case b.ClusterID != first.ClusterID:
		return dsv.Invalid("BACKUP", b.File+" is from another cluster than "+first.File)
	case b.Generation != first.Generation:
		return dsv.Invalid("BACKUP", fmt.Sprintf("the log was moved or rebuilt between %s and %s: use only backups from before that, "+
			"or only from after it", first.File, b.File))
	case !slices.Equal(own.Members, other.Members):
		return dsv.Invalid("BACKUP", fmt.Sprintf("the members have changed between %s and %s: use only backups from before that, "+
			"or only from after it", first.File, b.File))
	}
	return nil
}

// compareConfigs compares the CONFIGs of the backups, and returns the fingerprint of those that all share. Each file
// brings the keys by which it is verified, so a forged one can omit that a key was replaced.
func compareConfigs(backups []Backup, warn func(string, ...any)) (string, error) {
	longest := slices.MaxFunc(backups, func(a, b Backup) int { return len(a.Configs) - len(b.Configs) })
	all, newest, _ := meta.ReadChain(longest.Configs, longest.ClusterID) // Backup.fits has verified each chain.
	shared := len(all)
	for _, b := range backups {
		shared = min(shared, len(b.Configs))
		chain, own, _ := meta.ReadChain(b.Configs, b.ClusterID)
		if !setup.ChainContinues(all, chain) {
			return "", dsv.Invalid("BACKUP", fmt.Sprintf("%s and %s disagree about the history of the cluster's keys and members: "+
				"one of them may be forged, so leave out the one that you trust less", b.File, longest.File))
		}
		if !bytes.Equal(own.KeyOf(b.Node), newest.KeyOf(b.Node)) {
			warn("WARNING: %s is signed by a key of %s that was replaced since, so anybody who has seen that key could have forged it: "+
				"use a newer backup if there is one", b.File, b.Node)
		}
	}
	return setup.ChainFingerprint(all[:shared]), nil
}
