package output

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/schollz/progressbar/v3"
)

const (
	progressDelay = 500 * time.Millisecond // Shorter work shows no progress.
	barInterval   = 100 * time.Millisecond
	lineInterval  = 2 * time.Second
)

// Progress is the progress of some work. It is passed as the only argument of a note, so that a library needs no more
// than its [NoteFunc], and a [Meter] can draw it.
type Progress struct {
	Verb        string // such as "stored"
	Done, Total int
	Elapsed     time.Duration
}

func (p Progress) String() string { return fmt.Sprintf("%s %d of %d", p.Verb, p.Done, p.Total) }

// left estimates the remaining time from the pace so far.
func (p Progress) left() time.Duration {
	each := p.Elapsed / time.Duration(max(p.Done, 1))
	return max(each*time.Duration(p.Total-p.Done), time.Second).Round(time.Second)
}

// ProgressOf returns the progress that the arguments of a note carry, if they do.
func ProgressOf(args []any) (Progress, bool) {
	if len(args) != 1 {
		return Progress{}, false
	}
	p, ok := args[0].(Progress)
	return p, ok
}

// Counter returns a function that counts n more pieces of work, and notes the progress if the work takes long. It is
// safe for concurrent use.
func (note NoteFunc) Counter(verb string, total int) func(n int) {
	p := Progress{Verb: verb, Total: total}
	began := time.Now()
	next := progressDelay
	var mu sync.Mutex
	return func(n int) {
		mu.Lock()
		defer mu.Unlock()
		p.Done += n
		p.Elapsed = time.Since(began)
		endsBar := p.Done >= total && next > progressDelay
		if p.Done > 0 && p.Elapsed >= next || endsBar {
			next = p.Elapsed + barInterval
			note("%v", p)
		}
	}
}

// Countdown is Counter for work that is polled. Its function takes the number of pieces that are left, which may also
// grow. Zero ends the bar, and a later call begins a new one.
func (note NoteFunc) Countdown(verb string) func(left int) {
	var p Progress
	var began time.Time
	return func(left int) {
		before := p.Total - p.Done
		if before == 0 {
			p = Progress{Verb: verb}
			began = time.Now()
		}
		p.Done += max(before-left, 0)
		p.Total = p.Done + left
		p.Elapsed = time.Since(began)
		if p.Done > 0 {
			note("%v", p)
		}
	}
}

// Meter shows progress as a bar or as plain lines. It is safe for concurrent use. The nil Meter shows nothing.
type Meter struct {
	mu         sync.Mutex
	bar        *progressbar.ProgressBar // nil unless one is on the screen
	lastLineAt time.Time                // of the last plain line
}

// Bar draws p on the current line of a terminal, and clears that line when the work is done.
func (m *Meter) Bar(terminal io.Writer, p Progress) {
	if m == nil || p.Done >= p.Total {
		m.Clear()
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	text := fmt.Sprintf("%v, %v left", p, p.left())
	if m.bar != nil && m.bar.GetMax() == p.Total {
		m.bar.Describe(text)
	} else {
		m.clear()
		// The library's own estimate would leave out the time before the bar has appeared.
		m.bar = progressbar.NewOptions(p.Total, progressbar.OptionSetWriter(terminal), progressbar.OptionSetDescription(text),
			progressbar.OptionSetPredictTime(false), progressbar.OptionSetWidth(30), progressbar.OptionShowDescriptionAtLineEnd())
	}
	_ = m.bar.Set(p.Done) // A terminal that takes no bar must not fail the work.
}

// Line writes p as a line, at most every two seconds.
func (m *Meter) Line(w io.Writer, p Progress) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if min(p.Elapsed, time.Since(m.lastLineAt)) >= lineInterval {
		m.lastLineAt = time.Now()
		Note(w, "%v", p)
	}
}

// Clear takes the bar off the screen, so that other text can follow. The next progress draws it again.
func (m *Meter) Clear() { m.WithBarHidden(func() {}) }

// WithBarHidden clears the bar, and keeps it hidden while write runs.
func (m *Meter) WithBarHidden(write func()) {
	if m != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.clear()
	}
	write()
}

func (m *Meter) clear() {
	if m.bar != nil {
		_ = m.bar.Clear()
		m.bar = nil
	}
}
