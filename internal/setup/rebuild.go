package setup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store/badger"
)

// Rebuilding is how the operator wants the log to be made anew.
type Rebuilding struct {
	Newest bool     // go on although nodes are silent, changes are lost, or a state has fewer than k witnesses
	Trust  []string // nodes whose word counts where nothing proves a state
	Close  bool     // first close a log that nodes still read; else that is an error
	Keep   []string // ids of the tokens in backups that stay
}

// MoveLog closes the log and makes it anew on other brokers. It closes nothing unless the file of
// each node that answers names them, and the node can use them: writes wait until the nodes follow the new log.
func (r *Runner) MoveLog(ctx context.Context, key ed25519.PrivateKey, brokers []string, how Rebuilding) error {
	r.t.Log.Brokers, r.moving = brokers, true
	if err := r.t.Check(); err != nil {
		return err
	}
	return r.RebuildLog(ctx, key, Rebuilding{Newest: how.Newest, Trust: how.Trust, Close: true})
}

// RebuildLog makes the log anew from what the nodes have applied.
func (r *Runner) RebuildLog(ctx context.Context, key ed25519.PrivateKey, how Rebuilding) error {
	w, err := r.logWork()
	if err != nil {
		return err
	}
	defer w.Key.Wipe()
	nodes, err := r.nodes(key)
	if err != nil {
		return err
	}
	if r.trust = how.Trust; len(those(nodes, r.trusts)) != len(r.trust) {
		return dsv.Invalid("--trust", "must name some of these nodes, each once: "+ids(nodes))
	}
	if r.ask(ctx, nodes, !how.Close); r.moving && len(r.answered(nodes)) == 0 {
		return conflict("the log", "cannot move, since no node tells what it has: start the nodes, and run this again")
	}
	var l newLog
	if l.configs, l.now, err = newestChain(r.answered(nodes), r.t.Cluster.ID); err != nil {
		return err
	}
	nodes = those(nodes, func(n *reported) bool { return !slices.Contains(l.now.Removed, n.ID) }) // a dsvctl member may have been interrupted
	if err := r.checkNodes(ctx, nodes, 0, how.Close); err != nil {
		return err
	}
	cfg, err := w.logConfig(ctx)
	if err != nil {
		return err
	}
	if l.used, err = r.used(); err != nil {
		return err
	}
	// Every log after the signed one is followed or given up, whatever a node says: else it could complete one that was begun.
	cfg.Generation, l.used = l.now.Generation, max(l.used, r.newestLog(nodes, l.now))
	if err := r.knowsMembers(l.now, MemberChange{}); err != nil {
		return err
	}
	memberKeys := r.newKeys(l.configs)
	if memberKeys == nil && len(l.configs) > 0 && r.midRestore(l.configs) { // a plain rebuild would keep the old tokens
		return r.errNoRestore()
	}
	if r.restoring = memberKeys != nil; len(how.Keep) > 0 && !r.restoring {
		return dsv.Invalid("--keep-token", "is for the first log after dsvctl restore, and needs the member.key of each node in this directory: copy back what you have moved away. If an earlier run has made that log, and for any other log, leave it out, and look through dsvctl token list")
	}
	made, err := recovery.Newer(ctx, cfg, l.now)
	if err != nil {
		return logError("topics", err)
	}
	if made > cfg.Generation && len(r.answered(nodes)) > 0 {
		if spoiled, err := r.spoiled(ctx, cfg, made); err != nil {
			return logError("topics", err)
		} else if !spoiled {
			r.say("log   it is made anew already")
			if len(how.Keep) > 0 {
				r.say("--keep-token changes nothing now: the run that made this log has chosen the tokens. Look through dsvctl token list")
			}
			if log, err := r.openLog(ctx, "", nil); err == nil { // so that this directory remembers it
				log.close()
			}
			return cmp.Or(r.moved(), r.awaitNodes(ctx, nodes, made))
		}
		if err := r.mayClose(nodes, how.Newest); err != nil { // a silent node may follow it
			return err
		}
		cfg.Generation = made
	}
	if err := r.sameLog(r.answered(nodes)); err != nil {
		return err
	}
	defer func() { _ = l.Log.Close() }()
	if how.Close {
		if err := r.mayClose(nodes, how.Newest); err != nil {
			return err
		}
		configs, _, err := r.closedChain(r.answered(nodes), key)
		if err == nil {
			err = l.begin(ctx, cfg, key) // first: writes wait from the end of the old log on
		}
		if err == nil {
			err = r.checkNodes(ctx, nodes, l.cfg.Generation, true)
		}
		if err == nil {
			err = r.closeLog(ctx, nodes, configs, cfg)
		}
		if err != nil {
			return err
		}
		r.ask(ctx, nodes, true)
	}
	places, from, restored, err := r.states(ctx, nodes, how.Newest)
	if err == nil {
		err = r.vouched(ctx, r.answered(nodes), from[len(from)-1][0], how.Keep) // before topics are used up
	}
	if err == nil && l.Log == nil {
		err = l.begin(ctx, cfg, key)
	}
	if err != nil {
		return err
	}
	if l.configs, l.now, err = r.closedChain(r.answered(nodes), key); err == nil && !restored && !r.closed(r.answered(nodes)) {
		err = leave(ctx, r.answered(nodes))
	}
	if err != nil {
		return err
	}
	if err := cmp.Or(r.moved(), r.remember(l.configs), identity.WriteWhole(r.lay.used(), fmt.Appendln(nil, l.cfg.Generation), 0o600)); err != nil {
		return err
	}
	copies := badger.OpenMemory()
	defer func() { _ = copies.Close() }()
	if err := l.catchUp(ctx, copies, places, from); err != nil {
		return err
	}
	next := l.now
	next.Generation, next.Places = l.cfg.Generation, places
	// The nodes may have taken the state of a first log that was lost before they had read it.
	if restored = restored || r.restoring; restored { // they have new keys, and no token counts that was revoked since the backup
		next.MemberKeys, next.Salt = memberKeys, cfg.Incarnation[:] // no earlier run has signed this CONFIG: ahead of the revocations, it would void them
		r.say("The operator's keys, and which nodes were stolen, are as in the backups. If a key was replaced since, run dsvctl operator replace again before others can reach the nodes. The numbers of lost versions are given again: look at dsvctl secret history before you name a version")
		if err := l.revokeOld(ctx, from[len(from)-1][0], how.Keep, key); err != nil {
			return err
		}
	}
	r.say("log   writing into the new topics. If that does not end, look at the brokers %v and their disks", cfg.Brokers)
	pb, err := next.Sign(key, l.now)
	if err == nil && restored {
		if err = appendConfigs(ctx, l.Log, controlOnly, pb); err == nil {
			w.Operator = key
			err = w.tokens(ctx, l.Log, &surveyed{}, next.ID())
		}
	}
	if err != nil {
		return err
	}
	if err := l.fill(ctx, pb, recovery.Filled(next, key, cfg.Key, restored), from); err != nil {
		return err
	}
	for _, known := range []meta.Config{l.now, next} { // as the nodes will look for it, and as this directory will
		if made, err := recovery.Newer(ctx, cfg, known); err != nil || made != l.cfg.Generation {
			return logError("topics", cmp.Or(err, recovery.ErrOther))
		}
	}
	if spoiled, err := r.spoiled(ctx, cfg, l.cfg.Generation); spoiled || err != nil {
		return logError("topics", cmp.Or(err, errors.New("somebody has deleted records of the new log: take that right from him")))
	}
	if err := r.remember(append(l.configs, pb)); err != nil {
		return err
	}
	r.say("log   the new topics have all of it")
	return r.awaitNodes(ctx, nodes, l.cfg.Generation)
}

// moved writes the new brokers into the topology's file, if the log moves.
func (r *Runner) moved() error {
	if !r.moving {
		return nil
	}
	return r.writeTopology()
}

// newestLog returns the newest log that nodes say they follow.
func (r *Runner) newestLog(nodes []*reported, signed meta.Config) (newest int) {
	for _, n := range r.answered(nodes) {
		if n.Generation <= signed.Generation+recovery.Ahead {
			newest = max(newest, n.Generation)
		}
	}
	return newest
}

// mayClose refuses to close the log where the nodes' state would not be taken afterwards.
func (r *Runner) mayClose(nodes []*reported, newest bool) error {
	if have := r.answered(nodes); !r.restoring && 2*lists.Count(have, func(n *reported) bool { return n.Restored }) >= max(len(have), 1) {
		return r.errNoRestore()
	}
	for _, n := range nodes {
		if n.err != nil && !errors.Is(n.err, recovery.ErrNew) && (!newest || r.trusts(n) || len(r.answered(nodes)) == 0) {
			return dsv.E(dsv.KindConflict, dsv.CodeNotReady, fmt.Sprintf("%s does not tell what it has, so the log was not closed by this run (if an earlier one has closed it, writes wait): start all nodes and run this again, or add --newest and leave it out of --trust, which needs at least one node that counts", n.ID))
		}
		if n.err == nil && n.LacksKeepers > 0 {
			return dsv.E(dsv.KindConflict, dsv.CodeNotReady, fmt.Sprintf("%s could not follow a new log, so the old one was not closed: start the keepers and run this again. If that node may be in foreign hands, cut it off, and add --newest", n.ID))
		}
	}
	return nil
}

// closeLog ends the log with the last of configs in each partition. Every node that reads the log appends it: one
// may have stopped to read a partition that others still write to.
func (r *Runner) closeLog(ctx context.Context, nodes []*reported, configs []*metapb.Config, cfg commitlog.Config) error {
	if len(configs) == 0 || r.moving && len(r.following(nodes)) == 0 { // a move that closes nothing may still be given up
		return nil
	}
	follow := r.following(nodes)
	open, errs := len(follow) > 0 && !r.closed(r.answered(nodes)), make([]error, len(follow))
	unread := open && !slices.ContainsFunc(follow, func(n *reported) bool { return len(n.Configs) >= len(configs)-1 })
	_, now, _ := newestChain(follow, r.t.Cluster.ID)
	var old *commitlog.Log
	if unread { // nodes append no CONFIG that changes anything
		cfg.Generation = now.Generation
		var err error
		if old, err = commitlog.Open(ctx, cfg); err != nil {
			return conflict("the old log", "cannot be opened. It is needed, since "+ids(follow)+" say that they still read it, and lack the last change of keys. If the log is to move, name the old brokers again in cluster.yaml and in each dsv.yaml. Run the command again that made that change, and do what it says. "+
				"Only if that leads back here, stop all writers and each node that may be in foreign hands, delete both topics of the old log, and run dsvctl log rebuild: that keeps all new keys")
		}
		defer func() { _ = old.Close() }()
	} else if open { // to close only some partitions would stop the writes to those as well
		lists.AtOnce(follow, func(i int, n *reported) { errs[i] = n.MayClose(ctx) })
		failed := those(follow, func(n *reported) bool { return errs[slices.Index(follow, n)] != nil })
		able := lists.Pick(r.answered(nodes), func(n *reported) (dsv.NodeID, bool) { return n.ID, !slices.Contains(failed, n) })
		if len(failed) > 0 && now.Fewest(able) < now.Q.K { // k owners must read each partition to its end
			return conflict("the old log", fmt.Sprintf("cannot be closed by %s (%v), so this run has closed nothing. Mend what their logs or dsvctl status name, and run this again%s", ids(failed), cmp.Or(errs...), ifOffline))
		}
	}
	if err := cmp.Or(r.moved(), r.remember(configs)); err != nil { // it may reach only some partitions
		return err
	}
	if unread {
		return appendConfigs(ctx, old, old.Partitions(), configs...)
	}
	// All at once: if this run broke off, one alone could have it and keep it for later.
	lists.AtOnce(follow, func(i int, n *reported) { errs[i] = n.Node.Close(ctx, configs[len(configs)-1]) })
	for i, n := range follow {
		if errs[i] != nil {
			r.say("%s  has closed only a part of the log, or none: %v", n.ID, errs[i])
		} else {
			r.say("%s  has closed the log: writes wait for the new one", n.ID)
		}
	}
	return nil
}

// closedChain returns the CONFIGs that the nodes or this directory know, up to the one that closes the log, which is
// the same whenever it is signed. If the control topic is damaged, only the other partitions have that one, and their
// states do not count without it. A restore signs it only if k backups have it already: the log may be in use elsewhere.
func (r *Runner) closedChain(nodes []*reported, key ed25519.PrivateKey) (configs []*metapb.Config, now meta.Config, err error) {
	configs, now, err = newestChain(nodes, r.t.Cluster.ID)
	known, newest, err2 := r.known()
	switch err = cmp.Or(err, err2, r.sameLog(nodes)); {
	case err != nil || len(configs) == 0:
		return nil, now, err
	case continues(configs, known):
	case !continues(known, configs), newest.Generation != now.Generation, !newest.SameMembers(now), newest.Level != now.Level: // nothing here checks that such a change is still safe
		return nil, now, conflict(r.lay.known(), "has a new log, a higher level, or a change of members or keys, that the nodes which answer do not have. Start all nodes, stop those that may be in foreign hands, and run this again. "+
			"If another copy of this directory was used since, use that one. Only if no silent node that will ever serve again can have read it, delete the file. That gives up every change that no node has read, also of keys: repeat each of those commands when the new log is there")
	case !newest.HasOperator(key):
		return nil, now, dsv.Invalid("--with", "was replaced: use the other key of the operator. If both were replaced and no node has read that, delete "+r.lay.known()+" and run this again. That gives up every change that no node has read: repeat each of those commands, also dsvctl nodes new-key")
	default: // the log was lost, or a command interrupted, before a node had read these
		if !slices.EqualFunc(slices.Concat(newest.Operators, newest.MemberKeys), slices.Concat(now.Operators, now.MemberKeys), bytes.Equal) {
			r.say("the new log has a new key that no node has read yet: if the command that made it did not end, run it again afterwards")
		}
		configs, now = known, newest
	}
	if now.Closed || r.restoring && lists.Count(nodes, func(n *reported) bool { return len(n.Ended) > 0 }) < r.t.Quorum.K {
		return configs, now, nil
	}
	before := now
	now.Closed = true
	last, err := now.Sign(key, before)
	return append(configs, last), now, err
}

// newestChain returns the newest chain of CONFIGs that most nodes can follow. Each CONFIG is signed
// with a key that the previous CONFIG names. So a node can only omit the last CONFIGs, or add a CONFIG
// that the operator signed but that never took effect, such as for a new log that was given up. Nodes
// that have a different CONFIG at that place do not count as followers of that chain.
func newestChain(nodes []*reported, cluster string) (out []*metapb.Config, now meta.Config, err error) {
	most := 0
	for _, n := range nodes {
		list, last, e := meta.ReadChain(n.Configs, cluster)
		if e != nil {
			err = fmt.Errorf("%s: %w", n.ID, e)
			continue
		}
		follow := lists.Count(nodes, func(o *reported) bool {
			return len(o.Configs) <= len(n.Configs) && slices.EqualFunc(o.Configs, n.Configs[:len(o.Configs)], bytes.Equal)
		})
		if cmp.Or(cmp.Compare(follow, most), cmp.Compare(last.Epoch, now.Epoch)) > 0 {
			out, now, most = list, last, follow
		}
	}
	if out != nil {
		err = nil
	}
	return out, now, err
}
