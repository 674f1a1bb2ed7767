package node

import (
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/status"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/recovery"
)

const (
	day = 24 * time.Hour
	// dailyBackupAt is the time of the daily backup, after midnight in UTC. dsv-backup@.timer has the same.
	dailyBackupAt = 2 * time.Hour
	// roundLength is how long after this node's backup that of another still belongs to the same round. It is longer
	// than jobs take to follow a backup, so that they do not follow each other without end.
	roundLength = 10 * time.Minute
	// fileDateTolerance is how much earlier than its backup a file may be dated, since the job has a clock of its own.
	fileDateTolerance = 2 * time.Minute

	// After backupBurst backups within a day, the next is due only after backupPause. So neither a failing job nor a
	// member that lies about its backups can fill the place of the backups.
	backupBurst = 12
	backupPause = time.Hour
	// maxSyncWait is how long a job waits for its node to have all shards, before it takes an incomplete backup.
	maxSyncWait = 6 * time.Hour
	// maxJobSilence is how long a job, which runs every minute, may go without a good run.
	maxJobSilence = 30 * time.Minute
)

// backupFacts are what decides whether a node needs a backup.
type backupFacts struct {
	own        storedBackup
	outdated   bool      // see Node.backupOutdated
	newestFile time.Time // in the place of the job that asks
	cluster    status.Backups
}

// reason returns why the node needs a backup now, or "". All jobs ask at the same moments, and most reasons hold for
// all nodes at once. The last case brings the other nodes along if a reason holds for only one.
func (f backupFacts) reason(now time.Time) string {
	began := time.UnixMicro(f.own.Micros)
	roundEnd := time.UnixMicro(max(f.own.Micros, f.own.StoredMicros)).Add(roundLength)
	switch {
	case f.own.Micros == 0 || inFuture(began):
		return "the node has no complete backup"
	case f.outdated:
		return "the cluster's keys, members, level or log have changed"
	case began.Before(now.Add(-dailyBackupAt).Truncate(day).Add(dailyBackupAt)):
		return "the daily backup is due"
	case f.own.isNewerThan(f.newestFile):
		return "the destination lacks the node's newest backup, or that cannot be read"
	case f.cluster.NoSet:
		return "the newest backups do not fit together"
	}
	for node, at := range f.cluster.Newest {
		if at.After(roundEnd) && !inFuture(at) {
			return string(node) + " has a newer backup"
		}
	}
	return ""
}

// backupSchedule limits how often a node tells its job to take a backup. It is safe for concurrent use.
type backupSchedule struct {
	mu           sync.Mutex
	recent       []time.Time // when backups were due within the last day
	notBefore    time.Time
	waitingSince time.Time // for the node to have all shards
	lastGoodRun  time.Time // when the job last had nothing to do or stored a backup, or the node could not have served it
}

func (s *backupSchedule) noteGoodRun(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastGoodRun = now
}

// failingSince returns since when a job has had no good run, or zero if that is not long. installed returns when the
// job was set up, and false if there is none.
func (s *backupSchedule) failingSince(now time.Time, installed func() (time.Time, bool)) time.Time {
	s.mu.Lock()
	if s.lastGoodRun.IsZero() {
		s.lastGoodRun = now
	}
	last := s.lastGoodRun
	s.mu.Unlock()
	if now.Sub(last) < maxJobSilence {
		return time.Time{}
	}
	if at, exists := installed(); !exists || now.Sub(at) < maxJobSilence {
		return time.Time{}
	}
	return last
}

// admit reports whether a backup is to be taken now. It is called each time that the job asks.
func (s *backupSchedule) admit(now time.Time, needed, inSync bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !needed || !inSync {
		s.lastGoodRun = now
	}
	if inSync || !needed || s.waitingSince.IsZero() {
		s.waitingSince = now
	}
	if !needed || now.Before(s.notBefore) || !inSync && now.Sub(s.waitingSince) < maxSyncWait {
		return false
	}
	s.waitingSince = now
	s.recent = slices.DeleteFunc(s.recent, func(t time.Time) bool { return now.Sub(t) >= day })
	s.recent = append(s.recent, now)
	if len(s.recent) >= backupBurst {
		s.notBefore = now.Add(backupPause)
	}
	return true
}

// pause delays the next backup after an incomplete one, whose cause seldom ends within a minute.
func (s *backupSchedule) pause(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if next := now.Add(roundLength); next.After(s.notBefore) {
		s.notBefore = next
	}
}

// adviseBackupJob implements recovery.Source.Advise.
func (n *Node) adviseBackupJob(place recovery.Place, inSync bool) recovery.Advice {
	now := time.Now()
	advice := n.backups.place.note(now, place)
	if n.backups.checkAgainst(n.cfg.Node.ID, place) {
		advice.Verified = false
	}
	if place.Ending {
		return advice
	}

	answers := map[dsv.NodeID]*wire.Info{}
	for _, m := range n.members.all() {
		if info := n.monitor.lastInfo(m.ID); info != nil && m.ID != n.cfg.Node.ID {
			answers[m.ID] = info
		}
	}
	facts := backupFacts{
		own:        n.backups.newestOf(n.cfg.Node.ID),
		outdated:   n.backupOutdated(),
		newestFile: place.Newest,
		cluster:    nodeView{n}.Backups(answers),
	}
	reason := facts.reason(now)
	switch {
	case n.seal.isSet():
	case n.schedule.admit(now, reason != "", inSync):
		advice.Due = reason
	case reason == "" && facts.cluster.Problem() == nil:
		advice.Set = facts.cluster.Restorable
	}
	return advice
}

// backupJobFinding returns the finding about the node's backup job, or nil. An installed job that fails cannot report
// that, so the node goes by the lack of good runs.
func (n *Node) backupJobFinding() *health.Finding {
	if n.opened.Load() == nil || n.seal.isSet() {
		n.schedule.noteGoodRun(time.Now())
		return nil
	}
	since := n.schedule.failingSince(time.Now(), func() (time.Time, bool) {
		info, err := os.Stat(n.jobKeyFile())
		if err != nil {
			return time.Time{}, false
		}
		return info.ModTime(), true
	})
	if since.IsZero() {
		return n.backups.place.finding(time.Now())
	}
	if n.backups.place.isSilent(time.Now()) { // A job whose share is gone does not even start.
		n.backups.checkAgainst(n.cfg.Node.ID, recovery.Place{})
	}
	return health.BackupOld.Newf("has a backup job that has not finished a run since %s: see journalctl -u 'dsv-backup*' on its machine",
		since.UTC().Format(time.RFC3339))
}

// jobKeyFile returns the value of recovery.Source.JobKeyFile. The configuration does not name the file, so that it
// stays the same with and without a job, and earlier releases can read it.
func (n *Node) jobKeyFile() string {
	if n.cfg.Keys.Member == "" {
		return ""
	}
	return filepath.Join(filepath.Dir(n.cfg.Keys.Member), recovery.JobKeyFile)
}
