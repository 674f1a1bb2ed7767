package setup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/rescue"
)

// openTime is how long RebuildLog waits for a node that starts.
const openTime = 20 * time.Second

// followTime is how long RebuildLog waits for the nodes to follow the new log.
const followTime = 2 * time.Minute

// RebuildLog makes the log anew from what the nodes have applied. with is the file of a key of the
// operator. Where fewer than k nodes have the newest state of a partition, one of them could have
// made it up: then newest says that it is to be taken. A log that nodes still read is closed first if
// closing says so; else it is an error. Of the tokens in backups, only those with the ids in keep stay.
func RebuildLog(ctx context.Context, dir, with string, newest, closing bool, keep []string, out io.Writer) error {
	return asOperator(dir, with, out, func(r *run, key ed25519.PrivateKey) error { return r.rebuild(ctx, key, newest, closing, keep) })
}

// MoveLog closes the log and makes it anew on other brokers. It changes nothing unless the file of
// each node names them, and the node reaches them: writes wait until the nodes follow the new log.
func MoveLog(ctx context.Context, dir, with string, brokers []string, out io.Writer) error {
	return asOperator(dir, with, out, func(r *run, key ed25519.PrivateKey) error {
		r.t.Log.Brokers = brokers
		nodes, err := r.nodes(key)
		if err = cmp.Or(r.t.Check(), err); err != nil {
			return err
		}
		var faults []string
		for _, n := range nodes {
			switch has, err := n.NextBrokers(ctx); {
			case err != nil:
				faults = append(faults, fmt.Sprintf("%s: %v", n.ID, err))
			case !slices.Equal(slices.Sorted(slices.Values(has)), slices.Sorted(slices.Values(brokers))):
				faults = append(faults, fmt.Sprintf("%s: its %s names %s. Write the new brokers into log.brokers there, and restart nothing", n.ID, configFile, strings.Join(has, ",")))
			}
		}
		if len(faults) > 0 {
			return dsv.E(dsv.KindConflict, dsv.CodeNotReady, "nothing was done, since not all nodes could follow the log. Mend this, and run the command again:\n  "+strings.Join(faults, "\n  "))
		}
		if err := r.writeTopology(); err != nil {
			return err
		}
		return r.rebuild(ctx, key, false, true, nil)
	})
}

func (r *run) rebuild(ctx context.Context, key ed25519.PrivateKey, newest, closing bool, keep []string) error {
	o, err := r.logOptions()
	if err != nil {
		return err
	}
	defer o.Key.Wipe()
	w := logWork{LogOptions: o, say: r.say}
	nodes, err := r.nodes(key)
	if err != nil {
		return err
	}
	r.ask(ctx, nodes, !closing)
	r.warnOfBrokers(ctx, r.answered(nodes))
	cfg, err := w.logConfig(ctx)
	if err != nil {
		return err
	}
	if cfg.Generation, err = r.newestLog(nodes); err != nil {
		return err
	}
	var l newLog
	if l.used, err = r.used(); err != nil {
		return err
	}
	if _, l.now, err = newestChain(r.answered(nodes), r.t.Cluster.ID); err != nil {
		return err
	}
	if err := r.knowsMembers(l.now, ""); err != nil {
		return err
	}
	if r.restoring = r.newKeysOnly(l.now); len(keep) > 0 && !r.restoring {
		return dsv.Invalid("--keep-token", "is for the first log after dsvctl restore: leave it out, and look through dsvctl token list")
	}
	switch made, err := rescue.Newer(ctx, cfg, l.now); {
	case err != nil:
		return logError("topics", err)
	case made > cfg.Generation && len(r.answered(nodes)) > 0:
		r.say("log   it is made anew already")
		if log, err := r.openLog(ctx, ""); err == nil { // so that this directory remembers it
			log.close()
		}
		return r.awaitNodes(ctx, nodes, made)
	}
	if err := r.sameLog(r.answered(nodes)); err != nil {
		return err
	}
	defer func() {
		if l.Log != nil {
			_ = l.Close()
		}
	}()
	if closing {
		if err := r.mayClose(nodes, newest); err != nil {
			return err
		}
		if err := l.begin(ctx, cfg, key); err != nil { // first: writes wait from the end of the old log on
			return err
		}
		if err := r.closeLog(ctx, nodes, key); err != nil {
			return err
		}
		r.ask(ctx, nodes, true)
	}
	places, from, restored, err := r.states(nodes, newest)
	if err != nil {
		return err
	}
	r.listLost(ctx, r.answered(nodes), places, from)
	if l.Log == nil {
		if err := l.begin(ctx, cfg, key); err != nil {
			return err
		}
	}
	if l.configs, l.now, err = r.closedChain(r.answered(nodes), key); err != nil {
		return err
	}
	if err := cmp.Or(r.remember(l.configs), identity.WriteWhole(r.lay.used(), fmt.Appendln(nil, l.generation), 0o600)); err != nil {
		return err
	}
	next := l.now
	next.Generation, next.Places = l.generation, places
	if restored { // they have new keys, and no token counts that was revoked since the backup
		if next.MemberKeys, err = r.memberKeys(); err != nil {
			return err
		}
		if err := r.vouched(ctx, r.answered(nodes), from[len(from)-1][0], keep); err != nil {
			return err
		}
		r.say("The operator's keys, and which nodes were stolen, are as in the backups. If a key was replaced since, run dsvctl operator replace again before others can reach the nodes")
		if err := l.revokeOld(ctx, from[len(from)-1][0], keep, key); err != nil {
			return err
		}
	}
	pb, err := next.Sign(key, l.now)
	if err == nil && restored {
		if err = appendConfig(ctx, l.Log, pb, commitlog.Control); err == nil {
			w.first, w.Operator = r.firstTokens, key
			err = w.tokens(ctx, l.Log, &surveyed{}, next.ID())
		}
	}
	if err != nil {
		return err
	}
	if err := l.fill(ctx, pb, rescue.Filled(next, key), from); err != nil {
		return err
	}
	if made, err := rescue.Newer(ctx, cfg, next); err != nil || made != l.generation {
		return logError("topics", cmp.Or(err, rescue.ErrOther))
	}
	if err := r.remember(append(l.configs, pb)); err != nil {
		return err
	}
	r.say("log   the new topics have all of it")
	return r.awaitNodes(ctx, nodes, l.generation)
}

// newestLog returns the newest log that nodes follow.
func (r *run) newestLog(nodes []*reported) (newest int, err error) {
	_, signed, err := newestChain(r.answered(nodes), r.t.Cluster.ID)
	for _, n := range r.answered(nodes) {
		if n.Generation <= signed.Generation+rescue.Ahead {
			newest = max(newest, n.Generation)
		}
	}
	return newest, err
}

// reported is a node and what it has said.
type reported struct {
	rescue.Node
	rescue.Report
	err error
}

// nodes returns all nodes of the topology, for questions that key signs.
func (r *run) nodes(key ed25519.PrivateKey) (out []*reported, err error) {
	cluster, err := r.writePeopleCluster()
	if err != nil {
		return nil, err
	}
	for _, n := range cluster.Nodes {
		conf, err := cluster.TLS(n.ID, rescue.Protocol)
		if err != nil {
			return nil, err
		}
		out = append(out, &reported{Node: rescue.Node{ID: n.ID, API: n.API, TLS: conf, Cluster: cluster.ID, Author: auth.Operator, Key: key}})
	}
	return out, nil
}

// ask has all nodes report. With patience it waits for nodes that start, or that may just have lost the log.
func (r *run) ask(ctx context.Context, nodes []*reported, patience bool) {
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(func() {
			for end := time.Now().Add(openTime); ; time.Sleep(time.Second) {
				n.Report, n.err = n.Node.Report(ctx)
				wait := errors.Is(n.err, rescue.ErrNotOpen) || n.err == nil && n.Follows
				if !wait || !patience || time.Now().After(end) || ctx.Err() != nil {
					return
				}
			}
		})
	}
	wg.Wait()
	for _, n := range nodes {
		if n.err != nil {
			r.say("%s  %v", n.ID, n.err)
		} else if !n.Follows {
			r.say("%s  has its state ready", n.ID)
		}
		if n.err == nil && n.LacksKeepers > 0 {
			r.say("%s  restarts for the new log only when enough keepers hold its root key: start the keepers (%d more)", n.ID, n.LacksKeepers)
		}
	}
}

// following are the nodes that read the log, or may read it again.
func (r *run) following(nodes []*reported) []*reported {
	return slices.DeleteFunc(r.answered(nodes), func(n *reported) bool { return !n.Follows })
}

// mayClose refuses to close the log where the nodes' state would not be taken afterwards.
func (r *run) mayClose(nodes []*reported, newest bool) error {
	for _, n := range nodes {
		if n.err != nil && !errors.Is(n.err, rescue.ErrNew) && !newest {
			return dsv.E(dsv.KindConflict, dsv.CodeNotReady, fmt.Sprintf("%s does not tell what it has, so the log was not closed: start all nodes and run this again, or add --newest", n.ID))
		}
		if n.err == nil && n.LacksKeepers > 0 {
			return dsv.E(dsv.KindConflict, dsv.CodeNotReady, fmt.Sprintf("%s could not follow a new log, so the old one was not closed: start the keepers and run this again", n.ID))
		}
	}
	return nil
}

// closeLog ends the log with a last record in each partition. Every node that reads the log appends it: one
// may have stopped to read a partition that others still write to.
func (r *run) closeLog(ctx context.Context, nodes []*reported, key ed25519.PrivateKey) error {
	configs, _, err := r.closedChain(r.answered(nodes), key)
	if err != nil || len(configs) == 0 {
		return err
	}
	if err := r.remember(configs); err != nil { // it may reach only some partitions
		return err
	}
	follow := r.following(nodes)
	errs := make([]error, len(follow))
	var wg sync.WaitGroup
	for i, n := range follow { // all at once: if this run broke off, one alone could have it and keep it for later
		wg.Go(func() {
			for _, c := range configs[min(len(n.Configs), len(configs)-1):] { // the last one counts only after those before it
				errs[i] = n.Node.Close(ctx, c)
			}
		})
	}
	wg.Wait()
	for i, n := range follow {
		if errs[i] != nil {
			r.say("%s  has not closed the log: %v", n.ID, errs[i])
		} else {
			r.say("%s  has closed the log: writes wait for the new one", n.ID)
		}
	}
	return nil
}

// closedChain returns the CONFIGs that the nodes or this directory know, up to the one that closes the log, which is
// the same whenever it is signed. If the control topic is damaged, only the other partitions have that one, and their
// states do not count without it.
func (r *run) closedChain(nodes []*reported, key ed25519.PrivateKey) (configs []*metapb.Config, now meta.Config, err error) {
	configs, now, err = newestChain(nodes, r.t.Cluster.ID)
	known, newest, err2 := r.known()
	switch err = cmp.Or(err, err2, r.sameLog(nodes)); {
	case err != nil || len(configs) == 0:
		return nil, now, err
	case meta.Includes(configs, newest):
	case !meta.Includes(known, now), newest.Generation != now.Generation, !newest.SameMembers(now): // nothing here checks that a change of members is still safe
		return nil, now, conflict(r.lay.known(), "has a change of members or keys that the nodes which answer do not have. Start all nodes, stop those that may be in foreign hands, and run this again. "+
			"If another copy of this directory was used since, use that one. Else delete the file, which gives up every change that no node has read, and repeat those commands when the new log is there")
	case !newest.HasOperator(key):
		return nil, now, dsv.Invalid("--with", "was replaced: use the other key of the operator. If both were replaced and no node has read that, delete "+r.lay.known()+", run this again, and replace them once more")
	default: // the log was lost, or a command interrupted, before a node had read these
		if !slices.EqualFunc(slices.Concat(newest.Operators, newest.MemberKeys), slices.Concat(now.Operators, now.MemberKeys), bytes.Equal) {
			r.say("the new log has a new key that no node has read yet: if the command that made it did not end, run it again afterwards")
		}
		configs, now = known, newest
	}
	if now.Closed {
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
		follow := 0
		for _, o := range nodes {
			if len(o.Configs) <= len(n.Configs) && slices.EqualFunc(o.Configs, n.Configs[:len(o.Configs)], bytes.Equal) {
				follow++
			}
		}
		if cmp.Or(cmp.Compare(follow, most), cmp.Compare(last.Epoch, now.Epoch)) > 0 {
			out, now, most = list, last, follow
		}
	}
	if out != nil {
		err = nil
	}
	return out, now, err
}

// awaitNodes returns when all nodes that have answered follow the new log.
func (r *run) awaitNodes(ctx context.Context, nodes []*reported, generation int) error {
	ctx, cancel := context.WithTimeout(ctx, followTime)
	defer cancel()
	for _, n := range nodes {
		for n.err == nil && n.Generation < generation {
			select {
			case <-ctx.Done():
				return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, fmt.Sprintf("the new log is complete, but %s does not follow it yet: look at its alarms in dsvctl status --addr https://%s, and at what it logs", n.ID, n.API))
			case <-time.After(time.Second):
			}
			if now, err := n.Node.Report(ctx); err == nil {
				n.Report = now
			}
		}
		if n.err == nil {
			r.say("%s  follows the new log", n.ID)
		}
	}
	return nil
}
