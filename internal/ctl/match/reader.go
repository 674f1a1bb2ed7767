package match

import "unicode/utf8"

// char is what a reading yields: a byte, firstRune plus a character outside of ASCII, or one of the negative constants.
type char int32

const (
	nothing      char = -1 // quotes that only change the way of quoting
	continuation char = -2 // a backslash at the end of a line
	firstRune    char = 256
)

func (c char) isByte() bool { return 0 <= c && c < firstRune }

func (c char) isAlphanumeric() bool { return c.digit() < 36 }

// append appends a byte, or a character in UTF-8.
func (c char) append(text []byte) []byte {
	if c.isByte() {
		return append(text, byte(c))
	}
	return utf8.AppendRune(text, rune(c-firstRune))
}

// digit returns the value of a digit or letter, and 36 for any other character.
func (c char) digit() rune {
	switch lower := c | 0x20; {
	case '0' <= c && c <= '9':
		return rune(c - '0')
	case 'a' <= lower && lower <= 'z':
		return rune(lower-'a') + 10
	}
	return 36
}

// reading is one meaning of the bytes at a position.
type reading struct {
	end   int
	chain chain
	char  char
	depth int8 // of the escapes within each other; 0 for a byte that stands for itself
}

// escape is an escape that has been read up to a character. All its characters may be escaped themselves.
type escape struct {
	start int
	end   int
	chain chain
	char  char // the last one
	depth int8 // of the deepest one
	limit int8 // the depth that the whole escape may have
}

func (e escape) then(next reading) escape {
	return escape{e.start, next.end, e.chain.with(next.chain), next.char, max(e.depth, next.depth), e.limit}
}

// isUneven reports whether the second character of an escape repeats the first in another length. No encoder writes
// that, and it would multiply the readings of a row of backslashes or quotes.
func (e escape) isUneven(second reading) bool {
	return second.char == e.char && second.end-e.end != e.end-e.start
}

// reader lists the readings at any position of a text.
type reader struct {
	text   []byte
	final  bool // no more text follows
	latin1 *[256]rune

	cut      bool                      // the list in the making has needed bytes beyond the text
	making   [maxEscapes + 1][]reading // by limit, since a list needs only lists with a lower one
	made     []reading                 // the memory of the finished lists
	recent   [maxEscapes + 1][64]list  // by limit and position
	revision int                       // changes when the recent lists become void
}

// list has the readings at one position.
type list struct {
	pos, revision int
	readings      []reading
	cut           bool
}

func (r *reader) reset(text []byte) {
	r.text = text
	r.made = r.made[:0]
	r.revision++
}

// read returns the readings at a position, the literal one first. They are valid until the next call.
// cut says that more text could add others.
func (r *reader) read(pos int) (_ []reading, cut bool) {
	const maxMade = 1024
	if len(r.made) > maxMade {
		r.reset(r.text)
	}
	r.cut = false
	readings := r.readings(pos, maxEscapes)
	return readings, r.cut
}

// readings returns those at a position that have at most limit escapes within each other.
func (r *reader) readings(pos int, limit int8) []reading {
	if pos == len(r.text) {
		r.cut = true
		return nil
	}
	b := r.text[pos]
	literal := reading{end: pos + 1, char: char(b)}
	if (limit == 0 || !beginsEscape[b]) && r.latin1[b] == 0 {
		r.made = append(r.made, literal)
		return r.made[len(r.made)-1:]
	}
	l := &r.recent[limit][pos&63]
	if l.pos != pos || l.revision != r.revision {
		wasCut := r.cut
		r.cut = false
		readings := r.derive(literal, limit)
		*l = list{pos, r.revision, readings, r.cut}
		r.cut = wasCut
	}
	r.cut = r.cut || l.cut
	return l.readings
}

// derive returns a literal reading and all that follow from it, since what an escape yields may begin another.
func (r *reader) derive(literal reading, limit int8) []reading {
	making := &r.making[limit]
	*making = append((*making)[:0], literal)
	for i := 0; i < len(*making); i++ {
		switch first := (*making)[i]; {
		case !first.char.isByte():
		case r.latin1[first.char] != 0:
			*making = append(*making, reading{first.end, first.chain.around(inLatin1), firstRune + char(r.latin1[first.char]), first.depth})
		case beginsEscape[first.char] && first.depth < limit && r.mayBegin(first):
			r.unescape(escape{literal.end - 1, first.end, first.chain, first.char, first.depth, limit})
		}
	}
	start := len(r.made)
	r.made = append(r.made, *making...)
	return r.made[start:]
}

// mayBegin rules out most readings that begin no escape, by the next byte.
func (r *reader) mayBegin(first reading) bool {
	if first.end == len(r.text) || first.char == '+' {
		return true
	}
	next := r.text[first.end]
	return beginsCode(next) || mayBeEscape(byte(first.char), next)
}

// after returns the readings of an escape's next character.
func (r *reader) after(e escape) []reading { return r.readings(e.end, e.limit-1) }

// take reads an escape's next character, where at most one reading can fit.
func (r *reader) take(e escape, fits func(char) bool) (_ escape, ok bool) {
	if e.end < len(r.text) && !beginsEscape[r.text[e.end]] {
		e.char = char(r.text[e.end])
		e.end++
		return e, fits(e.char)
	}
	for _, next := range r.after(e) {
		if fits(next.char) {
			return e.then(next), true
		}
	}
	return e, false
}

// add records what a whole escape means.
func (r *reader) add(e escape, means char, encoding chain) {
	making := &r.making[e.limit]
	for _, known := range *making {
		if known.end == e.end && known.char == means && known.depth <= e.depth+1 {
			return
		}
	}
	*making = append(*making, reading{e.end, e.chain.around(encoding), means, e.depth + 1})
}

// addRune is add for the number of a character. One below 256 may also be a byte that was taken for Latin-1.
func (r *reader) addRune(e escape, n rune, encoding chain) {
	if n >= utf8.RuneSelf && utf8.ValidRune(n) {
		r.add(e, firstRune+char(n), encoding)
	}
	if char(n).isByte() {
		r.add(e, char(n), encoding)
	}
}
