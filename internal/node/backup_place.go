package node

import (
	"sync"
	"time"

	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/recovery"
)

// verifyInterval is how often a job reads its newest backup again although the files look unchanged.
const verifyInterval = 6 * time.Hour

// backupPlace remembers what the node's backup job has said of its place. It is safe for concurrent use.
type backupPlace struct {
	mu         sync.Mutex
	heardAt    time.Time
	stamp      string // of the backup that was verified last
	verifiedAt time.Time
	leftover   recovery.Leftover
}

// note records what a job has found. It returns the part of the advice that reminds the job of its earlier runs.
func (p *backupPlace) note(now time.Time, found recovery.Place) recovery.Advice {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.heardAt = now
	if found.Verified {
		p.stamp, p.verifiedAt = found.Stamp, now
	}
	if found.Ending {
		p.leftover = found.Leftover
	}
	verified := found.Stamp == p.stamp && now.Sub(p.verifiedAt) < verifyInterval
	return recovery.Advice{Verified: verified, Leftover: p.leftover}
}

// isSilent reports whether no job has told of the place for long.
func (p *backupPlace) isSilent(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return now.Sub(p.heardAt) >= maxJobSilence
}

// finding reports what is wrong with the place, worded to follow the node's name. It is nil once the job is gone.
func (p *backupPlace) finding(now time.Time) *health.Finding {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.leftover == "" || now.Sub(p.heardAt) > day {
		return nil
	}
	if p.leftover == recovery.AuditAges {
		return health.BackupsLoseAudit.Newf("has backups that lose older parts of the audit log: %s", p.leftover.Remedy())
	}
	return health.BackupsStay.Newf("has expired backups that stay, with any destroyed secrets in them: %s", p.leftover.Remedy())
}
