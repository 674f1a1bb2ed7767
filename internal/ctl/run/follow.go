package run

import (
	"context"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/ctl/fallback"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/resolve"
)

// RetryInterval is how often --watch retries what has failed.
const RetryInterval = 5 * time.Second

// Follower keeps a value that is built from secrets up to date: a program's environment, or a rendered file.
type Follower[T any] struct {
	Current   T
	Secrets   []dsv.Path // that Current is made of at the start
	Read      func(ctx context.Context, notes io.Writer) (T, error)
	Equal     func(a, b T) bool
	Splay     time.Duration // a change is passed on after a random part of this time
	StaleNote string        // tells the user the consequence if Read fails
	Note      output.NoteFunc
	Report    func(context.Context, error) // shows why Read has failed

	// Fallback is the file that Read renews, or nil. With one, the watch can begin during an outage.
	Fallback *fallback.File

	notes   string // of the last read, so that none is repeated
	lastErr error  // of the last read
}

// watchFunc waits for changes. Its first call, and the one after an error, only set the point from which it reports them.
type watchFunc func(context.Context) (mayHaveChanged bool, _ error)

func watchOfNamespace(c *client.Client, ns dsv.Namespace) watchFunc {
	var from *dsv.Changes
	return func(ctx context.Context) (bool, error) {
		isFirst := from == nil
		got, err := c.Watch(ctx, ns, "", from)
		if from = &got; err != nil {
			from = nil
		}
		return isFirst || len(got.Changes) > 0, err
	}
}

func watchOfEnvironment(c *client.Client, ns dsv.Namespace, inherits []dsv.Namespace) watchFunc {
	var cursor string
	return func(ctx context.Context) (bool, error) {
		isFirst := cursor == ""
		got, err := c.WatchEnvironment(ctx, ns, inherits, cursor)
		if cursor = got.Cursor; err != nil {
			cursor = ""
		}
		return isFirst || got.Reset || len(got.Changes) > 0, err
	}
}

// Start watches the secrets, and sends each result of Read that differs from the previous one.
// It runs until stop is called, even after ctx is done, because a program may outlive Ctrl-C.
func (f *Follower[T]) Start(ctx context.Context, c *client.Client, watched resolve.Watched) (_ <-chan T, stop func(), _ error) {
	watches := lists.Map(watched.Named, func(ns dsv.Namespace) watchFunc { return watchOfNamespace(c, ns) })
	if !watched.Environment.IsZero() {
		watches = append(watches, watchOfEnvironment(c, watched.Environment, watched.Inherits))
	}
	unreachable := f.Fallback.InUse()
	for _, watch := range watches {
		if unreachable {
			break
		}
		_, err := watch(ctx)
		if unreachable = f.Fallback != nil && fallback.IsOutage(err); unreachable {
			continue
		}
		if dsv.CodeOf(err) == dsv.CodeDenied {
			f.Note("--watch needs the watch right")
		}
		if err != nil {
			return nil, nil, err
		}
	}
	covered := newCoverage(c, f.Secrets)
	if !unreachable {
		if err := covered.check(ctx); err != nil {
			return nil, nil, err
		}
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	events := make(chan error, 1)
	changes := make(chan T)
	var running sync.WaitGroup
	for _, watch := range watches {
		running.Go(func() { watch.repeat(ctx, events) })
	}
	running.Go(func() { f.follow(ctx, covered, events, changes) })
	return changes, func() {
		cancel()
		running.Wait()
	}, nil
}

// repeat sends nil whenever a secret may have changed, and each error of the watch.
func (watch watchFunc) repeat(ctx context.Context, events chan<- error) {
	for ctx.Err() == nil {
		mayHaveChanged, err := watch(ctx)
		if err != nil || mayHaveChanged {
			deliver(ctx, events, err)
		}
		if err != nil {
			sleep.For(ctx, time.Second)
		}
	}
}

func deliver[T any](ctx context.Context, to chan<- T, v T) {
	select {
	case to <- v:
	case <-ctx.Done():
	}
}

func (f *Follower[T]) follow(ctx context.Context, covered *coverage, events <-chan error, changes chan<- T) {
	renew := time.Tick(f.Fallback.RenewEvery())
	review := time.Tick(coverageInterval)
	f.update(ctx, covered, changes, false) // Something may have changed since it was read.
	for retry := time.Tick(RetryInterval); ; {
		isAnnounced := false
		select {
		case <-ctx.Done():
			return
		case <-review:
			if !f.warnOfUnwatched(ctx, covered) {
				continue
			}
		case <-renew:
		case <-retry:
			if f.lastErr == nil {
				continue
			}
		case err := <-events:
			if err != nil && dsv.KindOf(err) != dsv.KindGone {
				f.setFailed(ctx, err)
				continue
			}
			isAnnounced = true
		}
		f.update(ctx, covered, changes, isAnnounced)
	}
}

// update reads again, and passes a change on. If the watch has announced one, the splay comes before the read, since the
// audit log takes a read to mean that the program no longer has the old value.
func (f *Follower[T]) update(ctx context.Context, covered *coverage, changes chan<- T, isAnnounced bool) {
	if f.Splay > 0 {
		if !isAnnounced {
			if _, changed := f.reread(ctx); !changed {
				return
			}
		}
		delay := rand.N(f.Splay)
		f.Note("dsvctl: a secret may have changed; waiting %s (--splay)", delay.Round(100*time.Millisecond))
		if !sleep.For(ctx, delay) {
			return
		}
	}
	if next, changed := f.reread(ctx); changed {
		f.Current = next
		deliver(ctx, changes, next)
		f.warnOfUnwatched(ctx, covered)
	}
}

// warnOfUnwatched warns if a changed role has taken secrets out of the watch, and reports whether it has.
func (f *Follower[T]) warnOfUnwatched(ctx context.Context, covered *coverage) bool {
	err := covered.check(ctx)
	if err != nil {
		f.Note("WARNING: %v", err)
	}
	return err != nil
}

// reread calls Read. It prints the notes of Read only if the result has changed, and only those that are new.
func (f *Follower[T]) reread(ctx context.Context) (_ T, changed bool) {
	var notes strings.Builder
	next, err := f.Read(ctx, &notes)
	changed = err == nil && !f.Equal(next, f.Current)
	for note := range strings.Lines(notes.String()) {
		if changed && !strings.Contains(f.notes, note) {
			f.Note("%s", strings.TrimSpace(note))
		}
	}
	f.notes = notes.String()
	f.setFailed(ctx, err)
	return next, changed
}

// setFailed reports a failure, unless the one before was of the same kind and had the same faults.
func (f *Follower[T]) setFailed(ctx context.Context, err error) {
	isNew := dsv.CodeOf(err) != dsv.CodeOf(f.lastErr) || dsv.KindOf(err) != dsv.KindOf(f.lastErr)
	if err != nil && f.lastErr != nil {
		isNew = isNew || !slices.Equal(dsv.AsError(err).Faults, dsv.AsError(f.lastErr).Faults)
	}
	if err != nil && ctx.Err() == nil && isNew {
		f.Note("dsvctl: %s:", f.StaleNote)
		f.Report(ctx, err)
	}
	f.lastErr = err
}
