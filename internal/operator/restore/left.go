package restore

import (
	"fmt"
	"path/filepath"

	"github.com/dsvault/dsv/internal/operator/protect"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// printRemainingSteps lists what only the operator can do, the most urgent first.
func (r *Restore) printRemainingSteps(protection protect.Status) {
	if r.Practice {
		r.Printf("\nThis was a practice. The cluster has all secrets, so give its keys to nobody, and wipe its disks, its Kafka and %s afterwards.",
			r.Files.Dir)
		return
	}
	clients := fmt.Sprintf("Give all clients %s and, where needed, new tokens. Backup jobs of your own also need %s.", r.Files.CACert(), r.Files.CustodianCluster())
	if len(protection.Prefixes) > 0 {
		clients += " End-to-end clients need the fingerprint " + protection.Fingerprint + "."
	}
	r.Printf("\nLeft to do (docs/operate/restore.md#after-the-restore):")
	for i, item := range []string{
		"Give the key custodians their NEW keys from " + filepath.Dir(r.Files.Custodians()) + ". Only these work after the next power cut.",
		"Repeat what you did after the backups: replaced operator keys first, then destroys, purges, moves and logouts.",
		"Bring the bindings back: dsvctl access apply FILE --admin-token-file " + setup.ShellWord(r.Files.AdminToken()),
		clients,
		"Rotate the root keys. Then make new copies of the cluster directory.",
		"Check that dsvctl status shows a set of backups. Jobs for S3 need their credentials again: see docs/operate/backups.md",
		"Check the restored passwords before you start dsvctl rotate again.",
	} {
		r.Printf("%d. %s", i+1, item)
	}
}
