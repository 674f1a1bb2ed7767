package peer

import "runtime"

// maxDirect is the most bytes that a goroutine writes itself. Larger frames to several nodes are encrypted in parallel.
const maxDirect = 16 << 10

// send starts the writing of the queued frames, and never waits for the peer. The caller sets alone if no other frames
// are likely to follow. send then tries to write them itself, which saves waking the writer. m.mu is held, and is
// released during that write.
func (m *mux) send(alone bool) {
	if m.writing || len(m.out) == 0 {
		return
	}
	m.writing = true
	direct := alone && m.outbox != nil && len(m.out) <= maxDirect
	if direct && m.tryWrite() && len(m.out) == 0 {
		m.writing = false
		return
	}
	m.wake <- struct{}{} // This never blocks: the writer has consumed the previous signal.
}

// flush is send for a caller that does not hold m.mu.
func (m *mux) flush(alone bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.send(alone)
}

// tryWrite reports whether the socket has taken all queued frames at once. m.mu is held, and released meanwhile.
func (m *mux) tryWrite() bool {
	buf := m.takeQueued()
	m.mu.Unlock()
	defer m.mu.Lock()
	defer m.recycle(buf)
	if _, err := m.nc.Write(buf); err != nil {
		_ = m.raw.Close() // The reader then ends the connection.
	}
	return m.outbox.tryFlush()
}

// takeQueued empties the queue. m.mu is held.
func (m *mux) takeQueued() []byte {
	buf := m.out
	m.out, m.spare = m.spare, nil
	m.queueDrained.Broadcast()
	return buf
}

// maxSpare is the largest write buffer kept for the next batch.
const maxSpare = 1 << 20

// writeLoop writes the queued frames each time it is woken. Frames that are queued during one write form the next
// batch, so batches grow with the load, and a single frame never waits.
func (m *mux) writeLoop() {
	for {
		select {
		case <-m.wake:
			runtime.Gosched() // other goroutines may queue their frames first
		case <-m.ctx.Done():
			return
		}
		if err := m.drain(); err != nil {
			m.fail(err)
			return
		}
	}
}

// drain writes until nothing is queued.
func (m *mux) drain() error {
	if err := m.outbox.flush(); err != nil { // tryWrite may have left a part.
		return err
	}
	for {
		m.mu.Lock()
		if m.err != nil || len(m.out) == 0 {
			m.writing = false
			m.mu.Unlock()
			return nil
		}
		buf := m.takeQueued()
		m.mu.Unlock()
		err := m.write(buf)
		m.recycle(buf)
		if err != nil {
			return err
		}
	}
}

func (m *mux) write(buf []byte) error {
	for len(buf) > 0 {
		k := min(len(buf), chunkSize)
		if _, err := m.nc.Write(buf[:k]); err != nil {
			return err
		}
		if err := m.outbox.flush(); err != nil {
			return err
		}
		if buf = buf[k:]; len(buf) > 0 {
			m.progress.Store(m.age())
		}
	}
	return nil
}

// recycle wipes a batch that was written, and keeps its buffer for the next one.
func (m *mux) recycle(buf []byte) {
	clear(buf)
	if cap(buf) <= maxSpare {
		m.mu.Lock()
		m.spare = buf[:0]
		m.mu.Unlock()
	}
}
