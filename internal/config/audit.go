package config

import (
	"cmp"
	"time"
)

// AuditConfig configures the audit log, which is always on. Its files are in audit/ in the data directory.
type AuditConfig struct {
	// How long records are kept: 1h to 10 years. The default is 400 days.
	Keep time.Duration `yaml:"keep,omitempty"`
	// Most disk space for records: 4 MiB to 64 GiB. When it is used up, or the disk is nearly full, new records
	// replace the oldest ones. The copies of other audit logs may take twice as much besides.
	MaxBytes Size `yaml:"max_bytes,omitempty"`
	// Space that is reserved ahead of the records, within an hour of the start. On a full disk, no record is
	// replaced before this space is used.
	ReserveBytes Size `yaml:"reserve_bytes,omitempty"`
	// Give a shard only when its record is on the disk. Otherwise a power cut can lose the records of the last
	// second.
	Sync bool `yaml:"sync,omitempty"`
	// How often the node checks the records of all members, as `dsvctl audit verify` does: 1s to 30 days. Default: 24h.
	VerifyEvery time.Duration `yaml:"verify_every,omitempty"`
}

// VerifyInterval returns VerifyEvery, or its default.
func (a AuditConfig) VerifyInterval() time.Duration { return cmp.Or(a.VerifyEvery, 24*time.Hour) }

func defaultAudit() AuditConfig {
	return AuditConfig{Keep: 400 * 24 * time.Hour, MaxBytes: 4 << 30, ReserveBytes: 64 << 20}
}

func checkAudit(f *Faults, a AuditConfig) {
	between(f, "audit.keep", a.Keep, time.Hour, 10*365*24*time.Hour)
	between(f, "audit.verify_every", a.VerifyInterval(), time.Second, 30*24*time.Hour)
	between(f, "audit.max_bytes", a.MaxBytes, 4<<20, 64<<30)
}
