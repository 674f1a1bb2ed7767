package integration

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/long"
)

// counter is a secret whose values count up.
type counter struct {
	path  dsv.Path
	acked atomic.Int64
}

// Programs overwrite secrets with max_versions 1 while three nodes are backed up. A set that status counts restores
// each of them with a value from that time.
func TestRestoreOfBackupsUnderTrimmingWrites(t *testing.T) {
	long.Only(t)
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	small := func(o *cluster.Options) { o.Partitions = 2 }
	old := ownWorld(t, "before-restore", 5, small)
	ctl := func(c *cluster.Cluster, args ...string) (out string) {
		t.Helper()
		must(cluster.Retry(ctx, limit, func() error {
			var said bytes.Buffer
			cmd := c.Ctl(ctx, args...)
			cmd.Stderr = &said
			printed, err := cmd.Output()
			out = string(bytes.TrimSpace(printed))
			if err != nil {
				return fmt.Errorf("dsvctl %v: %w: %s%s", args, err, printed, &said)
			}
			return nil
		}))
		return out
	}
	ctl(old.Cluster, "ns", "limits", "app", "--max-versions", "1", "--yes")
	writer, err := old.Client()
	must(err)
	next := func(c *counter) error {
		value := dsv.SecretOf([]byte(strconv.FormatInt(c.acked.Load()+1, 10)))
		_, err := writer.Put(ctx, c.path, value, nil)
		if err == nil {
			c.acked.Add(1)
		}
		return err
	}

	writing, stop := context.WithCancel(ctx)
	defer stop()
	var load errgroup.Group
	counters := make([]counter, 4)
	for i := range counters {
		c := &counters[i]
		c.path, err = dsv.ParsePath("app", fmt.Sprint("K", i))
		must(err)
		must(cluster.Retry(ctx, limit, func() error { return next(c) }))
		load.Go(func() error {
			for writing.Err() == nil {
				if err := cluster.Retry(ctx, limit, func() error { return next(c) }); err != nil {
					return err
				}
			}
			return nil
		})
	}

	// A node that misses the shard of a short-lived version spoils a set. Status then counts none, and all begins again.
	var files []string
	least := make([]int64, len(counters))
	must(cluster.Retry(ctx, 2*limit, func() error {
		began := time.Now()
		files = nil
		for i := range counters {
			least[i] = counters[i].acked.Load()
		}
		for node := range 3 {
			id := string(old.NodeID(node))
			out, err := old.Ctl(ctx, "backup", id, "--out", t.TempDir(), "--cluster", old.Layout().CustodianCluster()).Output()
			if err != nil {
				return fmt.Errorf("the backup of %s: %w", id, err)
			}
			files = append(files, string(bytes.TrimSpace(out)))
			for i := range counters {
				for goal := counters[i].acked.Load() + 2; counters[i].acked.Load() < goal && time.Since(began) < limit; {
					time.Sleep(10 * time.Millisecond)
				}
			}
		}
		return cluster.Retry(ctx, 10*time.Second, func() error {
			status, err := writer.Status(ctx)
			if err == nil && status.Backup.Restorable.Before(began) {
				return errors.New("status does not count the set")
			}
			return err
		})
	}))
	stop()
	must(load.Wait())
	must(old.PowerOff())

	key, err := custodian.ReadKey(old.Layout().CustodianKey("person-1"))
	must(err)
	o := cluster.Options{Dir: filepath.Join(house.dir, "restored"), Restore: files}
	o.Init = []string{"--fingerprint", key.Cluster.ID}
	small(&o)
	restored, err := cluster.Start(ctx, o)
	must(err)
	defer func() { must(restored.Close()) }()
	for _, name := range []string{"person-1", "person-2"} {
		ctl(restored, restored.PrintedArgs("unseal", "KEY_FILE", old.Layout().CustodianKey(name))...)
	}
	ctl(restored, append(restored.PrintedArgs("log rebuild", "OPERATOR_KEY", old.Layout().OperatorKey(1)), "--yes")...)
	ctl(restored, "status") // It exits with 0 only if the cluster is HEALTHY.
	for i := range counters {
		c := &counters[i]
		got, err := strconv.ParseInt(ctl(restored, "secret", "get", c.path.String()), 10, 64)
		if most := c.acked.Load(); err != nil || got < least[i] || got > most {
			t.Errorf("%s is %d (%v), want %d to %d", c.path, got, err, least[i], most)
		}
		t.Logf("%s is %d, of %d to %d", c.path, got, least[i], c.acked.Load())
	}
}
