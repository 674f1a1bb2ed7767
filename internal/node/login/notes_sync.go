package login

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// Members send each other the cursor of their newest note once a second, and each fetches the notes that it lacks. That
// covers a restart, an empty disk, a broken connection and a lost request alike.

const (
	// pullTimeout bounds one pull. The next one continues where it stopped.
	pullTimeout = 10 * time.Second
	// notesRetryInterval is how long this node waits before it again fetches notes that it could not verify or had no
	// room for.
	notesRetryInterval = 30 * time.Second
)

// noteSources has how far this node has read the notes of each other member. The zero value is ready to use.
type noteSources struct {
	mu       sync.Mutex
	progress map[dsv.NodeID]noteProgress
	pulling  map[dsv.NodeID]bool
	// readOnce has an entry for each member that has sent its cursor. It is true once this process has read that
	// member's notes to the end.
	readOnce map[dsv.NodeID]bool
}

type noteProgress struct {
	cursor  *wire.NoteCursor
	retryAt time.Time // when to start over; zero if no note was skipped
}

// beginPull marks a pull from a member as running, and returns where to resume. It returns false if there is nothing
// new, or if a pull is already running.
func (ns *noteSources) beginPull(member dsv.NodeID, newest *wire.NoteCursor) (noteProgress, bool) {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	if ns.progress == nil {
		ns.progress = map[dsv.NodeID]noteProgress{}
		ns.pulling = map[dsv.NodeID]bool{}
		ns.readOnce = map[dsv.NodeID]bool{}
	}
	progress := ns.progress[member]
	if !progress.retryAt.IsZero() && time.Now().After(progress.retryAt) {
		progress = noteProgress{}
	}
	seen := progress.cursor.GetProcess() == newest.GetProcess() && progress.cursor.GetNumber() >= newest.GetNumber()
	ns.readOnce[member] = ns.readOnce[member] || newest == nil || seen
	if newest == nil || seen || ns.pulling[member] {
		return progress, false
	}
	ns.pulling[member] = true
	return progress, true
}

func (ns *noteSources) endPull(member dsv.NodeID, progress noteProgress, atEnd bool) {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	ns.progress[member] = progress
	ns.readOnce[member] = ns.readOnce[member] || atEnd
	delete(ns.pulling, member)
}

func (ns *noteSources) busy() bool {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	return len(ns.pulling) > 0
}

// lacksNotes reports whether this node has yet to read all the notes of k members, or of every member that has sent a
// cursor if those are fewer. Any k members together have all notes, so a single member cannot keep the result true.
func (ns *noteSources) lacksNotes(k int) bool {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	read := 0
	for _, atEnd := range ns.readOnce {
		if atEnd {
			read++
		}
	}
	return read < min(k, len(ns.readOnce))
}

// LacksNotes implements [peer.Logins].
func (s *Service) LacksNotes() bool { return s.sources.lacksNotes(s.member.Quorum.K) }

// NewestNote implements [peer.Logins].
func (s *Service) NewestNote() *wire.NoteCursor { return s.notes.newest() }

// ListNotes implements [peer.Logins].
func (s *Service) ListNotes(_ context.Context, _ dsv.NodeID, after *wire.NoteCursor) (*wire.NoteList, error) {
	page := s.notes.list(after)
	page.Settings = s.partitions.Tokens().Revision()
	return page, nil
}

// GetNotes implements [peer.Logins].
func (s *Service) GetNotes(_ context.Context, _ dsv.NodeID, q *wire.NoteList) (*wire.Notes, error) {
	found, err := s.notes.get(q.GetAccessors())
	return &wire.Notes{Settings: s.partitions.Tokens().Revision(), Notes: found}, err
}

// OnNewestNote implements [peer.Logins]. It starts to fetch a member's notes in the background, if the cursor of its
// newest note shows that this node has not seen them all.
func (s *Service) OnNewestNote(member dsv.NodeID, newest *wire.NoteCursor) {
	if progress, due := s.sources.beginPull(member, newest); due {
		s.tasks.Go(func() {
			progress, atEnd := s.pull(s.tasks.Ctx, member, progress)
			s.sources.endPull(member, progress, atEnd)
		})
	}
}

// AwaitNotes gives the pulls that are running a few seconds to end. A node calls it before it serves clients.
func (s *Service) AwaitNotes(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	for s.sources.busy() && ctx.Err() == nil {
		sleep.For(ctx, 10*time.Millisecond)
	}
}

// pull fetches a member's notes page by page, and returns how far it has got.
func (s *Service) pull(ctx context.Context, member dsv.NodeID, progress noteProgress) (_ noteProgress, atEnd bool) {
	ctx, cancel := context.WithTimeout(ctx, pullTimeout)
	defer cancel()
	for {
		page, err := s.peers.ListNotes(ctx, member, progress.cursor)
		if err != nil {
			return progress, false
		}
		skipped, err := s.fetchNotes(ctx, member, page)
		if err != nil {
			return progress, false
		}
		if err := s.copyExposures(ctx, page); err != nil {
			return progress, false
		}
		if skipped && progress.retryAt.IsZero() {
			progress.retryAt = time.Now().Add(notesRetryInterval)
		}
		progress.cursor = page.GetNext()
		if len(page.GetAccessors())+len(page.GetRenewed())+len(page.GetExposures()) < peer.MaxAccessors {
			return progress, true
		}
	}
}

// fetchNotes fetches and stores those of a member's notes that this node lacks. It reports whether it has skipped one
// that may be accepted later.
func (s *Service) fetchNotes(ctx context.Context, member dsv.NodeID, page *wire.NoteList) (skipped bool, _ error) {
	retryable := func(err error) bool { return dsv.KindOf(err) != dsv.KindUnauthenticated }
	for missing := range slices.Chunk(s.notes.missing(page), peer.MaxNotes) {
		fetched, err := s.peers.GetNotes(ctx, member, &wire.NoteList{Accessors: missing})
		if err != nil {
			return false, err
		}
		refused, err := s.acceptNotes(ctx, fetched)
		if err != nil {
			return false, err
		}
		skipped = skipped || slices.ContainsFunc(refused, retryable)
	}
	return skipped, nil
}
