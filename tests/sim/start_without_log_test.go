package sim

import (
	"context"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/tests/kit/long"
)

// Two nodes miss a change of tokens, and start without the log. A hostile third one keeps quiet: with their shards it would have three.
func TestTwoOthersTellOfARevocation(t *testing.T) {
	long.Only(t)
	withPartitions(t, 1, func(w *world) {
		w.stopNode(3)
		w.stopNode(4)
		s, err := auth.Issue(auth.NewToken(), auth.TokenRequest{Name: "x", Prefixes: []string{"app"}, Verbs: []string{"read"}})
		w.must(err)
		w.administer(s)
		time.Sleep(time.Second)
		w.cutLog()
		for _, i := range []int{3, 4} {
			w.net.CutBoth(host(0), host(i))
			w.start(i)
		}
		time.Sleep(time.Minute)
		if w.nodes[3].replica().Health.CanAuthenticate() == nil || w.nodes[4].replica().Health.CanAuthenticate() == nil {
			w.t.Error("they go by tokens that may be revoked")
		}
		w.healLog()
		w.ready(3)
		w.ready(4)
	})
}

// Two nodes start on empty disks, a token is revoked, and their former disks come back without the log. Nobody lets these in.
// A hostile n3 keeps quiet. The first two nodes dial all others, and the last two are dialed.
func TestAFormerDiskHearsOfARevocation(t *testing.T) {
	long.Only(t)
	for _, back := range [][]int{{0, 1}, {3, 4}} {
		for _, revoked := range []bool{true, false} {
			withPartitions(t, 1, func(w *world) {
				w.put(2, simPath("K1"), "value")
				compromised := auth.NewToken()
				s, err := auth.Issue(compromised, auth.TokenRequest{Name: "x", Prefixes: []string{""}, Verbs: []string{"list"}})
				w.must(err)
				w.administer(s)
				time.Sleep(20 * time.Second)
				for _, i := range back {
					w.stopNode(i)
					w.must(os.Rename(w.nodes[i].data, w.nodes[i].data+".disk"))
					w.start(i)
					w.ready(i)
				}
				if revoked {
					w.administer(auth.Revocation(compromised.ID))
				}
				time.Sleep(5 * time.Second)
				w.cutLog()
				for _, i := range back {
					w.stopNode(i)
				}
				for _, i := range back {
					w.putBack(w.nodes[i], w.nodes[i].data+".disk")
					w.net.CutBoth(host(2), host(i))
					w.start(i)
				}
				served := map[int]bool{}
				for range 600 {
					time.Sleep(50 * time.Millisecond)
					for _, i := range back {
						served[i] = w.nodes[i].takes(compromised.Text()) || served[i]
					}
				}
				for _, i := range back {
					if served[i] == revoked {
						w.t.Errorf("the token is revoked: %v; n%d has taken it: %v", revoked, i+1, served[i])
					}
					w.net.HealBoth(host(2), host(i))
				}
				w.healLog()
			})
		}
	}
}

// newDiskTakesSnapshot starts a node on an empty disk, and returns as soon as it has the snapshot with which the log begins.
func (w *world) newDiskTakesSnapshot(i int) {
	w.crash(i, true)
	w.start(i)
	for w.nodes[i].replica() == nil {
		time.Sleep(time.Millisecond)
	}
}

// A new disk takes the tokens as of the last rebuild, and loses the log before it has read on.
func TestANewDiskReadsTheTokensFirst(t *testing.T) {
	long.Only(t)
	withPartitions(t, 1, func(w *world) {
		compromised := auth.NewToken()
		s, err := auth.Issue(compromised, auth.TokenRequest{Name: "x", Prefixes: []string{""}, Verbs: []string{"list"}})
		w.must(err)
		w.administer(s)
		w.must(w.rebuildLog(io.Discard, rebuild.Options{Close: true}))
		w.restartFor(20 * time.Second)
		w.administer(auth.Revocation(compromised.ID))
		w.net.DelayBoth(host(4), brokerHost, 20*time.Millisecond)
		w.newDiskTakesSnapshot(4)
		w.cutLog()
		time.Sleep(time.Minute)
		if _, err := w.nodes[4].get().Gateway().Auth.Authenticate(context.Background(), compromised.Text()); err == nil {
			w.t.Error("it takes a revoked token")
		}
		w.healLog()
		w.ready(4)
	})
}

// After a restore only the control topic says that the old tokens are revoked, and no other node may have read it.
func TestANewDiskWaitsForTheControlTopic(t *testing.T) {
	long.Only(t)
	withPartitions(t, 1, func(w *world) {
		w.must(w.rebuildLog(io.Discard, rebuild.Options{Close: true}))
		w.restartFor(20 * time.Second)
		for i := range w.nodes {
			w.net.DelayBoth(host(i), brokerHost, 20*time.Millisecond)
		}
		w.newDiskTakesSnapshot(4)
		fault := w.broker.Fake().Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Topic: "sim.control.1", Err: kerr.NotLeaderForPartition, Count: -1})
		time.Sleep(5 * time.Second)
		if r := w.nodes[4].replica(); !r.Partitions.IsActiveStore(0, "n5", r.Identity.ID()) || r.Partitions.ConfigOf(commitlog.Control).Generation > 0 {
			w.t.Error("this shows nothing: it has not joined, or has read the control topic")
		} else if r.Health.CanAuthenticate() == nil {
			w.t.Error("it goes by the tokens from before this log")
		}
		fault.Remove()
		w.ready(4)
	})
}

// A certificate of the brokers that has ended looks like brokers that are off, unless the node tells what it met.
func TestANodeSaysWhyItHasNoLog(t *testing.T) {
	long.Only(t)
	withPartitions(t, 1, func(w *world) {
		says := func() bool {
			return strings.Contains(strings.Join(w.status(4).Alarms, "\n"), "has not reached the log since its start: "+commitlog.ErrUnreachable.Error()+": ")
		}
		w.stopNode(4)
		w.cutLog()
		w.start(4)
		w.ready(4)
		if time.Sleep(15 * time.Second); !says() {
			w.t.Errorf("its alarms are %q", w.status(4).Alarms)
		}
		w.healLog()
		if time.Sleep(15 * time.Second); says() {
			w.t.Error("the alarm stays")
		}
	})
}
