package match

import (
	"bytes"

	"github.com/dsvault/dsv/internal/ctl/base64text"
)

// prefixRule is a guess at where wrapped base64 goes on in a log whose lines begin with a timestamp or another prefix.
type prefixRule int

const (
	noPrefix  prefixRule = iota
	atLineEnd            // it is the last word of each line, however long the prefix and its words are
	inColumn             // other text may follow it, as in a log in JSON
	prefixRules
)

// maxLogLine is how far the end of a line is looked for.
const maxLogLine = 2 * maxGap

// searchBehindPrefixes searches the run that begins at a position, and goes on in the next lines by a rule.
func (l *layer) searchBehindPrefixes(start int, rule prefixRule) {
	run := &l.base64
	run.read(&l.reader, start, layout{prefix: rule})
	l.searchRun()
	l.prefixedEnd[rule] = run.prefixedEnd
	if run.cut && !l.final { // A masker would otherwise show the last line before its end reveals the value.
		run.read(&l.reader, start, layout{prefix: rule, joinsUnfinished: true})
		l.searchRun()
	}
}

// endsLongLine reports whether the run has just read the last digit of what may be a full line of wrapped base64.
func (run *base64Run) endsLongLine(text []byte) bool {
	return run.gap == 0 && run.line >= base64text.MinLine && run.end < len(text) && text[run.end] != '='
}

// skipPrefix moves the run's end to where its layout has it go on in the next line, or to the end of a text that is cut
// before that. It reports whether it has done so.
func (run *base64Run) skipPrefix(r *reader) bool {
	if run.as.prefix == noPrefix {
		run.notePrefixes(r)
		return false
	}
	next, cut := run.behindPrefix(r, run.as.prefix)
	if cut {
		next = len(r.text)
	}
	if next == 0 {
		return false
	}
	run.joinsBase64 = run.joinsBase64 || run.looksEncoded(r.text)
	run.gap = next - run.end
	run.end = next
	run.cut = cut
	return true
}

// notePrefixes records by which rules the run would go on elsewhere than behind a margin.
func (run *base64Run) notePrefixes(r *reader) {
	hasPrefix := len(bytes.TrimRight(run.prefix(r.text), marginBytes)) > 0
	if !hasPrefix || !run.looksEncoded(r.text) && !endsInHex(r.text[:run.end]) {
		return
	}
	for rule := atLineEnd; rule < prefixRules; rule++ {
		if !run.mayHavePrefix[rule] {
			next, cut := run.behindPrefix(r, rule)
			run.mayHavePrefix[rule] = cut || next > 0 && len(bytes.Trim(r.text[run.end:next], marginBytes)) > 0
		}
	}
}

// behindPrefix returns where the run goes on in the next line by a rule, or 0. cut says that more text must decide that.
func (run *base64Run) behindPrefix(r *reader, rule prefixRule) (next int, cut bool) {
	suffix, cut := r.lineAt(run.end)
	start := run.end + len(suffix) + 1
	endsLine := base64text.LastWord(suffix) < 0
	if rule == atLineEnd && !endsLine || rule == inColumn && (endsLine || base64text.FirstDigit(suffix, len(suffix)) >= 0) {
		return 0, cut && rule == inColumn && endsLine
	}
	if cut || start > len(r.text) || r.text[start-1] != '\n' {
		return 0, cut
	}
	line, cut := r.lineAt(start)
	cut = cut && !run.as.joinsUnfinished
	at := base64text.LastWord(line)
	if rule == inColumn {
		at = base64text.FirstDigit(line, len(run.prefix(r.text)))
	}
	if cut || at < 0 || start+at-run.end > maxLogLine {
		return 0, cut
	}
	return start + at, false
}

// prefix returns what stands before the run's last word in its line.
func (run *base64Run) prefix(text []byte) []byte {
	first := run.startOf(run.count - run.line)
	before := text[max(0, first-maxGap):first]
	return before[bytes.LastIndexByte(before, '\n')+1:]
}

// lineAt returns the rest of the line at a position, up to maxLogLine bytes. cut says that more text could lengthen it.
func (r *reader) lineAt(pos int) (line []byte, cut bool) {
	line, _, ends := bytes.Cut(r.text[pos:min(len(r.text), pos+maxLogLine)], []byte("\n"))
	return line, !ends && len(line) < maxLogLine && !r.final
}
