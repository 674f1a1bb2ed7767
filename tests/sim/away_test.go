package sim

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/operator/membership"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/long"
)

func withTLS(t *testing.T, f func(*world)) { withPartitions(t, 1, f) }

func withPartitions(t *testing.T, partitions int, f func(*world)) {
	withQuorum(t, dsv.Quorum{N: 5, K: 3, W: 4}, partitions, f)
}

func withQuorum(t *testing.T, q dsv.Quorum, partitions int, f func(*world)) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		w := &world{options: options{quorum: q, partitions: partitions, tls: true}}
		w.build(t, dir, io.Discard)
		defer w.close()
		time.Sleep(5 * time.Second)
		f(w)
	})
}

// backup asks node i as dsvctl backup does.
func (w *world) backup(i int) (h recovery.Header, err error) {
	err = w.askAsAdmin(i).Backup(context.Background(), func(r *recovery.Reader) error { h = r.Header; return r.Copy(io.Discard, nil) })
	return h, err
}

func (w *world) askAsAdmin(i int) *recovery.Client {
	c, err := custodian.ReadCluster(w.lay.CustodianCluster())
	w.must(err)
	text, err := os.ReadFile(w.lay.AdminToken())
	w.must(err)
	admin, err := auth.ParseToken(bytes.TrimSpace(text))
	w.must(err)
	conf, err := c.TLS(c.Nodes[i].ID, recovery.Protocol)
	w.must(err)
	return &recovery.Client{ID: c.Nodes[i].ID, API: c.Nodes[i].API, TLS: conf, Cluster: c.ID, Author: admin.ID, Key: admin.Key(), Dial: w.net.DialFrom("operator")}
}

// A node that is told to stop cuts off a slow backup, and ends without an error. The backup must not pass for complete.
func TestStopDuringABackup(t *testing.T) {
	withTLS(t, func(w *world) {
		for _, key := range []string{"K1", "K2", "K3"} {
			w.put(0, simPath(key), strings.Repeat("v", dsv.MaxValue))
		}
		err := w.askAsAdmin(0).Backup(context.Background(), func(r *recovery.Reader) error {
			w.stopNode(0)
			return r.Copy(io.Discard, nil)
		})
		if err == nil {
			w.t.Error("the backup has no error")
		}
	})
}

// Kafka goes away, for n1 a moment later than for the others. Backups that are made long after lack what n1 has acknowledged.
func TestABackupWithoutKafkaWarns(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		k := simPath("K1")
		w.put(0, k, "old")
		time.Sleep(time.Second)
		for i := 1; i < 5; i++ {
			w.net.CutBoth(host(i), brokerHost)
		}
		w.put(0, k, "new")
		w.cutLog()
		time.Sleep(2 * time.Minute)
		for i := 1; i < 4; i++ {
			if h, err := w.backup(i); err != nil || h.Shortfall() == "" {
				w.t.Errorf("n%d gives no backup, or no warning: %v", i+1, err)
			}
		}
	})
}

// Kafka goes away while two nodes are one barrier ahead.
func TestBackupsWithoutKafka(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		w.put(0, simPath("K1"), "v")
		time.Sleep(time.Second)
		for i := 2; i < 5; i++ {
			w.net.CutBoth(host(i), brokerHost)
		}
		_, err := w.nodes[0].replica().Appender.Barrier(context.Background(), 0)
		w.must(err)
		time.Sleep(100 * time.Millisecond)
		w.cutLog()
		time.Sleep(time.Minute)
		var refused []string
		for i := range 5 {
			if _, err := w.backup(i); err != nil {
				refused = append(refused, fmt.Sprintf("n%d: %.70v", i+1, err))
			}
		}
		if len(refused) > 2 {
			w.t.Errorf("fewer than k backups can be made, though all nodes have all secrets:\n%s", strings.Join(refused, "\n"))
		}
	})
}

// The old node runs and answers, and has only missed the newest CONFIG.
func TestGoneWhileItAnswers(t *testing.T) {
	long.Only(t)
	withTLS(t, func(w *world) {
		w.put(0, simPath("K1"), "v")
		time.Sleep(time.Second)
		w.net.CutBoth(host(1), brokerHost)
		change := func(gone bool) error {
			ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
			defer cancel()
			return w.changeMembers(ctx, io.Discard, membership.Change{Old: "n2", New: w.newSlot(5).described(), Gone: gone})
		}
		for _, gone := range []bool{true, false, true} {
			if err := change(gone); err == nil || gone && !strings.Contains(err.Error(), "is still running") {
				w.t.Errorf("with --gone %v: %v", gone, err)
			}
		}
	})
}
