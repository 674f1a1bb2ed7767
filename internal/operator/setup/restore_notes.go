package setup

import (
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// This file has the notes by which a directory remembers that dsvctl restore has made it. They are deleted once the nodes
// follow the first log.

// PracticeNote is the word by which dsvctl restore tells the rebuild of a practice. No node can have it as its id.
const PracticeNote = "PRACTICE"

// BackupNote returns the word by which the notes remember a node's backup with a time, in µs.
func BackupNote(node dsv.NodeID, at int64) string { return fmt.Sprintf("%s@%d", node, at) }

// NoteRestore writes the notes of a restore. backups has the BackupNote of each node that has a backup.
// It also records that the log has had its first records, so that nobody writes those again.
func (d *Directory) NoteRestore(backups map[dsv.NodeID]string, practice bool) error {
	var notes []byte
	for _, n := range d.Topology.Nodes {
		notes = fmt.Appendf(notes, "%x\n", d.MemberKey(n.ID))
		if word, ok := backups[n.ID]; ok {
			notes = fmt.Appendln(notes, n.ID, word)
		}
	}
	if practice {
		notes = fmt.Appendln(notes, PracticeNote)
	}
	notesErr := identity.WriteAtomic(d.Layout().RestoreNotes(), notes, 0o600)
	progressErr := identity.WriteAtomic(d.Layout().progress(), []byte(complete+"\n"), 0o600)
	return errors.Join(notesErr, progressErr)
}

// RestoreNoted reports whether dsvctl restore has noted a word in the directory: the id of a node that has a backup,
// the word for that backup, a member key that it has made, in hex, or PracticeNote.
func (l Layout) RestoreNoted(word string) bool {
	notes, _ := textfile.ReadBytes(l.RestoreNotes(), textfile.MaxSize) // Without the file, the directory is not from a restore.
	return slices.Contains(strings.Fields(string(notes)), word)
}

// MidRestore reports whether the directory is from a restore, and none of configs has one of its new keys yet.
func (d *Directory) MidRestore(configs []*metapb.Config) bool {
	notes, err := textfile.ReadBytes(d.Layout().RestoreNotes(), textfile.MaxSize)
	if err != nil {
		return false
	}
	inConfigs := func(word string) bool {
		key, _ := hex.DecodeString(word)
		return len(key) > 0 && ChainHasKey(configs, key)
	}
	return !slices.ContainsFunc(strings.Fields(string(notes)), inConfigs)
}

// IsRestoring reports whether dsvctl restore has made the directory, and no rebuild is known to have completed its log.
// A rebuild remembers the CONFIGs of the backups before it writes, so only one with the new keys proves that.
func (d *Directory) IsRestoring() bool {
	configs, _, err := d.KnownConfigs()
	return err == nil && d.MidRestore(configs)
}
