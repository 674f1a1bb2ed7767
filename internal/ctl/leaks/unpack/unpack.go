// Package unpack opens the compressed data and the archives in a stream, and names those that it cannot open.
//
// It reads a stream once, from start to end, and keeps only a buffer for each level. It looks for the headers of the
// formats at every offset, so it also finds a zip behind a script, and the members of containers that it does not
// know, such as ar and cpio, and packed data in base64. Bytes that belong to no packed data are passed on as they are.
package unpack

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
)

const (
	// MaxDepth is how many levels are opened within each other. A .tar.gz has two.
	MaxDepth = 12
	// All inputs of a walker together may unpack to FreeExpansion bytes, and to MaxRatio more for
	// each of their own that was read so far.
	FreeExpansion = 128 << 20
	MaxRatio      = 200
	// lateRatio replaces MaxRatio once an input has exceeded the limit. Ordinary files after it are
	// still opened, while further bombs cost little.
	lateRatio = 20

	// Separator stands between the name of an archive and that of its member.
	Separator = "!"

	// levelCost counts as unpacked bytes for each level that is opened, which bounds the number of empty members.
	levelCost = 1 << 10
	// trialCost does the same for each false header that took a decoder to tell.
	trialCost = 64 << 10
	// base64TrialCost is that for zlib in base64. It is small, since each line of an ordinary log may have such a header.
	base64TrialCost = 128
	// lookahead is how much a format gets to see to recognize its header. That of gzip can be longer than 64 KiB.
	lookahead = 72 << 10
)

var (
	errTooDeep  = fmt.Errorf("it is packed more than %d levels deep: unpack it, and scan its contents", MaxDepth)
	errTooLarge = fmt.Errorf("the inputs together unpack to more than %d MiB plus %d times their size: "+
		"scan it by itself, or if you trust it, unpack it and scan its contents",
		FreeExpansion>>20, MaxRatio)
)

// Visitor receives the contents of a stream.
type Visitor interface {
	// Text returns the writer for the plain bytes of a file. The writer must not fail.
	Text(name string) io.WriteCloser
	// Member reports whether the contents of a member are wanted. Its name ends in its path within the archive.
	Member(name, path string) bool
	// Unread is told why a file, or a part of it, was not passed on.
	Unread(name string, reason error)
}

// Walker walks one stream after another, within one limit for all. Its zero value is ready for use.
type Walker struct {
	buffers [MaxDepth + 1]*bufio.Reader

	spent       int64 // of FreeExpansion; negative if the inputs have earned more than they used
	hasExceeded bool
}

// walk is the state that the levels of one input share.
type walk struct {
	*Walker
	ctx     context.Context
	visitor Visitor
	budget  int64 // how many more bytes may be unpacked
	stopped error // ends all levels
}

// Walk passes all that input contains to v, and returns how many bytes it has read.
func (w *Walker) Walk(ctx context.Context, name string, input io.Reader, v Visitor) int64 {
	state := &walk{Walker: w, ctx: ctx, visitor: v, budget: FreeExpansion - w.spent}
	ratio := int64(MaxRatio)
	if w.hasExceeded {
		ratio = lateRatio
	}
	counted := &metered{input, func(n int) { state.budget += int64(n) * ratio }, 0}
	err := state.read(name, counted, 0)
	w.spent = FreeExpansion - max(state.budget, MaxDepth*levelCost) // A tiny input earns less than its levels cost.
	if state.stopped != nil {
		err = state.stopped
	}
	if err != nil {
		v.Unread(name, err)
	}
	return counted.total
}

func (w *walk) charge(bytes int) {
	w.budget -= int64(bytes)
	if w.budget < 0 {
		w.stopped = errTooLarge
		w.hasExceeded = true
	}
}

// charged returns a reader whose bytes count as unpacked.
func (w *walk) charged(r io.Reader) io.Reader { return &metered{r, w.charge, 0} }

// metered reports the size of each read.
type metered struct {
	reader io.Reader
	onRead func(int)
	total  int64
}

func (m *metered) Read(into []byte) (int, error) {
	n, err := m.reader.Read(into)
	m.total += int64(n)
	m.onRead(n)
	return n, err
}

// level is one stream: the input, or something that was unpacked from it.
type level struct {
	*walk
	name     string
	depth    int
	source   io.Reader
	err      error // with which the source has ended
	in       *bufio.Reader
	text     io.WriteCloser // nil before the first plain byte
	inflater io.ReadCloser  // serves all members of a zip
	lineEnds int64          // in the text so far
	reported []string
}

// read walks one level. It returns the error of source, if that is not its regular end.
func (w *walk) read(name string, source io.Reader, depth int) error {
	if w.buffers[depth] == nil {
		w.buffers[depth] = bufio.NewReaderSize(nil, 256<<10)
	}
	l := &level{walk: w, name: name, depth: depth, source: source, in: w.buffers[depth]}
	l.in.Reset(l)
	for atStart := true; w.stopped == nil && len(l.head()) > 0; atStart = false {
		if f := recognize(l.head(), atStart, name); f != nil {
			l.open(f)
			l.openFollowingZlib()
			continue
		}
		if takesTrial(l.head()) {
			w.charge(trialCost)
		}
		if hasBase64ZlibMagic(l.head()) {
			w.charge(base64TrialCost)
		}
		l.passToNextMagic()
	}
	if l.text != nil {
		_ = l.text.Close()
	}
	return l.failure()
}

// failure returns the error of the source, if that is not its regular end.
func (l *level) failure() error {
	if l.err == io.EOF {
		return nil
	}
	return l.err
}

// Read reads the source, but never after its end: a terminal would wait for a second Ctrl-D.
func (l *level) Read(into []byte) (n int, _ error) {
	if l.stopped == nil {
		l.stopped = l.ctx.Err()
	}
	if l.err == nil {
		l.err = l.stopped
	}
	if l.err == nil {
		n, l.err = l.source.Read(into)
	}
	return n, l.err
}

// head returns the next bytes without consuming them. They are fewer than lookahead only at the end.
func (l *level) head() []byte {
	if l.err == nil {
		if _, err := l.in.Peek(lookahead); err != nil {
			l.err = err
		}
	}
	head, _ := l.in.Peek(l.in.Buffered())
	return head
}

// Write passes bytes on as the text of this level.
func (l *level) Write(text []byte) (int, error) {
	if l.text == nil {
		l.text = l.visitor.Text(l.name)
	}
	l.lineEnds += int64(bytes.Count(text, []byte("\n")))
	return l.text.Write(text)
}

// pass consumes up to n bytes as text.
func (l *level) pass(n int64) {
	for n > 0 && len(l.head()) > 0 {
		head := l.head()
		head = head[:min(int64(len(head)), n)]
		_, _ = l.Write(head)
		_, _ = l.in.Discard(len(head))
		n -= int64(len(head))
	}
}

// passToNextMagic consumes at least one byte, and stops where a format may begin.
func (l *level) passToNextMagic() {
	head := l.head()
	end := len(head)
	if l.err == nil {
		end -= tarBlock // A header may begin in these bytes and show its magic in the next ones.
	}
	l.pass(int64(nextMagic(head, end)))
}

// open consumes at least one byte of the packed data that begins here.
func (l *level) open(f *format) {
	switch {
	case f.read == nil:
		l.report(cmp.Or(f.refusal, fmt.Errorf("it has data that is packed with %s: unpack it, and scan its contents", f.name)))
		l.pass(1)
	case l.depth == MaxDepth:
		l.report(errTooDeep)
		l.pass(1)
	default:
		if err := f.read(l); err != nil {
			l.reportDamage(f.name, err)
			l.pass(1)
		}
	}
}

// inner walks what this level has unpacked.
func (l *level) inner(name string, content io.Reader) error {
	l.charge(levelCost)
	return l.read(name, content, l.depth+1)
}

// report names each kind of trouble once for a level.
func (l *level) report(reason error) {
	if !slices.Contains(l.reported, reason.Error()) {
		l.reported = append(l.reported, reason.Error())
		l.visitor.Unread(l.name, reason)
	}
}

// reportDamage stays silent if the source has failed, since the level above reports that cause.
func (l *level) reportDamage(format string, err error) {
	if l.stopped != nil || l.failure() != nil {
		return
	}
	damage := "damaged"
	if errors.Is(err, io.ErrUnexpectedEOF) {
		damage = "cut off"
	}
	l.report(fmt.Errorf("its %s data is %s: scan an intact copy", format, damage))
}
