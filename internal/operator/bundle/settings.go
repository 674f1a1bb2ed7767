package bundle

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
)

// CustodiansFile has the public keys of the key custodians.
const CustodiansFile = "people.pub"

// Sum returns the SHA-256 of a file, as sha256sum prints it.
func Sum(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }

// SettingsSums returns the checksums of the files that an operator changes in the course of time, and that are no
// secrets. node is the machine's node, if it has one.
func (b *Bundle) SettingsSums(node dsv.NodeID) []string {
	var sums []string
	for _, file := range [][]byte{b.Folders[Node][ConfigFile], b.Folders[Node][CustodiansFile], b.Folders[Broker][PropertiesFile], b.BackupJob.Settings(node)} {
		if file != nil {
			sums = append(sums, Sum(file))
		}
	}
	return sums
}

// Supersedes reports whether the directory of the bundle has had a file with this checksum before.
func (m *Manifest) Supersedes(sum string) bool { return slices.Contains(m.Earlier, sum) }

// Settings returns the file of variables from which the job of a node takes its place and retention. It is nil
// without a job.
func (j *BackupJob) Settings(node dsv.NodeID) []byte {
	if j == nil {
		return nil
	}
	return fmt.Appendf(nil, "# Written by dsvctl install, from the topology.\nNODE=%s\nOUT=%s\nKEEP=%s\n", node, j.Place, j.Keep)
}
