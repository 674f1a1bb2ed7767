package node

import (
	"errors"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/gossip"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/store/badger"
)

// checks returns the checks that /readyz shows. They fail only if this node cannot serve reads, has lost its store,
// waits for its disk or for log records while others do not, or must finish something before another machine is
// replaced.
//
// A missing log, missing nodes and full disks can affect all nodes at once, and a load balancer would then drop every
// node. So they fail a check only if need is "read" or "write".
func (n *Node) checks(need string) []api.Check {
	o := n.opened.Load()
	if o == nil {
		return nil
	}
	checks := []api.Check{storageCheck(o.rep), n.shardsCheck(o.rep), n.certificateCheck()}
	if need != "" {
		checks = append(checks, n.quorumCheck(o.rep, need))
	}
	return checks
}

// newCheck returns a check that fails if there is a failure. Otherwise it passes, and shows the remark if there is one.
func newCheck(name string, failure, remark *health.Finding) api.Check {
	switch {
	case failure != nil:
		return api.Check{Name: name, Reason: failure.Error()}
	case remark != nil:
		return api.Check{Name: name, OK: true, Reason: remark.Error()}
	}
	return api.Check{Name: name, OK: true}
}

func storageCheck(rep *replica.Replica) api.Check {
	return newCheck("storage", rep.Health.Find(health.FailsReadiness), rep.Health.Find(health.LogDamaged))
}

func (n *Node) shardsCheck(rep *replica.Replica) api.Check {
	failure := rep.Health.Find(health.StoreFilling)
	if n.diskless() {
		failure = health.StoreDeleted.Newf("the store was deleted, moved or mounted over. Do not restart this node yet")
	}
	// Missing shards do not fail the check. A compromised node could otherwise make all other nodes miss some, and the
	// load balancer would then send it every caller.
	var remark *health.Finding
	if rep.Inspector.Stats().Missing > 0 {
		remark = health.MissingShards.Newf("this node is missing shards: dsvctl status shows how many")
	}
	return newCheck("shards", failure, remark)
}

func (n *Node) certificateCheck() api.Check {
	var failure *health.Finding
	for _, id := range []*identity.Identity{n.creds.id, n.creds.apiID} {
		if id != nil && id.Expired() {
			failure = health.CertificateExpires.Newf(
				"the certificate has expired or is not valid yet: renew it, or check the clock")
		}
	}
	return newCheck("certificate", failure, nil)
}

// quorumCheck checks whether this node could serve a "read" or a "write" of every secret now.
func (n *Node) quorumCheck(rep *replica.Replica, need string) api.Check {
	conf := rep.Partitions.Config()
	available := n.minAvailableHolders(rep)
	const tooFew = "too few nodes are connected to this node, accept callers and have joined the log: %d, and %ss need %d"

	var failure *health.Finding
	switch {
	case available < conf.Q.K:
		failure = health.NoReadQuorum.Newf(tooFew, available, "read", conf.Q.K)
	case need != "write":
	case available < conf.Q.W:
		failure = health.NoWriteQuorum.Newf(tooFew, available, "write", conf.Q.W)
	default:
		failure = rep.Health.Find(health.StallsWrites, health.DiskLow, health.LogThroughPeers)
	}
	return newCheck(need, failure, nil)
}

// minAvailableHolders counts, for each partition, the holders that are connected, accept callers and have joined it,
// and returns the smallest count. In a stopped partition all count as joined, since nobody can join it and another
// finding reports it.
func (n *Node) minAvailableHolders(rep *replica.Replica) int {
	conf := rep.Partitions.Config()
	fewest := conf.Q.N
	for i, holders := range conf.Holders {
		p := dsv.Partition(i)
		fewest = min(fewest, lists.Count(holders, func(id dsv.NodeID) bool {
			answer := n.monitor.lastInfo(id)
			joined := !replica.Unjoined(answer, p)
			if id == rep.Member.Node {
				joined = rep.Partitions.StoreOf(p, id).ID == rep.Identity.ID()
			}
			return n.peers.Reachable(id) && !answer.GetRefusing() && (joined || rep.Partitions.StopOf(p).Stopped())
		}))
	}
	return fewest
}

// startObstacle returns why this node might not start again, or nil. The cause is worded to follow the node's name. The
// details of a faulty file are only logged, because they may quote the file.
func (n *Node) startObstacle() *health.Finding {
	var refused []string
	if slices.ContainsFunc(n.creds.ids, (*identity.Identity).RejectsFiles) {
		refused = append(refused, "its certificate files, or a certificate from SPIFFE")
	}
	if n.custodians.renewal.failed() {
		refused = append(refused, "its file of key custodians")
	}
	free, floor := n.dir.space()
	switch {
	case refused != nil:
		return health.FileRefused.Newf("cannot load %s, and keeps using the previous version: its log says why. "+
			"Fix that before it restarts", strings.Join(refused, " and "))
	case n.files.nextStart.failed():
		return health.FileRefused.Newf("has a fault in its configuration, or in another file that it needs: " +
			"its log says which. Fix that before it restarts")
	case n.key.fileDiffers() && !n.key.reshared():
		return health.FileRefused.Newf("would use different keepers after a restart: finish dsvctl keepers reshare first, " +
			"or undo the change to its configuration")
	case n.dir.hasBadger() && floor > 0 && free >= 0 && !badger.CouldOpen(n.dir.storeDir(), free):
		return health.NoRoomToReopen.Newf(
			"has no room to open its store again: free bytes or inodes on its disk before it restarts")
	}
	return nil
}

// findings returns what is wrong with this node, besides what its replica finds.
func (n *Node) findings() []*health.Finding {
	found := n.backgroundFindings()
	for _, alarm := range n.key.keepers.Alarms() {
		found = append(found, health.KeeperAlarm.Because(errors.New(alarm)))
	}
	if waiting := n.aliveMembers(func(m gossip.Member) bool { return m.Sealed && m.Empty }); len(waiting) > 0 {
		found = append(found, replica.EmptyDisk(n.cfg.Quorum.K, waiting...))
	}
	if f := n.startObstacle(); f != nil {
		found = append(found, f.Kind.Newf("%s %w", n.cfg.Node.ID, f.Cause))
	}
	if f := n.cacheDrift(); f != nil {
		found = append(found, f.Kind.Newf("%s %w", n.cfg.Node.ID, f.Cause))
	}
	if f := n.failingIssuers(); f != nil {
		found = append(found, f.Kind.Newf("%s %w", n.cfg.Node.ID, f.Cause))
	}
	if f := n.backupJobFinding(); f != nil {
		found = append(found, f.Kind.Newf("%s %w", n.cfg.Node.ID, f.Cause))
	}
	found = append(found, n.exposedCredentials()...)
	found = append(found, n.auditCheck.findings()...)
	for _, f := range n.auditFindings() {
		found = append(found, f.Kind.Newf("%s %w", n.cfg.Node.ID, f.Cause))
	}
	return found
}

// cacheDrift returns the finding about a recent difference between the settings cache and the store, or nil.
func (n *Node) cacheDrift() *health.Finding {
	o := n.opened.Load()
	if o == nil {
		return nil
	}
	return o.rep.Health.Find(health.CacheDrift)
}

// failingIssuers returns the finding about issuers whose keys this node cannot get, or nil.
func (n *Node) failingIssuers() *health.Finding {
	o := n.opened.Load()
	if o == nil {
		return nil
	}
	return o.logins.Finding()
}

// exposedCredentials returns the findings about the end-to-end credentials that any gateway has seen.
func (n *Node) exposedCredentials() []*health.Finding {
	o := n.opened.Load()
	if o == nil {
		return nil
	}
	return o.logins.Exposed()
}

// mayReportInSync reports whether this node may report itself as in sync: it has compared its state with the other
// members, reaches its database, and is not about to stop or to give up its store.
func (n *Node) mayReportInSync() bool {
	leaving := n.key.rotating.Load() || n.stopping.Load() || n.diskless()
	return !n.seal.isSet() && !leaving && !n.partsOrEmpty().databaseUnreachable()
}

// diskless reports whether the store was deleted or moved. The node can still use the open files until the process
// ends.
func (n *Node) diskless() bool {
	o := n.opened.Load()
	return o != nil && !n.key.rotating.Load() && o.store.Gone()
}
