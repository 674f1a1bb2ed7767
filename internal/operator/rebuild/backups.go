package rebuild

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/failure"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
)

// restoredKeys returns the public keys of all members in the directory, if dsvctl restore has made them and none of
// configs has one of them; otherwise nil. Only this identifies a restore: a node's claim that it comes from a backup
// proves nothing.
func (b *rebuild) restoredKeys(configs []*metapb.Config) (keys [][]byte) {
	for _, id := range b.dir.Topology.Members() {
		key := b.dir.MemberKey(id)
		if key == nil || setup.ChainHasKey(configs, key) || !b.dir.Layout().RestoreNoted(hex.EncodeToString(key)) {
			return nil
		}
		keys = append(keys, key)
	}
	return keys
}

// followsRestoredLog reports whether a run that broke off has completed the first log of a restore, and nodes read it.
// cfg is that of the log that conf names.
func (b *rebuild) followsRestoredLog(ctx context.Context, nodes []*reported, cfg commitlog.Config, conf meta.Config) bool {
	if b.restoring || !setup.Exists(b.dir.Layout().RestoreNotes()) || len(b.following(nodes)) == 0 {
		return false
	}
	cfg.Generation--
	complete, err := recovery.NewestGeneration(ctx, cfg, conf)
	return err == nil && complete == conf.Generation
}

// prepareKafka readies the Kafka of a restore for its first log. Brokers that were formatted by hand lack the ACLs.
func (b *rebuild) prepareKafka(ctx context.Context, cfg commitlog.Config) error {
	if err := CheckOwnKafka(ctx, cfg); err != nil {
		return err
	}
	return b.dir.Topology.AllowNodes(ctx, cfg, b.printf)
}

func (b *rebuild) errNoRestore() error {
	return failure.Conflict(b.dir.Dir, "is not the directory that dsvctl restore created, or lacks some nodes/*/member.key, "+
		"and the nodes that answer were started from backups. Start and unseal all nodes, and see docs/operate/restore.md#if-the-restore-is-refused")
}

// checkNoLeftovers refuses a restore while a node has other data than the backup that dsvctl restore has verified for
// it, since that data could decide what is restored.
func (b *rebuild) checkNoLeftovers(answered []*reported) error {
	used, err := b.dir.UsedGeneration()
	if err != nil || !b.restoring {
		return err
	}
	leftovers := filter(answered, func(n *reported) bool {
		if n.Restored {
			return !b.dir.Layout().RestoreNoted(setup.BackupNote(n.ID, n.BackupTime))
		}
		_, read, _ := meta.ReadChain(n.Configs, b.clusterID())
		tookLogOfEarlierRun := read.Generation < n.Generation && n.Generation <= used
		return !tookLogOfEarlierRun
	})
	if len(leftovers) == 0 {
		return nil
	}
	return dsv.E(dsv.KindConflict, dsv.CodeExists, "the data of "+ids(leftovers)+" is not from the backups of this restore, so nothing was done. "+
		"Move it to a safe place, and start each such node with its backup or empty: see docs/operate/restore.md#if-the-restore-is-refused")
}

// checkAllBackups refuses while a node that was to be restored has not reported its backup. Without that node, an older
// backup might decide what is kept.
func (b *rebuild) checkAllBackups(answered []*reported) error {
	for _, id := range b.dir.Topology.Members() {
		hasReported := slices.ContainsFunc(answered, func(n *reported) bool { return n.ID == id && n.Restored })
		if b.dir.Layout().RestoreNoted(string(id)) && !hasReported {
			return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, string(id)+" has not reported a backup, so nothing was done. "+
				"Give it the backup, unseal it and run this again; before you use --newest, see docs/operate/restore.md#if-the-restore-is-refused")
		}
	}
	return nil
}

// backupSnapshots chooses among restored nodes, for each partition, the newest snapshot whose secrets k holders have
// shards of. It returns them as chooseSnapshots does, and tells the operator what is lost. Unless newest
// accepts that, it refuses to lose anything but the writes between the backups.
func (b *rebuild) backupSnapshots(
	ctx context.Context, nodes []*reported, newest bool,
) (snapshotIDs []meta.LogStart, from [][]*reported, err error) {
	_, conf, _ := newestChain(nodes, b.clusterID()) // run has checked the error.
	b.revocations = nil
	b.destroyed = make([][]meta.DestroyedVersion, b.partitions()+1)
	if err := b.indexDestroys(ctx, nodes, conf); err != nil {
		return nil, nil, err
	}
	losses := 0
	for p := range b.partitions() + 1 {
		c, err := b.backupSnapshot(ctx, nodes, conf, p, newest)
		if err != nil {
			return nil, nil, err
		}
		snapshotIDs = append(snapshotIDs, c.same[0].Starts[p])
		from = append(from, c.same)
		losses += len(c.shardless) + len(c.unsure) + c.lostValues()
	}
	b.printDoubts(ctx, from)
	lostByMoves, err := b.countLostByMoves(ctx, from, conf)
	if err != nil {
		return nil, nil, err
	}
	if losses+lostByMoves > 0 && !newest {
		return nil, nil, failure.Conflict("the backups", "lose or may lose the secrets that are named above, so nothing was done. "+
			"Take another set, or accept the loss with --newest: see docs/operate/restore.md#versions-are-lost")
	}
	return snapshotIDs, from, nil
}

// backupSnapshot returns the snapshot from which a partition is restored.
func (b *rebuild) backupSnapshot(
	ctx context.Context, nodes []*reported, conf meta.Config, p int, newest bool,
) (restorable, error) {
	k, name := b.quorum().K, b.partitionName(p)
	holders := countHolders(nodes, conf, p)
	if holders < k {
		return restorable{}, dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, fmt.Sprintf(
			"for some secrets only %d nodes have reported their backup, and %d are needed: "+
				"start and unseal the others, then run this again", holders, k))
	}
	deciding := b.decidingBackup(ctx, nodes, conf, p)
	if deciding == nil {
		return restorable{}, dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch, fmt.Sprintf(
			"the backups differ in %s, which is normal if something was written between them, so nothing was done. "+
				"Name all nodes whose backups you trust, with --trust NODE,NODE,NODE: see docs/operate/restore.md#if-the-restore-is-refused", name))
	}
	snapshotID := deciding.Starts[p]

	asNew := filter(nodes, func(n *reported) bool { return n.Starts[p].Next >= snapshotID.Next })
	lacksShards := p < b.partitions() && countHolders(asNew, conf, p) < k
	if lacksShards && !newest {
		return restorable{}, failure.Conflict("--trust", fmt.Sprintf("leaves out %s, whose backup of %s is older, so later writes would "+
			"have too few shards. Name that node too; before you use --newest, see docs/operate/restore.md#if-the-restore-is-refused",
			ids(without(nodes, asNew)), name))
	}

	same := filter(nodes, func(n *reported) bool { return n.Starts[p] == snapshotID })
	c := b.bestRestorable(ctx, same, nodes, conf, p)
	newer := filter(c.rivals, func(n *reported) bool { return n.Starts[p].Next > snapshotID.Next })
	if countHolders(newer, conf, p) >= k && !newest && !b.trusts(deciding) {
		return restorable{}, dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch, fmt.Sprintf(
			"the backups of %s have changes in %s that cannot be verified. Name the nodes that you trust with --trust NODE,NODE,NODE, "+
				"or take the older one of %s with --newest: see docs/operate/restore.md#if-the-restore-is-refused",
			ids(newer), name, ids(same)))
	}

	b.printf("%s: as in the backup of %s", name, ids(c.same))
	b.destroyed[p] = c.destroyed
	for _, what := range b.repeatLogouts(c.losses) {
		b.printf("only in other backups, and so lost: %s", what)
	}
	b.printDestroyed(c.destroyed)
	for _, move := range c.undone {
		b.printf("moved between the backups, and restored under its old name: %s", move)
	}
	for _, path := range c.shardless {
		b.printf("lost, since too few of these backups have its shards: a version of %s", path)
	}
	if len(c.shardless) > 0 {
		b.printf("WARNING: if such a version is the newest, reads of its secret fail. " +
			"A backup of one more node may save it: see docs/operate/restore.md")
	}
	for _, what := range c.unsure {
		b.printf("may be lost: %s", what)
	}
	return c, nil
}

// decidingBackup returns the node whose snapshot of a partition is restored, or nil if none is proven or trusted. Since
// records overwrite rows, they prove only the snapshot to which they lead. So the oldest backup alone is never proven.
func (b *rebuild) decidingBackup(ctx context.Context, nodes []*reported, conf meta.Config, p int) *reported {
	// kth returns the index of the newest node that k holders have reached, or -1.
	kth := func(newestFirst []*reported) int {
		for i := range newestFirst {
			if countHolders(newestFirst[:i+1], conf, p) >= b.quorum().K {
				return i
			}
		}
		return -1
	}
	trusted := slices.Concat(bySnapshot(filter(nodes, b.trusts), p)...)
	slices.Reverse(trusted)
	i := kth(trusted)
	if i >= 0 {
		return trusted[i]
	}

	for _, c := range b.candidates(ctx, nodes, p) {
		// A majority is enough for the control topic: settings need no shards, and the old tokens are revoked.
		if p == b.partitions() && 2*len(c.same) > len(nodes) {
			return c.same[0]
		}
		i := kth(c.witnesses)
		if i <= 0 {
			continue
		}
		hasOlder := i+1 < len(c.witnesses)
		hasTwin := c.witnesses[i-1].Starts[p] == c.witnesses[i].Starts[p]
		if hasOlder || hasTwin {
			return c.witnesses[i]
		}
	}
	if len(trusted) == 0 {
		return nil
	}
	return trusted[len(trusted)-1]
}

// CheckOwnKafka keeps a restore away from the topics of its original. Nothing tells whether that is lost or only stopped.
func CheckOwnKafka(ctx context.Context, cfg commitlog.Config) error {
	topics, err := recovery.OccupiedTopics(ctx, cfg)
	if err != nil || len(topics) == 0 {
		return failure.Log("topics", err)
	}
	return failure.Conflict("Kafka", "has the topics "+strings.Join(topics, ", ")+" of a cluster that may be live, so nothing was done. "+
		"Restore with another Kafka or another topic_prefix: see docs/operate/restore.md#if-the-restore-is-refused")
}
