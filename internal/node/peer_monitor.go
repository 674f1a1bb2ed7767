package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/store/state"
)

// pollInterval is how often the other members are polled, and how long one poll may take.
const pollInterval = time.Second

// peerMonitor polls the other members for the state of their replicas, and remembers the last response of each.
type peerMonitor struct {
	members *membership
	peers   *peer.Peers
	alarms  *health.Alarms

	infos sync.Map // dsv.NodeID to *wire.Info
}

// run polls until ctx ends. It never stops earlier: this node alone may stop receiving the log, and a member that is
// further ahead may respond only later.
func (p *peerMonitor) run(ctx context.Context, rep *replica.Replica) {
	next := sleep.NextTick(pollInterval)
	for sleep.For(ctx, time.Until(next)) {
		next = sleep.NextTick(pollInterval) // After a poll that took all its time, the next begins at once.
		p.poll(ctx, rep)
	}
}

// poll queries every other member once, and passes the responses on to rep. A member may know newer settings, such as
// the revocation of a token that rep still accepts; see health.TokensStale.
func (p *peerMonitor) poll(ctx context.Context, rep *replica.Replica) {
	ctx, cancel := context.WithTimeout(ctx, pollInterval)
	defer cancel()
	var mu sync.Mutex
	infos := map[dsv.NodeID]*wire.Info{}
	// The members are queried in parallel, so that one that hangs does not delay the others.
	lists.Parallel(p.members.all(), func(_ int, m config.Member) {
		if m.ID == p.members.self {
			return
		}
		info, err := p.peers.Info(ctx, m.ID)
		if err == nil {
			p.infos.Store(m.ID, info)
		} else { // A member that does not admit this store has still sent its settings revision in its hello.
			info = &wire.Info{Settings: p.peers.HelloRevision(m.ID), SettingsStopped: true}
		}
		mu.Lock()
		defer mu.Unlock()
		infos[m.ID] = info
	})
	rep.Sync.Observe(infos)
	p.compareDigests(rep)
}

// lastInfo returns a member's response to the last successful poll, or nil.
func (p *peerMonitor) lastInfo(id dsv.NodeID) *wire.Info {
	answer, _ := p.infos.Load(id)
	info, _ := answer.(*wire.Info)
	return info
}

// compareDigests raises an alarm while another member has a different state digest at the same offset. One of the two
// then has wrong data or lies, and an operator must investigate. A node stops a partition only if k members differ.
func (p *peerMonitor) compareDigests(rep *replica.Replica) {
	var found []string
	for _, m := range p.members.all() {
		partitions := p.lastInfo(m.ID).GetPartitions()
		i := slices.IndexFunc(partitions, rep.Sync.Differs)
		if i >= 0 {
			partition := state.PartitionName(dsv.Partition(partitions[i].Partition))
			found = append(found,
				fmt.Sprintf("%s: the state digest differs between %s and %s", partition, p.members.self, m.ID))
		}
	}
	if len(found) == 0 {
		p.alarms.Clear(health.DigestsDiffer)
		return
	}
	p.alarms.Raise(health.DigestsDiffer.Newf("%s", strings.Join(found, "; ")))
}

// awaitConnections gives the other members a second to admit this node. They do so once they have read its JOIN
// record, and a write right after the start needs them.
func (p *peerMonitor) awaitConnections(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for _, m := range p.members.all() {
		for !p.peers.Reachable(m.ID) && ctx.Err() == nil {
			time.Sleep(10 * time.Millisecond)
		}
	}
}
