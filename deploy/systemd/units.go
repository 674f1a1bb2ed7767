// Package systemd has the units that `dsvctl install` writes on a machine without the Debian package.
package systemd

import "embed"

// Units has the units of a node, of its backup job and of a keeper.
//
//go:embed dsvnode.service dsvkeeper.service dsv-backup-job@.service dsv-backup-job.timer
var Units embed.FS
