package config

import (
	"cmp"
	"time"
)

// defaultBackupAge leaves a nightly job two hours to be late.
const defaultBackupAge = 26 * time.Hour

// Limit returns MaxAge, or its default.
func (c BackupConfig) Limit() time.Duration { return cmp.Or(c.MaxAge, defaultBackupAge) }

func checkBackup(f *Faults, c BackupConfig) {
	between(f, "backup.max_age", c.Limit(), time.Second, 10*365*24*time.Hour)
}
