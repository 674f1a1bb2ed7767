package match

import (
	"bytes"
	"unicode/utf8"
)

// path is one way to read the text from a walk's start as the beginning of a value.
type path struct {
	place
	chain    chain
	skipped  int  // bytes since the value's last character
	requoted bool // the way of quoting has changed since then
	indented bool // a margin was skipped
}

// place decides how a path can go on.
type place struct {
	prefix
	pos   int
	after char // '\n' or continuation while a margin may follow, else 0
}

// walker is the memory of a walk.
type walker struct {
	start int
	paths []path // that are still to be followed
	forks int
	seen  map[place]bool
}

// freeForks is how often a walk forks before it remembers its places. Few walks fork at all, but for a value with
// many backslashes the paths would multiply.
const freeForks = 32

// walk finds the values that begin at a position.
func (l *layer) walk(start int) {
	slot := &l.walked[start%MinLength]
	if *slot == start+1 {
		return
	}
	*slot = start + 1
	w := &l.walker
	w.start = start
	w.forks = 0
	w.seen = nil
	l.follow(path{place: place{prefix: prefix{node: &l.matcher.root}, pos: start}})
	for len(w.paths) > 0 {
		p := w.paths[len(w.paths)-1]
		w.paths = w.paths[:len(w.paths)-1]
		l.follow(p)
	}
}

// follow extends a path while the text has only one reading.
func (l *layer) follow(p path) {
	forks := &l.matcher.filter.forks
	for p.continues() {
		if p.pos == len(l.text) {
			l.noteCut(p)
			return
		}
		b := l.text[p.pos]
		if forks[b] || p.after != 0 {
			l.fork(p)
			return
		}
		var ok bool
		if p.prefix, ok = p.then(b); !ok {
			return
		}
		p.pos++
		p.skipped = 0
		p.requoted = false
		if len(p.patterns()) > 0 {
			l.noteEnds(p)
		}
	}
}

// fork extends a path by each reading that fits. The simplest is followed first.
func (l *layer) fork(p path) {
	readings, cut := l.read(p.pos)
	if cut {
		l.noteCut(p)
	}
	w := &l.walker
	waiting := len(w.paths)
	for i := len(readings) - 1; i >= 0; i-- {
		r := readings[i]
		if p.length > 0 && p.skipped < maxGap {
			if next := p; next.skip(r) {
				w.push(next)
			}
		}
		if longer, ok := p.thenChar(r.char); ok {
			next := path{place: place{prefix: longer, pos: r.end}, chain: p.chain.with(r.chain), indented: p.indented}
			if r.char == '\n' {
				next.after = '\n'
			}
			l.noteEnds(next)
			w.push(next)
		}
	}
	if len(w.paths) > waiting+1 {
		w.forks++
	}
}

func (w *walker) push(p path) {
	if w.forks > freeForks {
		if w.seen == nil {
			w.seen = map[place]bool{}
		}
		if w.seen[p.place] {
			return
		}
		w.seen[p.place] = true
	}
	w.paths = append(w.paths, p)
}

func (p prefix) thenChar(c char) (_ prefix, ok bool) {
	if c.isByte() {
		return p.then(byte(c))
	}
	if c < 0 {
		return p, false
	}
	var buffer [utf8.UTFMax]byte
	for _, b := range c.append(buffer[:0]) {
		if p, ok = p.then(b); !ok {
			break
		}
	}
	return p, ok
}

// skip moves a path behind a reading, if that may stand within a value without being part of it.
func (p *path) skip(r reading) bool {
	switch {
	case r.char == nothing && !p.requoted:
		p.requoted = true
	case r.char == continuation:
		p.after = continuation
	case r.char == '\r' && p.expects('\n'):
	case p.after != 0 && isMargin(r.char):
		p.indented = p.indented || p.after == '\n'
	case r.char == 0 && r.depth > 0: // A program has escaped UTF-16 byte by byte.
		r.chain = r.chain.around(inUTF16)
	case r.char == '\'' && p.skipped == 0 && p.chain != 0: // zsh ends $'...' after each escape.
		p.requoted = true
	default:
		return false
	}
	p.skipped += r.end - p.pos
	p.pos = r.end
	p.chain = p.chain.with(r.chain)
	return true
}

func (p prefix) expects(b byte) bool {
	_, ok := p.then(b)
	return ok
}

// noteEnds records the values that a path has completed.
func (l *layer) noteEnds(p path) {
	for _, pattern := range p.patterns() {
		chain := p.chain
		if p.indented || pattern.bare {
			chain = chain.around(inMargins)
		}
		l.found = append(l.found, found{pattern.value, l.walker.start, p.pos, chain})
	}
}

// noteCut records that more text could complete a value on a path.
func (l *layer) noteCut(p path) {
	start := l.walker.start
	rest := l.text[start:]
	likely := p.length >= l.evidence
	switch {
	case p.length == 0:
		// Encoders leave letters and digits alone, so "50%" or "R&D" hardly begins a value that begins with one.
		isNumbered := len(rest) > 1 && (rest[0] != '&' || rest[1] == '#')
		likely = likely && beginsCode(rest[0]) && (isNumbered || l.matcher.filter.escapedStart)
	case p.after == '\n' && l.depth == 0:
		// This margin may be a prompt. The lines before it are values of their own to a masker: see valuepart.Part.Lines.
		likely = likely && !bytes.HasSuffix(rest, []byte("> ")) && !bytes.HasSuffix(rest, []byte("# "))
	}
	l.noteOpen(start, likely)
}

// beginsCode reports whether a byte begins the escapes that can stand for any character.
func beginsCode(b byte) bool { return b == '\\' || b == '%' || b == '&' }
