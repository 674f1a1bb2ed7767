package node

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/node/status"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/recovery"
)

const (
	// ledgerName is the file of the backupLedger in the data directory. Its loss affects only what status shows.
	ledgerName = "backups.json"
	// maxBackupClockLead is how far ahead of this node's clock a backup may be dated. A later date would hide that
	// backups have stopped.
	maxBackupClockLead = 5 * time.Minute
	// lostEra is what a node reports as the membership of a backup that cannot be read. It matches no CONFIG.
	lostEra = 0
)

// backupLedger remembers the newest complete backup of each member, also of one that is down. Each member reports only
// its own backups, so it takes k members to make a set of backups look recent. It is safe for concurrent use after
// init.
type backupLedger struct {
	mu       sync.Mutex
	content  ledgerContent
	changed  chan struct{}
	lastTrim time.Time // see recovery.RestorableUntil

	place backupPlace // of this node's own backups
}

type ledgerContent struct {
	Nodes map[dsv.NodeID]storedBackup `json:"nodes"`
	// Restorable is the time of the newest set of backups that can be restored. It is stored, and not derived from
	// Nodes, because backups made under another membership replace the entries of that set one by one.
	Restorable time.Time `json:"restorable"`
	// MembershipHash is the recovery.MembershipHash of that set, or 0 if release 0.5 has found it.
	MembershipHash uint64 `json:"era,omitempty"`
	// Seen is the time of the newest backup that was known when Restorable was found.
	Seen time.Time `json:"seen,omitzero"`
	// Protected lists the protected prefixes that a complete set of backups is known to contain.
	Protected dsv.Protected `json:"protected,omitempty"`
}

type storedBackup struct {
	Micros         int64  `json:"time_us"`
	MembershipHash uint64 `json:"era"`                // see recovery.MembershipHash
	Coverage       []byte `json:"coverage,omitempty"` // see recovery.Header
	// ProtectionHash is the result of recovery.ProtectionHash, or 0 if a node of release 0.4 has recorded the backup.
	ProtectionHash uint64 `json:"protection,omitempty"`
	// Lost says that the node's job cannot read the backup.
	Lost bool `json:"lost,omitempty"`

	// A node knows the following only of its own backup, and not if release 0.5 has recorded that.
	KeysHash     uint64 `json:"keys,omitempty"`      // see recovery.KeysHash
	StoredMicros int64  `json:"stored_us,omitempty"` // when the client confirmed the backup
}

// isNewerThan reports whether a file of this date is from an earlier backup than b.
func (b storedBackup) isNewerThan(file time.Time) bool {
	return file.Before(time.UnixMicro(b.Micros).Add(-fileDateTolerance))
}

func inFuture(t time.Time) bool { return time.Until(t) > maxBackupClockLead }

// init fills the ledger with the text of its file, which may be empty. After an error it is usable, and empty.
func (l *backupLedger) init(text []byte) (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.changed = make(chan struct{}, 1)
	if len(text) > 0 {
		err = json.Unmarshal(text, &l.content)
	}
	if err != nil || l.content.Nodes == nil {
		l.content = ledgerContent{Nodes: map[dsv.NodeID]storedBackup{}}
	}
	return err
}

func (l *backupLedger) marshal() ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return json.Marshal(l.content)
}

func (l *backupLedger) newestOf(node dsv.NodeID) storedBackup {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.content.Nodes[node]
}

// add stores a backup if it is the newest of its node, or if that one is lost or found again.
func (l *backupLedger) add(node dsv.NodeID, b storedBackup) {
	if b.Micros <= 0 || inFuture(time.UnixMicro(b.Micros)) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	known := l.content.Nodes[node]
	isNewer := b.Micros > known.Micros || inFuture(time.UnixMicro(known.Micros))
	if isNewer || b.Micros == known.Micros && b.Lost != known.Lost {
		l.put(node, b)
	}
}

// put stores a backup. One that is lost takes with it the set to which it may belong, and summary then looks for
// another. The caller holds l.mu.
func (l *backupLedger) put(node dsv.NodeID, b storedBackup) {
	l.content.Nodes[node] = b
	if b.Lost && !time.UnixMicro(b.Micros).Before(l.content.Restorable) {
		l.content.Restorable = time.Time{}
		l.content.Seen = time.Time{}
		l.content.Protected = nil
	}
	l.markChanged()
}

// checkAgainst reports whether the newest backup of a node is lost, by what its job has found. A lost one counts again
// once the job has verified it, or has merely found it if the job is too old for that.
func (l *backupLedger) checkAgainst(node dsv.NodeID, place recovery.Place) (lost bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	b, known := l.content.Nodes[node]
	unverified := place.Stamp != "" && !place.Verified
	lost = known && (b.isNewerThan(place.Newest) || b.Lost && unverified)
	if lost != b.Lost {
		b.Lost = lost
		l.put(node, b)
	}
	return lost
}

// outdated reports whether the newest backup of a node has another recovery.KeysHash. A backup without one is assumed
// to have the present one, so that the next change shows.
func (l *backupLedger) outdated(node dsv.NodeID, keysHash uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	b, known := l.content.Nodes[node]
	if known && b.KeysHash == 0 {
		b.KeysHash = keysHash
		l.content.Nodes[node] = b
		l.markChanged()
	}
	return known && b.KeysHash != keysHash
}

// setLastTrim records the time since which max_versions has destroyed no version.
func (l *backupLedger) setLastTrim(last time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastTrim = last
}

func (l *backupLedger) markChanged() {
	select {
	case l.changed <- struct{}{}:
	default:
	}
}

// summary returns the newest backups, and the newest set of them that can be restored.
func (l *backupLedger) summary(conf meta.Config) status.Backups {
	l.mu.Lock()
	defer l.mu.Unlock()
	membershipHash := recovery.MembershipHash(conf)
	newest, sameMembership := map[dsv.NodeID]time.Time{}, map[dsv.NodeID]recovery.CompleteBackup{}
	lost := map[dsv.NodeID]time.Time{}
	for node, b := range l.content.Nodes {
		if b.Lost {
			lost[node] = time.UnixMicro(b.Micros).UTC()
			continue
		}
		newest[node] = time.UnixMicro(b.Micros).UTC()
		if b.MembershipHash == membershipHash && !inFuture(newest[node]) {
			sameMembership[node] = recovery.CompleteBackup{Time: newest[node], Coverage: b.Coverage}
		}
	}
	until := recovery.RestorableUntil(sameMembership, conf, l.lastTrim)
	if until.After(l.content.Restorable) || inFuture(l.content.Restorable) {
		l.content.Restorable = until
		l.content.MembershipHash = membershipHash
		l.content.Seen = until
		for _, b := range sameMembership {
			if b.Time.After(l.content.Seen) {
				l.content.Seen = b.Time
			}
		}
		l.markChanged()
	}
	if l.content.MembershipHash == 0 { // Assume the present members, so that the next change shows.
		l.content.MembershipHash = membershipHash
		l.markChanged()
	}
	// While a round of backups is under way, its files need not fit those of the round before. So NoSet is reported
	// only once k holders have made new backups.
	var since []dsv.NodeID
	for node, b := range sameMembership {
		if b.Time.After(l.content.Seen) && b.Time.After(l.content.Restorable) {
			since = append(since, node)
		}
	}
	noSet := len(since) > 0 && conf.MinHolders(since) >= conf.Q.K
	return status.Backups{
		Newest:       newest,
		Lost:         lost,
		Restorable:   l.content.Restorable,
		OtherMembers: !l.content.Restorable.IsZero() && l.content.MembershipHash != membershipHash,
		NoSet:        noSet,
		Unprotected:  l.unprotected(conf, sameMembership),
	}
}

// unprotected returns the protected prefixes that no set of backups is known to contain. The caller holds l.mu.
func (l *backupLedger) unprotected(conf meta.Config, sameMembership map[dsv.NodeID]recovery.CompleteBackup) dsv.Protected {
	protectionHash := recovery.ProtectionHash(conf)
	current := map[dsv.NodeID]recovery.CompleteBackup{}
	for node, complete := range sameMembership {
		b := l.content.Nodes[node]
		if b.ProtectionHash == 0 { // Assume the current prefixes: the backup cannot have later ones.
			b.ProtectionHash = protectionHash
			l.content.Nodes[node] = b
			l.markChanged()
		}
		if b.ProtectionHash == protectionHash {
			current[node] = complete
		}
	}
	lacking := slices.DeleteFunc(slices.Clone(conf.Protected), l.content.Protected.Covers)
	if len(lacking) == 0 || recovery.RestorableUntil(current, conf, l.lastTrim).IsZero() {
		return lacking
	}
	l.content.Protected = conf.Protected
	l.markChanged()
	return nil
}

// openBackupLedger reads the ledger, and saves its changes until ctx ends.
func (n *Node) openBackupLedger(ctx context.Context) {
	if n.dir.memory {
		_ = n.backups.init(nil) // An empty text cannot fail.
		return
	}
	file := filepath.Join(n.dir.path, ledgerName)
	text, err := os.ReadFile(file)
	if err := errors.Join(err, n.backups.init(text)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		n.logger.Warn("the times of earlier backups are unknown", "file", file, "err", err)
	}
	n.wg.Go(func() { n.saveBackupLedger(ctx, file) })
}

// saveBackupLedger writes the ledger to file after each change. It runs on its own goroutine, so that a hung disk does
// not block status requests.
func (n *Node) saveBackupLedger(ctx context.Context, file string) {
	var last lastError
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.backups.changed:
		}
		text, err := n.backups.marshal()
		if err = errors.Join(err, n.dir.checkSameDisk()); err == nil {
			err = identity.WriteAtomic(file, text, 0o600)
		}
		if last.set(err) {
			n.logger.Warn("the times of the backups will not outlast a restart", "file", file, "err", err)
		}
	}
}

// onBackupStored implements recovery.Source.Stored.
func (n *Node) onBackupStored(h recovery.Header) {
	n.schedule.noteGoodRun(time.Now())
	conf, err := h.Config()
	if err != nil || h.Shortfall() != "" {
		n.schedule.pause(time.Now())
		return
	}
	n.backups.add(h.Node, storedBackup{
		Micros:         h.Time.UnixMicro(),
		MembershipHash: recovery.MembershipHash(conf),
		Coverage:       h.Coverage,
		ProtectionHash: recovery.ProtectionHash(conf),
		KeysHash:       recovery.KeysHash(conf, h.Shares),
		StoredMicros:   time.Now().UnixMicro(),
	})
}

// backupOutdated reports whether this node's keys or the CONFIG have changed since its newest backup.
func (n *Node) backupOutdated() bool {
	o := n.opened.Load()
	shares := n.custodians.shares.Load()
	if o == nil || shares == nil || n.seal.isSet() {
		return false
	}
	return n.backups.outdated(n.cfg.Node.ID, recovery.KeysHash(o.rep.Partitions.Config(), *shares))
}

func (p nodeView) Backups(answers map[dsv.NodeID]*wire.Info) status.Backups {
	for node, info := range answers {
		reported := storedBackup{Micros: info.GetBackupUs(), MembershipHash: info.GetBackupEra(), Coverage: info.GetBackupCoverage()}
		reported.ProtectionHash = info.GetBackupProtection()
		reported.Lost = reported.MembershipHash == lostEra
		p.n.backups.add(node, reported)
	}
	p.n.backups.setLastTrim(p.n.Replica().Shards.LastTrim())
	conf := p.n.Replica().Partitions.Config()
	b := p.n.backups.summary(conf)
	for _, node := range conf.Members {
		outdated := answers[node].GetBackupOutdated() || node == p.n.cfg.Node.ID && p.n.backupOutdated()
		if outdated && !b.Newest[node].Before(b.Restorable) { // An older backup belongs to no set that counts.
			b.Outdated = append(b.Outdated, node)
		}
	}
	b.Practice = conf.IsPractice()
	if !p.n.dir.memory {
		b.MaxAge = p.n.cfg.Backup.Limit()
	}
	return b
}
