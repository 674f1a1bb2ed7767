package commitlog

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
)

const (
	// resumeEvery is how often the suspended partitions are checked.
	resumeEvery = 100 * time.Millisecond
	// recheckAfter is the pause after a failed attempt to resume.
	recheckAfter = time.Second
	// reseekAfter is how long an attempt may get no record before the next one begins.
	reseekAfter = 5 * time.Second
	// comparedRecords is how many of the newest skipped records are compared with those that Kafka has.
	comparedRecords = 1024
)

// suspension is a partition whose reader has records that Kafka has not delivered. It is guarded by consumer.mu.
//
// An attempt to resume has three steps: resumeLoop checks the cursor, seek moves the client library there, and
// confirm compares what Kafka delivers until that reaches the cursor.
type suspension struct {
	cursor  Cursor        // after the newest skipped record, in Kafka's own offsets
	skipped []fingerprint // of the records just before cursor
	lost    func() bool   // see Skip

	checkAt   time.Time        // when the next attempt is due
	seekTo    *partitionReader // a start that has passed its check, and waits for Poll
	reading   bool             // an attempt has reached its third step; otherwise fetched records are dropped
	delivered time.Time        // when Kafka last delivered a skipped record
	failing   time.Time        // since when the attempts have failed while lost returned true, or zero
}

// fingerprint identifies the record at an offset.
type fingerprint struct {
	epoch       int32
	appendTime  int64
	incarnation dsv.Incarnation
	body        [sha256.Size]byte
}

func fingerprintOf(r Record) fingerprint {
	return fingerprint{r.Epoch, r.AppendTime, r.Incarnation, sha256.Sum256(r.Body)}
}

// Skip tells the log that its reader has got the next record of a partition from elsewhere, so Poll will not return it.
// It reports false if there are GoneTopics or the partition has stopped, and the reader must not use the record then.
// Only the goroutine that calls Poll may call Skip, which also works before Connect.
//
// The partition is suspended, and so Unresponsive, until Kafka has shown that it has the same records: an append could
// otherwise take the offset of a record that Kafka has lost. A broker that lacks them may merely be stale, so the
// partition diverges only if lost reports that there is other evidence.
func (l *Log) Skip(r Record, lost func() bool) bool {
	unresponsive := l.health.unresponsive(r.Partition)
	c := &l.consumer
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.suspects[r.Partition] != "" || l.GoneTopics() != "" || l.lifetime.Err() != nil {
		return false
	}
	s := c.suspended[r.Partition]
	if s == nil {
		s = &suspension{lost: lost}
		c.suspended[r.Partition] = s
		c.skippedOnce[r.Partition] = true
	}
	s.cursor = Cursor{Next: r.Offset + 1 - l.FirstOffset(), Epoch: r.Epoch, Time: r.AppendTime}
	s.skipped = append(s.skipped[max(0, len(s.skipped)-comparedRecords+1):], fingerprintOf(r))
	if unresponsive { // By the time that Kafka responds, it may have trimmed the offset of this attempt.
		s.reading = false
		s.failing = time.Time{}
	}
	if !c.resuming {
		c.resuming = true
		l.work.Go(l.resumeLoop)
	}
	return true
}

// Suspended reports whether Kafka has yet to confirm records of p that were given to Skip.
func (l *Log) Suspended(p dsv.Partition) bool {
	l.consumer.mu.Lock()
	defer l.consumer.mu.Unlock()
	return l.consumer.suspended[p] != nil
}

// Delivers reports whether Kafka can be expected to deliver the next records of p: the partition is not Unresponsive,
// or it is catching up with the skipped records.
func (l *Log) Delivers(p dsv.Partition) bool {
	if l.health.unresponsive(p) {
		return false
	}
	l.consumer.mu.Lock()
	defer l.consumer.mu.Unlock()
	s := l.consumer.suspended[p]
	return s == nil || s.reading && time.Since(s.delivered) < unresponsiveAfter
}

// resumeLoop checks the cursors of the suspended partitions as Start does, until none is left.
func (l *Log) resumeLoop() {
	for sleep.UntilTick(l.lifetime, resumeEvery) {
		due, left := l.dueForCheck()
		if !left {
			return
		}
		from := map[dsv.Partition]Cursor{}
		for p, check := range due {
			if l.mayRespond(p) {
				from[p] = check.cursor
			}
		}
		verify := l.verifier(from)
		for p, cursor := range from {
			at, reason, sure := verify(p, cursor)
			switch {
			case reason != "":
				l.failResume(p, due[p].of, reason)
			case sure:
				l.consumer.requestSeek(due[p].of, &partitionReader{next: at, epoch: cursor.Epoch})
			default:
				l.health.requestCheck() // The topic may be gone.
			}
		}
	}
}

// cursorCheck is the cursor that a suspension had when its check began.
type cursorCheck struct {
	of     *suspension
	cursor Cursor
}

// dueForCheck returns the partitions whose next attempt is due. If none is left suspended, resumeLoop must end.
func (l *Log) dueForCheck() (due map[dsv.Partition]cursorCheck, left bool) {
	c := &l.consumer
	c.mu.Lock()
	defer c.mu.Unlock()
	due = map[dsv.Partition]cursorCheck{}
	started := len(c.parts) > 0
	for p, s := range c.suspended {
		if started && c.suspects[p] == "" && !time.Now().Before(s.checkAt) {
			due[p] = cursorCheck{s, s.cursor}
		}
	}
	c.resuming = len(c.suspended) > 0
	return due, c.resuming
}

// mayRespond reports whether the leader of p is worth querying. The client library tracks the leaders only of topics
// that it reads, so for another topic the unresponsive broker may be a former leader.
func (l *Log) mayRespond(p dsv.Partition) bool {
	if l.health.refused.Load() || l.GoneTopics() != "" {
		return false
	}
	_, tracked := l.trackedLeader(p)
	return !tracked || !l.health.unresponsive(p)
}

// requestSeek asks Poll to read a suspended partition from an offset that has passed its check.
func (c *consumer) requestSeek(s *suspension, at *partitionReader) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.seekTo = at
	s.checkAt = time.Now().Add(reseekAfter)
	c.wakeLocked()
}

// failResume ends an attempt to resume p. The partition stops once the attempts have failed for longer than a stale
// leader can keep responding, with evidence of a loss all that time.
func (l *Log) failResume(p dsv.Partition, s *suspension, reason string) {
	lost := s.lost()
	c := &l.consumer
	c.mu.Lock()
	defer c.mu.Unlock()
	s.reading = false
	s.checkAt = time.Now().Add(recheckAfter)
	s.failing = cmp.Or(s.failing, time.Now())
	switch {
	case !lost:
		s.failing = time.Time{}
	case time.Since(s.failing) >= staleLeaderTimeout && c.suspended[p] == s:
		c.suspects[p] = reason
	}
	l.health.requestCheck()
}

// seek moves the client library to the offsets that have passed their checks. Only Poll calls it, so that no fetch from
// an earlier offset is still being processed.
func (l *Log) seek() {
	readers := l.consumer.takeSeeks()
	if len(readers) == 0 {
		return
	}
	remove := map[string][]int32{}
	add := map[string]map[int32]kgo.Offset{}
	for p, at := range readers {
		topic, part, _ := l.cfg.topic(p)
		if add[topic] == nil {
			add[topic] = map[int32]kgo.Offset{}
		}
		add[topic][part] = kgo.NewOffset().At(at.next).WithEpoch(at.epoch)
		remove[topic] = append(remove[topic], part)
	}
	l.cl.RemoveConsumePartitions(remove)
	l.cl.AddConsumePartitions(add)
}

// takeSeeks installs the checked offsets as those from which Poll reads, and returns them.
func (c *consumer) takeSeeks() map[dsv.Partition]*partitionReader {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.suspended) == 0 {
		return nil
	}
	readers := map[dsv.Partition]*partitionReader{}
	for p, s := range c.suspended {
		if s.seekTo == nil || c.suspects[p] != "" {
			continue
		}
		readers[p] = s.seekTo
		c.parts[p] = s.seekTo
		s.seekTo = nil
		s.reading = true
		if c.parts[p].next == s.cursor.Next { // The log begins right there, so no record is left to compare.
			delete(c.suspended, p)
		}
	}
	return readers
}

// suspensionOf returns the suspension of p or nil, and whether fetched records of p count.
func (c *consumer) suspensionOf(p dsv.Partition) (s *suspension, reading bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s = c.suspended[p]
	return s, s == nil || s.reading
}

// confirm compares a fetched record with the one that was skipped at its offset, and returns a reason if they differ.
// The newest skipped record ends the suspension.
func (l *Log) confirm(s *suspension, r Record) (resumed bool, reason string) {
	c := &l.consumer
	c.mu.Lock()
	defer c.mu.Unlock()
	offset := r.Offset - l.FirstOffset()
	i := int64(len(s.skipped)) - (s.cursor.Next - offset)
	if i >= 0 && s.skipped[i] != fingerprintOf(r) {
		return false, fmt.Sprintf("records lost: other nodes have read another record at offset %d", offset)
	}
	s.delivered = time.Now()
	s.checkAt = s.delivered.Add(reseekAfter)
	resumed = offset+1 == s.cursor.Next
	if resumed {
		delete(c.suspended, r.Partition)
	}
	return resumed, ""
}
