package main

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/long"
)

// n1 is hostile. It stalls one run of log rebuild. To the next it says that it follows the log of that run, and
// then it completes that log itself. All honest nodes must follow one log.
func TestOneLiarSplitsNoCluster(t *testing.T) {
	long.Only(t)
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	c, err := cluster.Start(ctx, cluster.Options{Dir: t.TempDir(), Partitions: 2})
	must(t, err)
	defer c.Close()
	lay, top := c.Layout(), c.Topology()
	cl, err := c.Client()
	must(t, err)
	scope, err := cl.SettingScope(ctx)
	must(t, err)
	top.Cluster.ID = scope.Cluster
	ctl := func(limit time.Duration, args ...string) error {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		cmd := c.Ctl(ctx, args...)
		cmd.Stdin = strings.NewReader("v")
		out, err := cmd.CombinedOutput()
		t.Logf("$ dsvctl %s: %v\n%.1100s", strings.ReplaceAll(strings.Join(args, " "), lay.Dir, "prod"), err, out)
		return err
	}
	rebuild := []string{"log", "rebuild", "--yes", "--dir", lay.Dir, "--with", lay.OperatorKey(1)}
	must(t, ctl(9*time.Second, "secret", "create", "-n", "app", "K", "-"))
	time.Sleep(time.Second)
	must(t, c.LoseLog(ctx))

	// The operator's key serves only to copy n1's own state, and to watch the others.
	op, err := setup.OperatorKey(lay.OperatorKey(1))
	must(t, err)
	member := func(i int) dsv.Secret {
		seed, _ := identity.ReadKeyFile(lay.MemberKey(c.NodeID(i)))
		return seed
	}
	node := func(i int) *recovery.Client {
		return &recovery.Client{ID: c.NodeID(i), API: strings.TrimPrefix(c.Endpoint(i), "https://"), Cluster: top.Cluster.ID, Author: auth.Operator, Key: op,
			Member: ed25519.NewKeyFromSeed(member(i).Reveal()).Public().(ed25519.PublicKey),
			TLS:    &tls.Config{InsecureSkipVerify: true, NextProtos: []string{recovery.Protocol}}}
	}
	var report recovery.Report
	for end := time.Now().Add(15 * time.Second); report.Starts == nil && time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		report, err = node(0).Report(ctx)
		must(t, err)
	}
	state := map[dsv.Partition][]*metapb.Chunk{}
	for _, p := range []dsv.Partition{0, 1, commitlog.Control} {
		must(t, node(0).Rows(ctx, recovery.Snapshot, p, func(s *metapb.Chunk) error { state[p] = append(state[p], s); return nil }))
	}
	must(t, c.Node(0).Kill())
	files := setup.Identity(lay.Node("n1"))
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	must(t, err)
	l, err := tls.Listen("tcp", node(0).API, &tls.Config{Certificates: []tls.Certificate{pair}, NextProtos: []string{recovery.Protocol}})
	must(t, err)
	defer l.Close()
	var says, settingsReads atomic.Int64
	asked := make(chan chan struct{})
	serve := func(conn net.Conn) {
		defer conn.Close()
		q, err := cluster.ImpersonateNode(conn.(*tls.Conn), top.Cluster.ID, member(0))
		if err != nil {
			return
		}
		if r := report; q.Want != "state" {
			r.Generation = int(says.Load())
			_ = q.Send(json.Marshal(r))
			return
		}
		// Each run reads the settings twice: to check their dates, and then to copy them. n1 stalls the copy.
		if q.Partition == commitlog.Control && settingsReads.Add(1)%2 == 0 {
			release := make(chan struct{})
			asked <- release
			<-release
		}
		for _, s := range state[q.Partition] {
			_ = q.Send(proto.Marshal(s))
		}
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go serve(conn)
		}
	}()

	first := c.Ctl(ctx, rebuild...)
	must(t, first.Start())
	<-asked
	must(t, first.Process.Kill()) // it hangs, and the operator breaks it off
	_ = first.Wait()

	says.Store(1)
	done := make(chan error)
	go func() { done <- ctl(2*time.Minute, rebuild...) }()
	release := <-asked
	own, err := identity.Load(files)
	must(t, err)
	logKey, err := identity.ReadKeyFile(lay.Node("n1") + "/log.key")
	must(t, err)
	old, err := commitlog.Open(ctx, commitlog.Config{Brokers: top.Log.Brokers, TLS: own.BrokerTLS, Cluster: top.Cluster.Name, ClusterID: top.Cluster.ID, Partitions: 2, Key: logKey, Incarnation: dsv.NewIncarnation(), Generation: 1})
	must(t, err)
	defer old.Close()
	const round = 5 * time.Second // nodes look for a new log in turn, by the clock: n2 is next
	time.Sleep(time.Until(time.Now().Truncate(round).Add(round)))
	for _, s := range state[commitlog.Control] {
		must(t, recovery.Append(ctx, old, &metapb.Record{Body: &metapb.Record_Chunk{Chunk: s}}, commitlog.Control))
	}
	const follows = "this node follows it\""
	for end := time.Now().Add(12 * time.Second); time.Now().Before(end) && !(c.Node(1).HasPrinted(follows) && c.Node(2).HasPrinted(follows)); {
		time.Sleep(10 * time.Millisecond)
	}
	close(release)
	time.Sleep(7 * time.Second)
	l.Close() // n1 is found out and stopped
	err = cluster.Retry(ctx, time.Minute, func() error {
		for i := 1; i < 5; i++ {
			r, err := node(i).Report(ctx)
			if err != nil {
				return fmt.Errorf("%s does not report: %w", c.NodeID(i), err)
			}
			if r.Generation != 2 {
				return fmt.Errorf("%s follows log %d, and not that of the second run", c.NodeID(i), r.Generation)
			}
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
	cancel()
	<-done
}
