package peer

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/format"
)

// hookedVolume calls a function before each write, which fails with the function's error.
type hookedVolume struct {
	chain.Volume
	beforeWrite atomic.Pointer[func() error]
}

type hookedFile struct {
	chain.File
	volume *hookedVolume
}

func (v *hookedVolume) Open(name string) (chain.File, error) {
	f, err := v.Volume.Open(name)
	return hookedFile{f, v}, err
}

func (f hookedFile) WriteAt(b []byte, offset int64) (int, error) {
	if hook := f.volume.beforeWrite.Load(); hook != nil {
		if err := (*hook)(); err != nil {
			return 0, err
		}
	}
	return f.File.WriteAt(b, offset)
}

const fetchCount = 10

// withRecordingHolder connects a gateway to n2, which answers each fetch with "shard" unless it cannot record that.
func withRecordingHolder(t *testing.T, test func(*testing.T, *recordingHolder)) {
	h := &recordingHolder{volume: &hookedVolume{Volume: chain.NewMemory()}}
	tune := func(cfg *PoolConfig) {
		cfg.Handler = func(ctx context.Context, from dsv.NodeID, _ byte, req []byte) ([]byte, error) {
			e := audit.Entry{Operation: dsv.AuditRead, GivenTo: from, Version: uint64(req[0])}
			if h.log.RecordOrBatch(ctx, e) != nil {
				return []byte("nothing"), nil
			}
			return []byte("shard"), nil
		}
	}
	bubble(t, false, tune, pair, func(t *testing.T, c *cluster) {
		h.log = audit.New(audit.Config{
			Node: "n2", Logger: slog.New(slog.DiscardHandler), Volume: h.volume, Keep: 1 << 50, MaxBytes: 4 << 30,
			Detached: func() bool { return false }, Room: func() bool { return true },
			Level: func() format.Level { return format.Newest },
		})
		h.log.Open(dsv.SecretOf(make([]byte, 32)))
		defer h.log.Close()
		c.kill("n1")
		h.gateway = c.rawClient(1, 0, "n1")
		defer h.gateway.Close()
		h.gateway.admitted()
		h.remote = c.pool("n2").remote("n1")
		for i := range byte(fetchCount) {
			h.fetches = appendRequest(h.fetches, uint64(i+1), kindFetch, 0, []byte{i})
		}
		test(t, h)
		synctest.Wait()
		if h.remote.inFlight.Load() != 0 || h.remote.heldBytes.Load() != 0 {
			t.Errorf("%d requests and %d bytes still count", h.remote.inFlight.Load(), h.remote.heldBytes.Load())
		}
	})
}

type recordingHolder struct {
	log     *audit.Log
	volume  *hookedVolume
	remote  *remote
	gateway *rawClient
	fetches []byte // the frames of fetchCount different fetches
}

func (h *recordingHolder) expectAnswers(t *testing.T, want string) {
	t.Helper()
	for range fetchCount {
		if _, answer, err := h.gateway.next(); err != nil || string(answer) != want {
			t.Fatalf("the answer is %q, %v", answer, err)
		}
	}
}

func TestFetchesThatComeTogetherShareAWriteBeforeTheirAnswers(t *testing.T) {
	withRecordingHolder(t, func(t *testing.T, h *recordingHolder) {
		var writes, unanswered atomic.Int32
		h.volume.beforeWrite.Store(new(func() error {
			writes.Add(1)
			unanswered.Store(h.remote.inFlight.Load())
			return nil
		}))
		records := h.log.Status().Records
		h.gateway.send(h.fetches)
		h.expectAnswers(t, "shard")
		got := fmt.Sprint(writes.Load(), unanswered.Load(), h.log.Status().Records-records)
		if got != fmt.Sprint(1, fetchCount, fetchCount) {
			t.Errorf("the writes, the fetches that were unanswered then, and the records are %s", got)
		}
	})
}

func TestNoShardLeavesIfTheSharedWriteFails(t *testing.T) {
	withRecordingHolder(t, func(t *testing.T, h *recordingHolder) {
		h.volume.beforeWrite.Store(new(func() error { return syscall.EIO }))
		h.gateway.send(h.fetches)
		h.expectAnswers(t, "nothing")
		if missed := h.log.Status().Missed; missed != fetchCount {
			t.Errorf("%d entries count as missed", missed)
		}
	})
}

func TestFetchesBeforeABrokenFrameAreRecordedAndReleased(t *testing.T) {
	withRecordingHolder(t, func(t *testing.T, h *recordingHolder) {
		records := h.log.Status().Records
		h.gateway.send(appendHeader(h.fetches, frameHello, 0, 0))
		for err := error(nil); err == nil; { // The connection may end before any answer.
			_, _, err = h.gateway.next()
		}
		if more := h.log.Status().Records - records; more != fetchCount {
			t.Errorf("there are %d records", more)
		}
	})
}
