package rebuild

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/failure"
	"github.com/dsvault/dsv/internal/operator/logadmin"
	"github.com/dsvault/dsv/internal/operator/logio"
	"github.com/dsvault/dsv/internal/operator/protect"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
)

// run carries the rebuild out. The order of its phases makes it safe to repeat a run that was interrupted at any point.
func (b *rebuild) run(ctx context.Context, key ed25519.PrivateKey, how Options) error {
	access, err := b.dir.LogAccess()
	if err != nil {
		return err
	}
	defer access.Key.Wipe()
	p := &phases{b: b, key: key, how: how, access: access}

	if err := p.collectReports(ctx); err != nil {
		return err
	}
	if err := p.findOldLog(ctx); err != nil {
		return err
	}
	if done, err := p.detectRestore(ctx); done || err != nil {
		return err
	}
	if done, err := p.resumeEarlierRun(ctx); done || err != nil {
		return err
	}
	if err := p.confirmRebuild(ctx); err != nil {
		return err
	}

	defer func() { _ = p.log.Log.Close() }()
	if err := p.closeOldLog(ctx); err != nil {
		return err
	}
	if err := p.selectSnapshots(ctx); err != nil {
		return err
	}
	if err := p.commitToNewLog(ctx); err != nil {
		return err
	}

	copies := badger.OpenMemory()
	defer func() { _ = copies.Close() }()
	if err := p.correctSnapshots(ctx, copies); err != nil {
		return err
	}
	if err := p.writeNewLog(ctx); err != nil {
		return err
	}
	if err := p.verifyNewLog(ctx); err != nil {
		return err
	}
	return b.awaitNodes(ctx, p.nodes, p.log.cfg.Generation)
}

// phases has what the phases of one run hand on to each other.
type phases struct {
	b      *rebuild
	key    ed25519.PrivateKey // the operator's
	how    Options
	access *setup.LogAccess

	nodes      []*reported      // set by collectReports
	log        newLog           // its topics exist from closeOldLog or commitToNewLog on
	cfg        commitlog.Config // of the old log; set by findOldLog
	memberKeys [][]byte         // the members' new keys in a restore; set by detectRestore

	// selectSnapshots sets these.
	snapshotIDs []meta.LogStart // by partition, the offset and checksum of the chosen snapshot
	from        [][]*reported   // by partition, the nodes that have that snapshot
	fromBackups bool            // the nodes have loaded those snapshots from backups

	// writeNewLog sets these.
	next   meta.Config    // the first CONFIG of the new log
	signed *metapb.Config // next, as a log record
}

// answered returns the nodes whose latest report is well-formed.
func (p *phases) answered() []*reported { return p.b.answered(p.nodes) }

// settingsSource returns a node that has the chosen snapshot of the control topic.
func (p *phases) settingsSource() *reported { return p.from[len(p.from)-1][0] }

// collectReports asks each node what it has applied, learns the cluster's CONFIGs from the answers, and checks that the
// nodes could follow a new log.
func (p *phases) collectReports(ctx context.Context) error {
	b := p.b
	nodes, err := nodesOf(b.dir, p.key)
	if err != nil {
		return err
	}
	if len(filter(nodes, b.trusts)) != len(b.trust) {
		return dsv.Invalid("--trust", "must name some of these nodes, each once: "+ids(nodes))
	}
	b.requestReports(ctx, nodes, !p.how.Close)
	if b.moving && len(b.answered(nodes)) == 0 {
		return failure.Conflict("the log", "cannot be moved, since no node reports its state: start the nodes, and run this again")
	}
	p.log.configs, p.log.now, err = newestChain(b.answered(nodes), b.clusterID())
	if err != nil {
		return err
	}
	// An interrupted dsvctl member may have left a removed node in the topology.
	p.nodes = filter(nodes, func(n *reported) bool { return !slices.Contains(p.log.now.Removed, n.ID) })
	return b.checkNodes(ctx, p.nodes, 0, p.how.Close)
}

// findOldLog determines the generation of the log to replace, and the highest generation that the new log must not
// reuse. It refuses a directory that does not know all members of that log.
func (p *phases) findOldLog(ctx context.Context) (err error) {
	p.cfg, err = p.access.Config(ctx)
	if err != nil {
		return err
	}
	p.log.used, err = p.b.dir.UsedGeneration()
	if err != nil {
		return err
	}
	// Every generation after the signed one is either followed or abandoned, whatever a node says. Otherwise that node
	// could complete one that was begun.
	p.cfg.Generation = p.log.now.Generation
	p.log.used = max(p.log.used, p.b.newestGeneration(p.nodes, p.log.now))
	return p.b.dir.CheckMembers(p.log.now)
}

// detectRestore finds out whether this is the first log after a restore, and if so prepares Kafka for it. The run is done
// if the nodes already follow that log, or if the operator only wants to list the tokens of the backups.
func (p *phases) detectRestore(ctx context.Context) (done bool, _ error) {
	b := p.b
	p.memberKeys = b.restoredKeys(p.log.configs)
	if p.memberKeys == nil && len(p.log.configs) > 0 && b.dir.MidRestore(p.log.configs) {
		return false, b.errNoRestore() // A plain rebuild would keep the old tokens.
	}
	b.restoring = p.memberKeys != nil
	if !p.how.Close && b.followsRestoredLog(ctx, p.nodes, p.cfg, p.log.now) {
		b.restoring = true
		return true, b.finishEarlierRun(ctx, p.nodes, p.cfg.Generation, p.how)
	}
	choosesTokens := len(p.how.Keep) > 0 || p.how.AskKeep != nil
	if choosesTokens && !b.restoring {
		return false, dsv.Invalid("--keep-token", "is for the first log after dsvctl restore, and needs the member.key of "+
			"each node in this directory. Copy them back or leave it out: see docs/operate/restore.md#if-the-restore-is-refused")
	}
	if err := b.checkNoLeftovers(p.answered()); err != nil {
		return false, err
	}
	if p.how.Lists() {
		_, err := b.listTokens(ctx, p.nodes, p.how.Newest)
		return true, err
	}
	if !b.restoring {
		return false, nil
	}
	return false, b.prepareKafka(ctx, p.cfg)
}

// resumeEarlierRun looks for a new log that an interrupted run has completed. If the nodes can follow that log, it waits
// until they do, and the run is done. If they cannot, the rebuild goes on with a later generation.
func (p *phases) resumeEarlierRun(ctx context.Context) (done bool, _ error) {
	made, err := recovery.NewestGeneration(ctx, p.cfg, p.log.now)
	if err != nil {
		return false, failure.Log("topics", err)
	}
	if made <= p.cfg.Generation || len(p.answered()) == 0 {
		return false, nil
	}
	unusable, err := p.b.forgetIfUnusable(ctx, p.cfg, made)
	if err != nil {
		return false, failure.Log("topics", err)
	}
	if !unusable {
		return true, p.b.finishEarlierRun(ctx, p.nodes, made, p.how)
	}
	if err := p.b.mayClose(p.nodes, p.how.Newest); err != nil { // A silent node may follow that log.
		return false, err
	}
	p.cfg.Generation = made
	return false, nil
}

// confirmRebuild refuses a practice cluster, and nodes that disagree about which log they follow. Then it asks the
// operator which tokens to keep and which nodes to trust, if those questions are open.
func (p *phases) confirmRebuild(ctx context.Context) (err error) {
	if p.log.now.IsPractice() {
		return failure.Practice()
	}
	if err := p.b.checkSameLog(p.answered()); err != nil {
		return err
	}
	p.how, err = p.b.settleChoices(ctx, p.nodes, p.how)
	return err
}

// closeOldLog ends the old log if the operator has asked for that, and gets new reports from the nodes. Writes wait from
// the end of the old log on, so the new topics are created and checked first.
func (p *phases) closeOldLog(ctx context.Context) error {
	if !p.how.Close {
		return nil
	}
	b := p.b
	if err := b.mayClose(p.nodes, p.how.Newest); err != nil {
		return err
	}
	configs, _, err := b.closedChain(p.answered(), p.key)
	if err != nil {
		return err
	}
	if err := p.log.begin(ctx, p.cfg, p.key); err != nil {
		return err
	}
	if err := b.checkNodes(ctx, p.nodes, p.log.cfg.Generation, true); err != nil {
		return err
	}
	if err := b.checkClocks(ctx, &p.log, p.nodes); err != nil {
		return err
	}
	if err := b.closeLog(ctx, p.nodes, configs, p.cfg); err != nil {
		return err
	}
	b.requestReports(ctx, p.nodes, true)
	return nil
}

// selectSnapshots chooses the snapshot with which each partition of the new log begins, and checks the tokens to keep.
// Both can refuse, so they come before a generation is used up.
func (p *phases) selectSnapshots(ctx context.Context) (err error) {
	p.snapshotIDs, p.from, p.fromBackups, err = p.b.chooseSnapshots(ctx, p.nodes, p.how.Newest)
	if err != nil {
		return err
	}
	return p.b.checkKeptTokens(ctx, p.answered(), p.settingsSource(), p.how.Keep)
}

// commitToNewLog creates the new topics unless closeOldLog has, and makes the nodes leave an old log that they have not
// read to its end. Then it saves the brokers, the old CONFIGs and the new generation in the cluster directory.
func (p *phases) commitToNewLog(ctx context.Context) (err error) {
	b := p.b
	if p.log.Log == nil {
		if err := p.log.begin(ctx, p.cfg, p.key); err != nil {
			return err
		}
	}
	p.log.configs, p.log.now, err = b.closedChain(p.answered(), p.key)
	if err != nil {
		return err
	}
	if !p.fromBackups && !b.readToEnd(p.answered()) {
		if err := leaveLog(ctx, p.answered()); err != nil {
			return err
		}
	}
	// Each file is saved even if another fails, since each records something that has already happened.
	brokersErr := b.saveBrokers()
	configsErr := b.dir.RememberConfigs(p.log.configs)
	usedErr := b.dir.SaveUsedGeneration(p.log.cfg.Generation)
	return cmp.Or(brokersErr, configsErr, usedErr)
}

// correctSnapshots replaces the snapshots that cannot be used as they are by corrected ones in copies: those that lack a
// CONFIG, that have versions which a later backup has destroyed, or whose time is ahead.
func (p *phases) correctSnapshots(ctx context.Context, copies store.Store) error {
	if err := p.log.catchUp(ctx, copies, p.snapshotIDs, p.from); err != nil {
		return err
	}
	if err := p.b.markDestroyed(ctx, copies, p.snapshotIDs, p.from); err != nil {
		return err
	}
	return p.b.setTimeBack(ctx, &p.log, p.nodes, copies, p.snapshotIDs, p.from)
}

// writeNewLog signs the first CONFIG of the new log, and writes it and the snapshots into the new topics. In a restore it
// first revokes the old tokens and creates two new ones.
func (p *phases) writeNewLog(ctx context.Context) (err error) {
	b := p.b
	p.next = p.log.now
	p.next.Generation = p.log.cfg.Generation
	p.next.Starts = p.snapshotIDs
	// Restored nodes may have loaded the snapshots of a first log that was lost before they had read it.
	restored := p.fromBackups || b.restoring
	if restored {
		if err := p.resetCredentials(ctx); err != nil {
			return err
		}
	}
	logio.PrintReliances(b.printf, p.log.Log)
	b.printf("log   writing into the new topics. If this hangs, check the brokers %v and their disks", p.cfg.Brokers)
	p.signed, err = p.next.Sign(p.key, p.log.now)
	if err != nil {
		return err
	}
	if restored {
		if err := logio.AppendConfigs(ctx, p.log.Log, logio.ControlOnly(), p.signed); err != nil {
			return err
		}
		if err := b.dir.AppendFirstTokens(ctx, p.log.Log, p.key, p.next); err != nil {
			return err
		}
	}
	settings := append(b.signedRevocations(p.next, p.key), recovery.FilledSetting(p.next, p.key, p.cfg.Key, restored))
	return p.log.fill(ctx, p.signed, settings, p.from)
}

// resetCredentials is the part of writeNewLog for a restore. It puts the members' new keys, the protected prefixes and
// a level that takes writes into the next CONFIG. It also revokes the tokens and bindings of the backups, since any of
// them may have been revoked later.
func (p *phases) resetCredentials(ctx context.Context) (err error) {
	b := p.b
	p.next.MemberKeys = p.memberKeys
	if logadmin.RaiseToWritable(&p.next) {
		b.printf("The backups have format level %d, and the cluster begins with level %d", p.log.now.Level, p.next.Level)
	}
	p.next.Protected, err = protect.AfterRestore(&b.dir.Topology, p.log.now)
	if err != nil {
		return err
	}
	protect.PrintAfterRestore(b.dir, p.next.Protected)
	// The salt makes sure that no earlier run has signed this CONFIG. Ahead of the revocations it would void them.
	p.next.Salt = b.revokeChildTokens(p.cfg.Incarnation[:], p.how.Keep)
	if b.dir.Layout().RestoreNoted(setup.PracticeNote) {
		p.next.Salt = append(p.next.Salt, meta.PracticeMark...)
	}
	b.printf("Anything that was deleted, destroyed or purged after the backups is back, so remove it again. " +
		"An export of the audit log shows what it was")
	b.printf("The operator keys and the list of stolen nodes are as in the backups. If a key was replaced since, " +
		"run dsvctl operator replace again before others can reach the nodes.")
	b.printf("The numbers of lost versions will be reused: check dsvctl secret history before you refer to a version by its number")
	deletions, err := b.policyDeletions(ctx, p.answered(), p.settingsSource())
	if err != nil {
		return err
	}
	return p.log.revokeOldTokens(ctx, p.settingsSource(), p.how.Keep, deletions, p.key)
}

// verifyNewLog checks that the new log is found, both as the nodes will look for it and as this directory will, and that
// it still has all its records. Only then does the directory remember the log's first CONFIG.
func (p *phases) verifyNewLog(ctx context.Context) error {
	generation := p.log.cfg.Generation
	for _, known := range []meta.Config{p.log.now, p.next} {
		found, err := recovery.NewestGeneration(ctx, p.cfg, known)
		if err != nil || found != generation {
			return failure.Log("topics", cmp.Or(err, recovery.ErrConcurrentRebuild))
		}
	}
	unusable, err := p.b.forgetIfUnusable(ctx, p.cfg, generation)
	if err != nil {
		return failure.Log("topics", err)
	}
	if unusable {
		return failure.Log("topics", errors.New("somebody has deleted records of the new log: take away their permission to do so"))
	}
	if err := p.b.dir.RememberConfigs(append(p.log.configs, p.signed)); err != nil {
		return err
	}
	p.b.printf("log   the new topics are complete")
	return nil
}
