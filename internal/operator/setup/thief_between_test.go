package setup

import (
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/people"
	"github.com/dsvault/dsv/internal/recovery"
)

// The replacement is in force in the control topic. Before the same command reads it back, the thief of the
// replaced key empties the topic and writes his own history.
func TestThiefBetweenAppendAndRead(t *testing.T) {
	l, ctx := begin(t), t.Context()
	do(t, Options{Dir: l.Dir})
	stolen, err := OperatorKey(l.OperatorKey(2))
	noFault(t, err)
	key, err := OperatorKey(l.OperatorKey(1))
	noFault(t, err)
	his, err := commandIn(t, l, io.Discard).openLog(ctx, "thief", nil)
	noFault(t, err)
	defer his.close()
	first := his.found.config
	fork := first
	fork.Operators = [][]byte{first.Operators[0], public(identity.NewKey())}
	pb, err := fork.Sign(stolen, first)
	noFault(t, err)
	var mu sync.Mutex
	var ours []*metapb.Config
	r := commandIn(t, l, io.Discard)
	r.Dial = func(c context.Context, network, address string) (net.Conn, error) {
		mu.Lock()
		defer mu.Unlock()
		if all, _, _ := r.known(); len(all) == 2 && ours == nil {
			log, found, err := his.w.open(ctx, commitlog.Control)
			noFault(t, err)
			defer log.Close()
			if len(found.configs) == 2 {
				ours = found.configs
				end, err := log.EndOffset(ctx, commitlog.Control)
				noFault(t, err)
				noFault(t, log.Trim(ctx, commitlog.Control, end))
				noFault(t, appendConfig(ctx, log, ours[0], commitlog.Control))
				noFault(t, appendConfig(ctx, log, pb, commitlog.Control))
			}
		}
		return new(net.Dialer).DialContext(c, network, address)
	}
	t.Log("operator replace:", r.ReplaceKey(ctx, key, ""))
	if ours == nil {
		t.Fatal("schedule not reached")
	}
	after, err := people.ReadCluster(l.PeopleCluster())
	noFault(t, err)
	proves := func(all ...*metapb.Config) bool {
		list := meta.WriteChain(all)
		return after.Fingerprint == "" || recovery.Header{ClusterID: after.ID, Configs: list}.Proves(after.Fingerprint)
	}
	if _, now, _ := r.known(); now.Sum == fork.Sum {
		t.Errorf("log.config has the thief's CONFIG in place of the one sent. True backups fit: %v, the thief's: %v", proves(ours...), proves(ours[0], pb))
	}
	out := new(strings.Builder)
	t.Log("run again, as told:", commandIn(t, l, out).ReplaceKey(ctx, key, ""), out)
	after, _ = people.ReadCluster(l.PeopleCluster())
	t.Log("true backups fit:", proves(ours...))
	nodes := nodeOfTheFirstDay(r)
	nodes[0].Configs = meta.WriteChain(ours)
	_, _, err = rebuildIn(commandIn(t, l, out)).closedChain(nodes, key)
	t.Log("log rebuild with nodes that read the true one:", err)
}
