package drivers_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/drivers"
	"github.com/dsvault/dsv/internal/store/sealed"
	"github.com/dsvault/dsv/tests/kit/disk"
	"github.com/dsvault/dsv/tests/kit/servers"
)

func TestFull(t *testing.T) {
	t.Parallel()
	for name := range drivers.All() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testFull(t, name)
		})
	}
}

// A full server refuses a commit, or ends. Either way it has just the acknowledged commits once there is room.
func testFull(t *testing.T, name string) {
	prepare := onSmallDisk
	if name == "etcd" {
		prepare = withSmallQuota
	}
	at, fill, makeRoom := prepare(t, name)
	st := at.open(t)
	fill()
	await(t, nil, func() error { return put(st, "before", "") })
	value := strings.Repeat("v", 64<<10)
	stored := 0
	for full := false; !full; {
		outcome, away := putUnlessAway(st, fmt.Sprint(stored), value)
		if away {
			t.Log("the server has ended:", st.Unreachable())
			makeRoom()
		}
		err := <-outcome
		full = away || err != nil
		if err == nil {
			stored++
			continue
		}
		wantErr(t, err, store.ErrDiskFull)
		if !away {
			makeRoom()
		}
	}
	await(t, nil, func() error { return put(st, "after", value) })
	wantErr(t, has(st, fmt.Sprint(stored), value), store.ErrNotFound)
	for i := range stored {
		must(t, has(st, fmt.Sprint(i), value))
	}
}

// putUnlessAway begins a put, and waits until that has an outcome or the database is away.
func putUnlessAway(st *sealed.Store, key, value string) (outcome chan error, away bool) {
	outcome = make(chan error, 1)
	go func() { outcome <- put(st, key, value) }()
	for len(outcome) == 0 && st.Unreachable() == nil {
		time.Sleep(time.Millisecond)
	}
	return outcome, len(outcome) == 0
}

func onSmallDisk(t *testing.T, name string) (at *site, fill, makeRoom func()) {
	dir := disk.Small(t, "size=200m")
	must(t, os.Chmod(filepath.Dir(dir), 0o755))
	filler := filepath.Join(dir, "filler")
	fill = func() {
		var fs syscall.Statfs_t
		must(t, syscall.Statfs(dir, &fs))
		must(t, os.WriteFile(filler, make([]byte, int64(fs.Bavail)*fs.Bsize-2<<20), 0o600))
	}
	server := servers.New(t, name, dir)
	makeRoom = func() {
		must(t, os.Remove(filler))
		must(t, server.Resume(t.Context()))
	}
	return newSite(t, server), fill, makeRoom
}

func withSmallQuota(t *testing.T, name string) (at *site, fill, makeRoom func()) {
	at = newSite(t, servers.New(t, name, ""))
	fill = func() { at.restartServer(t, "--quota-backend-bytes=2000000") }
	makeRoom = func() {
		at.restartServer(t)
		_, err := at.etcdctl(t).AlarmDisarm(t.Context(), &clientv3.AlarmMember{})
		must(t, err)
	}
	return at, fill, makeRoom
}
