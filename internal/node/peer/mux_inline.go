package peer

import (
	"context"
	"time"

	"github.com/dsvault/dsv/internal/audit"
)

// A store counts as slow after slowFetchStreak fetches in a row that each took longer than slowFetchThreshold, as they
// do when they wait for a disk or a database. A single slow fetch may only have been descheduled.
const (
	slowFetchThreshold = 200 * time.Microsecond
	slowFetchStreak    = 3
)

// inlineFetches are the fetches that came together, and that readLoop has served itself. They share one write to the
// audit log, and their responses are queued only after it. Only readLoop uses them.
type inlineFetches struct {
	ctx     context.Context // is canceled, and carries records
	records audit.Batch
	fetches []inlineFetch
	bytes   int // of the responses
}

type inlineFetch struct {
	id        uint64
	req, resp []byte
}

// tryServeInline serves a fetch on the goroutine that reads the connection, which saves waking another one. That
// goroutine must not block, so the handler gets a canceled context. If it returns false, also because the handler has
// failed, the caller must serve the request on another goroutine.
func (m *mux) tryServeInline(id uint64, req []byte) bool {
	kind, _, body := splitRequest(req)
	delaysOthers := m.r.Buffered() > 0 && m.slowFetches.Load() >= slowFetchStreak
	if kind != kindFetch || delaysOthers || m.congested(m.inline.bytes) {
		return false
	}
	resp, err := m.handle(m.inline.ctx, kind, body)
	if err != nil {
		return false
	}
	m.inline.fetches = append(m.inline.fetches, inlineFetch{id, req, resp})
	m.inline.bytes += len(resp)
	return true
}

// answerInline records the inline fetches, and sends their responses. If it cannot record them, each is served again,
// and the holder answers without its shard unless it can record by then.
func (m *mux) answerInline() {
	in := &m.inline
	if len(in.fetches) == 0 {
		return
	}
	err := in.records.Commit()
	for _, f := range in.fetches {
		if err != nil {
			clear(f.resp)
			m.startServing(f.id, f.req)
			continue
		}
		m.finish(f.id, f.req, f.resp, nil)
	}
	clear(in.fetches)
	in.fetches = in.fetches[:0]
	in.bytes = 0
	m.flush(true)
}

func (m *mux) noteFetch(took time.Duration) {
	if took > slowFetchThreshold {
		m.slowFetches.Add(1)
	} else {
		m.slowFetches.Store(0)
	}
}
