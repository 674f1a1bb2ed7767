package setup

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store/badger"
)

// Rebuilding has the operator's choices for a rebuild of the log.
type Rebuilding struct {
	Newest bool     // go on although nodes are silent, changes are lost, or a snapshot has fewer than k witnesses
	Trust  []string // the nodes whose word counts where nothing proves a snapshot
	Close  bool     // first close a log that nodes still read; without it, such a log is an error
	Keep   []string // the ids of the tokens in backups that are not revoked, or KeepNone or KeepList

	// These replace Keep and Trust in a restore. They are called only by a run that is about to make the log.
	AskKeep  func([]BackupToken) (ids []string, err error)
	AskTrust func() (nodes []string, err error)
}

// RebuildLog makes a new generation of the log from what the nodes have applied, and waits until they follow it. It
// can be repeated after an error.
func (r *Runner) RebuildLog(ctx context.Context, key ed25519.PrivateKey, how Rebuilding) error {
	b := &rebuild{dir: r, trust: how.Trust}
	return b.run(ctx, key, how)
}

// MoveLog closes the log and rebuilds it on other brokers. Since writes wait until the nodes follow the new log, it
// closes nothing unless each node that answers has those brokers in its configuration file, and can use them.
func (r *Runner) MoveLog(ctx context.Context, key ed25519.PrivateKey, brokers []string, how Rebuilding) error {
	r.t.Log.Brokers = brokers
	if err := r.t.Check(); err != nil {
		return err
	}
	b := &rebuild{dir: r, trust: how.Trust, moving: true}
	return b.run(ctx, key, Rebuilding{Newest: how.Newest, Trust: how.Trust, Close: true})
}

// rebuild is one attempt to replace the log: it asks the nodes, chooses a snapshot of each partition, and writes those
// into new topics. Its methods name a partition by its index in recovery.Report.Places, so the control topic is last.
type rebuild struct {
	dir       *Runner  // the cluster's directory, and the operator's terminal
	trust     []string // see Rebuilding.Trust
	moving    bool     // dir's topology has new brokers, which its file may not have yet
	restoring bool     // dir was made by dsvctl restore, and has had no log yet

	destroyed [][]meta.Ended // by partition, the versions that a restore brings back as destroyed
	fates     meta.Fates     // of the versions in the backups of a restore

	revocations []*auth.Setting // that the chosen settings lack, and that the new log repeats
}

func (b *rebuild) say(format string, a ...any) { b.dir.say(format, a...) }
func (b *rebuild) clusterID() string           { return b.dir.t.Cluster.ID }
func (b *rebuild) quorum() dsv.Quorum          { return b.dir.t.Quorum }

// partitions returns the number of data partitions, which is also the index of the control topic.
func (b *rebuild) partitions() int { return b.dir.t.Log.Partitions }

func (b *rebuild) partitionName(p int) string {
	return state.PartitionName(recovery.PartitionAt(p, b.partitions()))
}

func (b *rebuild) trusts(n *reported) bool { return slices.Contains(b.trust, string(n.ID)) }

// run carries the rebuild out. The order of its steps keeps a run that breaks off at any point safe to repeat.
func (b *rebuild) run(ctx context.Context, key ed25519.PrivateKey, how Rebuilding) error {
	w, err := b.dir.logWork()
	if err != nil {
		return err
	}
	defer w.Key.Wipe()

	// Ask the nodes, and learn the cluster's CONFIGs from them.
	nodes, err := b.dir.nodes(key)
	if err != nil {
		return err
	}
	if len(filter(nodes, b.trusts)) != len(b.trust) {
		return dsv.Invalid("--trust", "must name some of these nodes, each once: "+ids(nodes))
	}
	b.ask(ctx, nodes, !how.Close)
	if b.moving && len(b.answered(nodes)) == 0 {
		return conflict("the log", "cannot move, since no node tells what it has: start the nodes, and run this again")
	}
	var l newLog
	l.configs, l.now, err = newestChain(b.answered(nodes), b.clusterID())
	if err != nil {
		return err
	}
	// An interrupted dsvctl member may have left a removed node in the topology.
	nodes = filter(nodes, func(n *reported) bool { return !slices.Contains(l.now.Removed, n.ID) })
	if err := b.checkNodes(ctx, nodes, 0, how.Close); err != nil {
		return err
	}

	cfg, err := w.logConfig(ctx)
	if err != nil {
		return err
	}
	l.used, err = b.dir.usedGeneration()
	if err != nil {
		return err
	}
	// Every generation after the signed one is either followed or abandoned, whatever a node says. Otherwise that node
	// could complete one that was begun.
	cfg.Generation = l.now.Generation
	l.used = max(l.used, b.newestGeneration(nodes, l.now))
	if err := b.dir.knowsMembers(l.now, MemberChange{}); err != nil {
		return err
	}

	// Find out whether this is the first log after a restore.
	memberKeys := b.restoredKeys(l.configs)
	if memberKeys == nil && len(l.configs) > 0 && b.dir.midRestore(l.configs) {
		return b.errNoRestore() // A plain rebuild would keep the old tokens.
	}
	b.restoring = memberKeys != nil
	if !how.Close && b.followsRestoredLog(ctx, nodes, cfg, l.now) {
		b.restoring = true
		return b.finishEarlierRun(ctx, nodes, cfg.Generation, how)
	}
	choosesTokens := len(how.Keep) > 0 || how.AskKeep != nil
	if choosesTokens && !b.restoring {
		return dsv.Invalid("--keep-token", "is for the first log after dsvctl restore, and needs the member.key of "+
			"each node in this directory. Copy them back or leave it out: see docs/runbooks/restore-refused.md")
	}

	if how.Lists() {
		_, err := b.tellTokens(ctx, nodes, how.Newest)
		return err
	}

	if b.restoring {
		if err := b.prepareKafka(ctx, cfg); err != nil {
			return err
		}
	}

	// An earlier run may have completed the new log.
	made, err := recovery.Newer(ctx, cfg, l.now)
	if err != nil {
		return logError("topics", err)
	}
	if made > cfg.Generation && len(b.answered(nodes)) > 0 {
		unusable, err := b.forgetIfUnusable(ctx, cfg, made)
		if err != nil {
			return logError("topics", err)
		}
		if !unusable {
			return b.finishEarlierRun(ctx, nodes, made, how)
		}
		if err := b.mayClose(nodes, how.Newest); err != nil { // A silent node may follow that log.
			return err
		}
		cfg.Generation = made
	}
	if l.now.IsPractice() {
		return RefusePractice()
	}
	if err := b.checkSameLog(b.answered(nodes)); err != nil {
		return err
	}

	if how, err = b.settleChoices(ctx, nodes, how); err != nil {
		return err
	}

	// Close the old log. The new topics come first, since writes wait from the end of the old log on.
	defer func() { _ = l.Log.Close() }()
	if how.Close {
		if err := b.mayClose(nodes, how.Newest); err != nil {
			return err
		}
		configs, _, err := b.closedChain(b.answered(nodes), key)
		if err != nil {
			return err
		}
		if err := l.begin(ctx, cfg, key); err != nil {
			return err
		}
		if err := b.checkNodes(ctx, nodes, l.cfg.Generation, true); err != nil {
			return err
		}
		if err := b.checkClocks(ctx, &l, nodes); err != nil {
			return err
		}
		if err := b.closeLog(ctx, nodes, configs, cfg); err != nil {
			return err
		}
		b.ask(ctx, nodes, true)
	}

	// Choose the snapshots. Whatever can refuse comes before a generation is used up.
	places, from, restored, err := b.chooseSnapshots(ctx, nodes, how.Newest)
	if err != nil {
		return err
	}
	control := len(from) - 1
	if err := b.checkKeptTokens(ctx, b.answered(nodes), from[control][0], how.Keep); err != nil {
		return err
	}
	if l.Log == nil {
		if err := l.begin(ctx, cfg, key); err != nil {
			return err
		}
	}
	l.configs, l.now, err = b.closedChain(b.answered(nodes), key)
	if err != nil {
		return err
	}
	if !restored && !b.readToEnd(b.answered(nodes)) {
		if err := leaveLog(ctx, b.answered(nodes)); err != nil {
			return err
		}
	}
	brokersErr := b.saveBrokers()
	configsErr := b.dir.remember(l.configs)
	usedErr := b.dir.saveUsedGeneration(l.cfg.Generation)
	if err := cmp.Or(brokersErr, configsErr, usedErr); err != nil {
		return err
	}
	copies := badger.OpenMemory()
	defer func() { _ = copies.Close() }()
	if err := l.catchUp(ctx, copies, places, from); err != nil {
		return err
	}
	if err := b.markDestroyed(ctx, copies, places, from); err != nil {
		return err
	}
	if err := b.setTimeBack(ctx, &l, nodes, copies, places, from); err != nil {
		return err
	}

	// Write the new log.
	next := l.now
	next.Generation = l.cfg.Generation
	next.Places = places
	// Restored nodes may have loaded the snapshots of a first log that was lost before they had read it.
	restored = restored || b.restoring
	if restored { // The members have new keys, and a token that was revoked since the backup must not count.
		next.MemberKeys = memberKeys
		next.Protected, err = protectedAfterRestore(&b.dir.t, l.now)
		if err != nil {
			return err
		}
		b.dir.tellRestoredProtection(next.Protected)
		// The salt makes sure that no earlier run has signed this CONFIG. Ahead of the revocations it would void them.
		next.Salt = b.endChildren(cfg.Incarnation[:], b.answered(nodes), how.Keep)
		if b.dir.restoreNoted(practiceNote) {
			next.Salt = append(next.Salt, meta.PracticeMark...)
		}
		b.say("What was deleted, destroyed or purged after the backups is back: do that again. An export of the audit log names it")
		b.say("The operator's keys, and which nodes were stolen, are as in the backups. " +
			"If a key was replaced since, run dsvctl operator replace again before others can reach the nodes.")
		b.say("The numbers of lost versions are given again: look at dsvctl secret history before you name a version")
		deletions, err := b.policyDeletions(ctx, b.answered(nodes), from[control][0])
		if err != nil {
			return err
		}
		if err := l.revokeOldTokens(ctx, from[control][0], how.Keep, deletions, key); err != nil {
			return err
		}
	}
	tellReliances(b.say, l.Log)
	b.say("log   writing into the new topics. If that does not end, look at the brokers %v and their disks", cfg.Brokers)
	signed, err := next.Sign(key, l.now)
	if err != nil {
		return err
	}
	if restored {
		if err := appendConfigs(ctx, l.Log, controlOnly, signed); err != nil {
			return err
		}
		w.Operator = key
		if err := w.tokens(ctx, l.Log, &surveyed{}, next); err != nil {
			return err
		}
	}
	settings := append(b.signedRevocations(next, key), recovery.Filled(next, key, cfg.Key, restored))
	if err := l.fill(ctx, signed, settings, from); err != nil {
		return err
	}

	// Verify that the new log is found, both as the nodes will look for it and as this directory will.
	for _, known := range []meta.Config{l.now, next} {
		found, err := recovery.Newer(ctx, cfg, known)
		if err != nil || found != l.cfg.Generation {
			return logError("topics", cmp.Or(err, recovery.ErrOther))
		}
	}
	unusable, err := b.forgetIfUnusable(ctx, cfg, l.cfg.Generation)
	if err != nil {
		return logError("topics", err)
	}
	if unusable {
		return logError("topics", errors.New("somebody has deleted records of the new log: take that right from him"))
	}
	if err := b.dir.remember(append(l.configs, signed)); err != nil {
		return err
	}
	b.say("log   the new topics have all of it")
	return b.awaitNodes(ctx, nodes, l.cfg.Generation)
}

// finishEarlierRun does what is left when an earlier run has completed a generation of the log.
func (b *rebuild) finishEarlierRun(ctx context.Context, nodes []*reported, generation int, how Rebuilding) error {
	b.say("log   it is rebuilt already")
	if len(how.Keep) > 0 {
		b.say("--keep-token changes nothing now: the run that made this log has chosen the tokens. " +
			"Look through dsvctl token list")
	}
	// Opening the log makes the directory remember its CONFIGs.
	if log, err := b.dir.openLog(ctx, "", nil); err == nil {
		log.close()
	}
	saveErr := b.saveBrokers()
	return cmp.Or(saveErr, b.awaitNodes(ctx, nodes, generation))
}

// saveBrokers writes the new brokers into the topology file, if the log moves.
func (b *rebuild) saveBrokers() error {
	if !b.moving {
		return nil
	}
	return b.dir.writeTopology()
}

// usedGeneration returns the highest generation for which this directory has signed a CONFIG, or 0. No generation is
// used twice, even if its topics are gone: with the CONFIG of a run that broke off, a node could open the new log
// before the old tokens are revoked there.
func (r *Runner) usedGeneration() (int, error) {
	path := r.lay.used()
	text, err := textfile.ReadBytes(path, textfile.MaxSize)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, local(path, err)
	}
	generation, err := strconv.Atoi(strings.TrimSpace(string(text)))
	return generation, local(path, err)
}

func (r *Runner) saveUsedGeneration(generation int) error {
	return identity.WriteWhole(r.lay.used(), fmt.Appendln(nil, generation), 0o600)
}

// forgetIfUnusable reports whether somebody has deleted records of a complete generation that no node follows yet, so
// that none can. If so, the directory forgets the CONFIG of that generation.
func (b *rebuild) forgetIfUnusable(ctx context.Context, cfg commitlog.Config, generation int) (bool, error) {
	empty := badger.OpenMemory()
	defer func() { _ = empty.Close() }()
	cfg.Generation = generation
	_, err := recovery.Behind(ctx, empty, cfg)
	if !errors.Is(err, recovery.ErrNoState) {
		return false, err
	}
	b.say("log   no node can follow the log that was made last, so it is given up: %v", err)
	configs, last, err := b.dir.known()
	if err == nil && last.Generation == generation && last.Places != nil {
		err = b.dir.remember(configs[:len(configs)-1])
	}
	return true, err
}
