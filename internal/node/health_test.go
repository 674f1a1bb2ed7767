package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/tests/kit/core"
)

// Too few nodes have room for k of them to tell of a revocation. The full nodes have enough shards for a reader.
func TestARevocationBesideFullDisks(t *testing.T) {
	for _, full := range []int{3, 4} {
		synctest.Test(t, func(t *testing.T) {
			c := core.New(t, core.Options{})
			var disks []*core.Disk
			for _, n := range c.Nodes[:full] {
				disks = append(disks, n.FillableDisk())
			}
			c.WaitSettled(time.Minute)
			roomy := c.Nodes[4]
			readyForReads := func() bool {
				n := &Node{peers: roomy.Peers, monitor: new(peerMonitor)}
				for _, other := range c.Nodes[:4] {
					n.monitor.infos.Store(other.ID, other.Rep.Inspector.Info())
				}
				return n.quorumCheck(roomy.Rep, "read").OK
			}
			wantFromFull := func(want dsv.Code) {
				t.Helper()
				for _, n := range c.Nodes[:full] {
					if _, err := n.Gateway.Auth.Authenticate(t.Context(), c.Token); dsv.CodeOf(err) != want {
						t.Errorf("of %d full nodes, %s answers the token with %v, want %q", full, n.ID, err, want)
					}
				}
			}

			for _, d := range disks {
				d.Full.Store(true)
			}
			c.AppendBarrier(0)
			c.ExchangeInfo(2)
			wantFromFull("")
			if !readyForReads() {
				t.Error("full disks alone end the reads")
			}

			_, err := roomy.Gateway.Access.PutSetting(t.Context(), auth.ToAPISetting(c.Signed(auth.Revocation(c.Signer(c.Token).ID)).GetSetting()))
			c.Must(err)
			c.ExchangeInfo(1)
			wantFromFull(dsv.CodeDiskFull)
			if readyForReads() {
				t.Error("a node is ready for reads, although too few give it shards")
			}
			for _, n := range c.Nodes[:full] {
				n.ObserveInfo() // The nodes with room fall silent.
			}
			wantFromFull(dsv.CodeDiskFull)

			for _, d := range disks {
				d.Full.Store(false)
			}
			c.ExchangeInfo(2)
			wantFromFull(dsv.CodeUnauthenticated)
			if !readyForReads() {
				t.Error("the reads do not resume")
			}
		})
	}
}
