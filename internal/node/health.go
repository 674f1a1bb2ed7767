package node

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/api"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/internal/version"
	"github.com/dsvault/dsv/internal/wire"
)

// checks returns the checks that /readyz shows. They fail only if this node cannot serve reads, has lost
// its store, waits for its disk while others do not, or must finish something before another machine is replaced. A missing log, missing nodes and full
// disks can affect all nodes at once. They fail a check only if need is "read" or "write", or a load balancer would drop every node.
func (n *Node) checks(need string) []api.Check {
	o := n.opened.Load()
	if o == nil {
		return nil
	}
	check := api.Check{Name: "storage", OK: true}
	if err := cmp.Or(o.rep.Readable(), o.rep.LeftBehind(), o.rep.CanAuthenticate()); err != nil {
		check.OK, check.Reason = false, err.Error()
	} else if err := o.rep.CheckPartitions(); err != nil {
		check.Reason = err.Error()
	}
	if err := o.rep.Stuck(); errors.Is(err, meta.ErrTooOld) || err != nil && o.rep.HangsAlone() {
		check.OK, check.Reason = false, err.Error()
	}
	shards := api.Check{Name: "shards", OK: true}
	if n.diskless() {
		shards.OK, shards.Reason = false, `the store was deleted, moved or mounted over: before you restart this node, see "A store was deleted" in docs/OPERATIONS.md`
	} else if o.rep.Filling() {
		shards.OK, shards.Reason = false, "the disk is new, and this node still makes its shards again"
	} else if o.rep.Stats().Holes > 0 { // a hostile node can give all others holes, and would then get every caller
		shards.Reason = "this node has holes: dsvctl status counts them"
	}
	cert := api.Check{Name: "certificate", OK: true}
	if n.creds.id != nil && n.creds.id.Ended() || n.creds.apiID != nil && n.creds.apiID.Ended() {
		cert.OK, cert.Reason = false, "it has ended: renew it. Or the clock of this machine is wrong"
	}
	if need == "" {
		return []api.Check{check, shards, cert}
	}
	conf, now := o.rep.Config(), api.Check{Name: need, OK: true}
	up := conf.Fewest(lists.Pick(conf.Members, func(id dsv.NodeID) (dsv.NodeID, bool) { return id, n.peers.Reachable(id) }))
	if up < conf.Q.K || need == "write" && (up < conf.Q.W || o.rep.Stalled() || !n.dir.hasRoom()) {
		now.OK, now.Reason = false, "too few holders are connected to this node; or, for writes, it lacks the log or room: dsvctl status tells which"
	}
	return []api.Check{check, shards, cert, now}
}

// tooFull returns an error if the disk has too little room to apply the log.
func (n *Node) tooFull() error {
	if n.dir.isFull() {
		return fmt.Errorf("the disk of %s is full", n.cfg.Node.ID)
	}
	return nil
}

// describe tells other nodes what their status shows of this one.
func (n *Node) describe(i *wire.Info) {
	i.KeyAtRisk, i.StaleKeepers, i.Warning = n.key.atRisk(), n.key.fileDiffers() && n.key.reshared(), n.refusal()
	i.DiskFree, i.DiskFloor = n.dir.space()
	i.People = n.custodians.activeGroup()
	i.Keepers, i.KeeperAlarm = n.key.keepersText(), len(n.key.keepers.Alarms()) > 0
	o := n.opened.Load()
	if i.Whole = i.Whole && o != nil && o.rep.Current(); o != nil { // who hears too few others does not know what it lacks
		i.Unreadable = o.repair.Unreadable()
	}
	if n.creds.id != nil {
		i.Trusts = n.creds.id.Trusts()
	}
	i.Whole, i.Stopping, i.Diskless = i.Whole && n.settled(), n.stopping.Load(), n.diskless()
	if n.hasUnpatchedStore() {
		addUnpatchedWarning(i)
	}
}

// refusal tells why this node might not start again, in words that follow its name; "" if it would. The
// cause of a fault in a file stays in the log: it may quote the file.
func (n *Node) refusal() string {
	var what []string
	if slices.ContainsFunc(n.creds.ids, (*identity.Identity).Refuses) {
		what = append(what, "its certificate files, or a certificate from SPIFFE")
	}
	if n.custodians.renewal.failed() {
		what = append(what, "its file of the people")
	}
	switch free, floor := n.dir.space(); {
	case what != nil:
		return "cannot take " + strings.Join(what, " and ") + ", and goes on with what it had: its log says why. Mend that before it restarts"
	case n.files.nextStart.failed():
		return "has a fault in its configuration, or in another file that it needs: its log says which. Mend that before it restarts"
	case n.key.fileDiffers() && !n.key.reshared():
		return "would ask other keepers at its next start than those that it has now: end dsvctl keepers reshare first, or undo the change of its configuration"
	case floor > 0 && free >= 0 && !badger.CouldOpen(n.dir.storeDir(), free):
		return "has no room to open its store again: free bytes or inodes on its disk before it restarts"
	}
	return ""
}

// settled reports whether this node may call itself whole: it has compared its state with the others, and is
// not about to stop, or to give up its store.
func (n *Node) settled() bool {
	return !n.seal.isSet() && !n.key.rotating.Load() && !n.stopping.Load() && !n.diskless()
}

// diskless reports whether the store was deleted or moved. Its open files serve on, until the process ends.
func (n *Node) diskless() bool {
	o := n.opened.Load()
	return o != nil && !n.key.rotating.Load() && o.store.Gone()
}

// ends tells when certificates end: those of this node, and those that other processes have
// shown it in the last minutes.
func (n *Node) ends() []identity.End {
	return slices.Concat(lists.Map(n.creds.ids, (*identity.Identity).Ends)...)
}

// metrics tells /metrics the figures of this node alone. Only an open node is asked.
func (n *Node) metrics(add api.AddMetric) {
	o, stats, is := n.opened.Load(), n.Replica().Stats(), map[bool]float64{true: 1}
	free, floor := n.dir.space()
	add("dsv_build_info", "Always 1; the label is the version that this node runs.", 1, map[string]string{"version": version.Software()})
	add("dsv_root_key_at_risk", "1 if fewer than threshold + 1 keepers hold a share of this node's root key: one restart from needing people.", is[n.key.atRisk()], nil)
	add("dsv_keepers_holding", "Keepers that answer, and hold a share of this node's root key.", float64(n.key.keptBy()), nil)
	add("dsv_keeper_alarms", "Keepers that held a share which this node never gave them: somebody may use its identity.", float64(len(n.key.keepers.Alarms())), nil)
	add("dsv_log_available", "1 while the ordered log answers this node and takes records.", is[!o.log.Down()], nil)
	add("dsv_log_damaged", "1 if a part of the log is damaged, and this node refuses what lies there.", is[o.rep.CheckPartitions() != nil], nil)
	add("dsv_log_misconfigured", "1 if somebody has changed the topics, or this node's rights on them.", is[o.log.Wrong() != ""], nil)
	add("dsv_log_brokers_out_of_sync", "Kafka brokers that are off, or lack records of the log.", float64(len(o.log.OutOfSync())), nil)
	add("dsv_settings_revision", "How far this node has applied the changes of tokens. Nodes differ only while one is behind.", float64(o.rep.Tokens().Revision()), nil)
	add("dsv_shards", "Shards that this node has.", float64(stats.Shards), nil)
	add("dsv_missing_shards", "Versions whose shard this node should have and has not.", float64(stats.Holes), nil)
	add("dsv_shard_repairs_total", "Attempts of this node to make a lost shard again.", float64(o.repair.Done.Load()+o.repair.Failed.Load()), nil)
	add("dsv_disk_free_bytes", "Free space where the store lies; -1 if it cannot be read, 0 if the store was deleted.", float64(free)*is[!n.diskless()], nil)
	add("dsv_disk_floor_bytes", "Free space below which the node takes no new writes.", float64(floor), nil)
	ends := lists.Map(n.ends(), func(e identity.End) float64 { return float64(e.At.Unix()) })
	add("dsv_certificate_end_timestamp_seconds", "When the first of the certificates ends that this node shows and sees, in Unix time.", slices.Min(append(ends, math.Inf(1))), nil)
}
