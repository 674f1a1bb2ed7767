package replica

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/control"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/sleep"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
)

// Config returns the newest CONFIG that is applied here, the zero Config before one. An operator's
// tool writes it to the control topic first.
func (r *Replica) Config() (c meta.Config) {
	for _, p := range r.all() {
		if conf := r.ConfigOf(p.id); conf.Epoch > c.Epoch {
			c = *conf
		}
	}
	return c
}

// Members returns the members of the newest CONFIG.
func (r *Replica) Members() []dsv.NodeID { return r.Config().Members }

func (r *Replica) tellMembers() {
	if c := r.Config(); r.cfg.Changed != nil && c.Epoch > r.told {
		r.told = c.Epoch
		r.cfg.Changed(c)
	}
}

// errNotMember tells what a new node waits for.
var errNotMember = errors.New("the cluster does not have this node as a member yet: dsvctl member add or replace makes it one")

// isMember reports whether the CONFIG that is applied for a partition names this node.
func (r *Replica) isMember(p *part) bool {
	conf := p.conf.Load()
	return conf == nil || slices.Contains(conf.Members, r.cfg.Node)
}

// checkConfig refuses a CONFIG in the log that differs from this node's configuration.
func (r *Replica) checkConfig(c meta.Config) error {
	bad := func(what string, log, own any) error {
		return fmt.Errorf("this node's configuration differs from the cluster's: %s is %v here, but the cluster was made with %v", what, own, log)
	}
	switch {
	case c.ClusterID != r.cfg.ClusterID:
		return bad("cluster.id", c.ClusterID, r.cfg.ClusterID)
	case c.Q != r.cfg.Quorum:
		return bad("quorum", c.Q, r.cfg.Quorum)
	case c.Partitions != r.cfg.Partitions:
		return bad("log.partitions", c.Partitions, r.cfg.Partitions)
	case slices.Contains(c.Removed, r.cfg.Node):
		return fmt.Errorf("%s was removed from the cluster: when dsvctl status says HEALTHY, delete its data directory, and its configuration with the keys. If status still names it after a dsvctl log rebuild, delete the topics of the old log instead, and start it again; if it still ends then, keep its disk, and run the dsvctl member command again that removed it", r.cfg.Node)
	}
	return nil
}

// checkMemberKey refuses a key that the newest CONFIG does not name: nobody would count what this
// node signs.
func (r *Replica) checkMemberKey(c meta.Config) error {
	if key := c.KeyOf(r.cfg.Node); key != nil && !bytes.Equal(key, r.member.Public().(ed25519.PublicKey)) {
		return fmt.Errorf("this node's key (keys.member) is not the one that the cluster's configuration has for %s: if dsvctl nodes new-key has made another one, copy that key here, and restart this node. "+
			"If it was here at this start already, and this stays for two minutes, run dsvctl log rebuild --close. Only if this node says so again after that, run dsvctl nodes new-key once more", r.cfg.Node)
	}
	return nil
}

// configured follows a CONFIG that has come into force in a partition.
func (r *Replica) configured(tx store.Txn, rec entry, eff meta.Effects, out *applied) (err error) {
	if err := r.checkConfig(*eff.Config); err != nil {
		return err
	}
	if err := r.checkMemberKey(*eff.Config); err != nil && r.part(rec.Partition).complete.Load() && eff.Config.Epoch >= r.Config().Epoch {
		out.fatal = err
	}
	out.confs[rec.Partition] = *eff.Config
	out.joins = append(out.joins, rec.Partition)
	// With a new rank this node has to look which shards it lacks. A partition without CONFIG has no versions.
	if p := rec.Partition; eff.Before.Epoch > 0 && eff.Before.Rank(p, r.cfg.Node) < 0 && eff.Config.Rank(p, r.cfg.Node) >= 0 {
		out.walks, err = append(out.walks, p), tx.Put(state.NewRankKey(p), nil)
	}
	return errors.Join(err, control.NoteConfig(tx, eff.Config.Epoch, rec.m.GetConfig()))
}

// settled reports whether each partition has the newest CONFIG, and this node knows which shards it
// lacks there.
func (r *Replica) settled() bool {
	epoch := max(r.Config().Epoch, 1)
	return !slices.ContainsFunc(r.parts, func(p *part) bool { return r.ConfigOf(p.id).Epoch < epoch || p.walk.Load() })
}

// membersEvery is how often membersLoop looks whether there is something to do.
const membersEvery = 200 * time.Millisecond

// membersLoop looks for the shards that this node lacks in partitions where it got a rank, and
// completes a change of CONFIG that an operator's tool has only begun.
func (r *Replica) membersLoop(ctx context.Context) {
	late := map[*part]int{} // how often a partition had an older CONFIG than the control topic
	for sleep.For(ctx, membersEvery) {
		for _, p := range r.parts {
			err := r.walkNew(ctx, p)
			if now, conf := r.control.conf.Load(), p.conf.Load(); err == nil && p.complete.Load() && now != nil && conf != nil && conf.Epoch < now.Epoch {
				late[p]++
				if turn := 5 * (1 + slices.Index(now.Members, r.cfg.Node)); late[p]%(5*(1+len(now.Members))) == turn { // one node each second
					err = r.appendNextConfig(p.id, conf.Epoch)
				}
			} else {
				delete(late, p)
			}
			if err != nil && ctx.Err() == nil {
				r.cfg.Logger.Warn("a change of the members is not complete yet; this node tries again", "partition", p.id, "err", err)
			}
		}
	}
}

func (r *Replica) walkNew(ctx context.Context, p *part) error {
	if !p.walk.Load() || !r.joined(p.id) || p.conf.Load().Rank(p.id, r.cfg.Node) < 0 { // publish may not have stored CONFIG yet
		return nil
	}
	err := r.auditPartition(ctx, p.id, 0)
	if err == nil {
		err = r.change(ctx, store.ReadWriteReserve, func(tx store.Txn) error { _, err := tx.Delete(state.NewRankKey(p.id)); return err })
	}
	if err == nil {
		p.walk.Store(false)
	}
	return err
}

// appendNextConfig appends the CONFIG of epoch+1, which it takes from the control topic.
func (r *Replica) appendNextConfig(p dsv.Partition, epoch uint64) error {
	all, err := Read(r, control.Configs)
	if err != nil || int(epoch) >= len(all) {
		return err
	}
	return r.Append(p, &metapb.Record{Body: &metapb.Record_Config{Config: all[epoch]}}, nil)
}

// PartitionOf returns the partition of a namespace.
func (r *Replica) PartitionOf(ns dsv.Namespace) dsv.Partition {
	return meta.PartitionOf(ns, r.cfg.Partitions)
}

// ConfigOf returns the CONFIG that is applied here in a partition, the zero Config before one. The caller must not change it.
func (r *Replica) ConfigOf(p dsv.Partition) *meta.Config {
	return cmp.Or(r.part(p).conf.Load(), &noConfig)
}

var noConfig meta.Config

// Holders returns the n members that hold shards of a namespace, in rank order. Before
// the partition's CONFIG is applied it returns a not_ready error. The caller must not
// change the slice.
func (r *Replica) Holders(ns dsv.Namespace) ([]dsv.NodeID, error) {
	p := r.PartitionOf(ns)
	if conf := r.ConfigOf(p); conf.Epoch > 0 {
		return conf.Owners[p], nil
	}
	return nil, errUnconfigured
}

// Rank returns which shards of a namespace this node has, as a holder or as the heir of one.
func (r *Replica) Rank(ns dsv.Namespace) (int, error) {
	p := r.PartitionOf(ns)
	conf := r.ConfigOf(p)
	if conf.Epoch == 0 {
		return -1, errUnconfigured
	}
	if rank := conf.Rank(p, r.cfg.Node); rank >= 0 {
		return rank, nil
	}
	return -1, ErrNotHolder
}

var errUnconfigured = &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, RetryAfter: time.Second,
	Detail: "this node is still starting: it has not read the cluster's configuration from the log"}

// Lost reports whether this process does not go on with the log: its topics are gone, or each partition has stopped or ended.
func (r *Replica) Lost() bool {
	return r.cfg.Log.Gone() != "" || !slices.ContainsFunc(r.all(), func(p *part) bool { return p.diverged.Load() == nil && !r.ended(p.id, nil) })
}

// Leave has this store neither read nor write its log again, also after a restart: the operator builds a new one on its state.
// A disk that is too full to note that takes no writes either. A log after that generation stays: another run may have made it meanwhile.
func (r *Replica) Leave(generation int) {
	if own := r.cfg.Log.Generation(); own <= generation {
		r.cfg.Log.Leave()
		_ = r.change(context.Background(), store.ReadWriteReserve, func(tx store.Txn) error { return tx.Put(state.LeftKey(own), nil) })
	}
}

// Ended reports whether this node has applied a partition to the end of a closed log. What came after
// it is in another log.
func (r *Replica) Ended(p dsv.Partition) bool { return r.ended(p, nil) }

// Closed reports whether some partition has Ended.
func (r *Replica) Closed() bool { return slices.ContainsFunc(r.cfg.Log.Partitions(), r.Ended) }

// ended reports whether the log that this node reads ends in a partition before the next record.
// changed are CONFIGs that are applied, but not published yet.
func (r *Replica) ended(p dsv.Partition, changed map[dsv.Partition]meta.Config) bool {
	c := r.part(p).conf.Load()
	if newer, ok := changed[p]; ok {
		c = &newer
	}
	return c != nil && c.Closed && c.Generation == r.cfg.Log.Generation()
}

// leaveEnded leaves a closed log once every partition has ended, or stopped: from then on it is as if its
// topics were gone.
func (r *Replica) leaveEnded() {
	if r.Lost() && r.Closed() {
		r.cfg.Log.Leave()
	}
}
