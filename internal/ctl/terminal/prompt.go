package terminal

import (
	"bytes"
	"context"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dsvault/dsv"
)

// Prompt asks for one secret on a terminal.
type Prompt struct {
	Terminal    *os.File
	Out         io.Writer // gets the question
	Question    string
	Alternative string // how else the value can be given, for errors
	Dumb        bool   // the terminal does not support bracketed paste
}

// Ask returns the answer, which may be empty. The terminal is raw meanwhile: nothing is shown, and Ctrl-C arrives as a key.
// That key, or a ctx that is done, gives [ErrInterrupted].
func (p Prompt) Ask(ctx context.Context) (dsv.Secret, error) {
	restore, err := makeRaw(int(p.Terminal.Fd()))
	if err != nil {
		return dsv.Secret{}, dsv.Invalid("", "prompt: "+err.Error())
	}
	defer func() {
		restore()
		io.WriteString(p.Out, "\n")
	}()
	if !p.Dumb { // Turn bracketed paste on.
		io.WriteString(p.Terminal, "\x1b[?2004h")
		defer io.WriteString(p.Terminal, "\x1b[?2004l")
	}
	io.WriteString(p.Out, p.Question)
	return Await(ctx, func() (dsv.Secret, error) {
		value, err := readLine(p.Terminal, p.Alternative)
		value = dsv.SecretOf(bytes.TrimPrefix(value.Reveal(), []byte("\ufeff")))
		if drainInput(p.Terminal) && err == nil {
			err = dsv.Invalid("", manyLines+p.Alternative)
		}
		if err != nil {
			value.Wipe()
		}
		return value, err
	})
}

// MayHaveCut reports whether a text that was read from a terminal has a line so long that the terminal may have dropped its end.
func MayHaveCut(text []byte) bool {
	return slices.ContainsFunc(bytes.Split(text, []byte("\n")), func(line []byte) bool { return len(line) >= maxLineLength-1 })
}

// maxLineLength bounds an answer, as terminals bound a line.
const maxLineLength = 4 << 10

const (
	pasteBegins, pasteEnds = "\x1b[200~", "\x1b[201~"
	manyLines              = "the input has more than one line: for such a value give "
)

// readLine reads the keys of one answer from a raw terminal. A bracketed paste is read to its end, however long it stalls.
// alternative is as in Prompt.
func readLine(keys io.Reader, alternative string) (dsv.Secret, error) {
	line := make([]byte, 0, maxLineLength) // it never grows, which would leave a copy
	var bad error                          // It is returned only after Enter, so that further typing does not reach the shell.
	noText := dsv.Invalid("", "the input has a control key, such as an arrow key: type it again, or give "+alternative)
	mark, pasting, entered := "", false, false // entered: the paste had a line end
	for key := make([]byte, 1); ; {
		if n, err := keys.Read(key); n == 0 || err != nil {
			clear(line)
			return dsv.Secret{}, dsv.Invalid("", "the terminal closed before the input was complete")
		}
		if mark != "" || key[0] == pasteEnds[0] {
			mark += string(key)
			if !strings.HasPrefix(pasteBegins, mark) && !strings.HasPrefix(pasteEnds, mark) {
				mark, bad = "", noText
			}
		}
		control := key[0] + '@' // the letter of Ctrl-letter, where it is one
		switch enter := key[0] == '\r' || key[0] == '\n'; {
		case mark == pasteBegins, mark == pasteEnds && !entered:
			mark, pasting = "", mark == pasteBegins
		case enter && pasting:
			entered = true
		case enter, mark == pasteEnds, control == 'D' && len(line) == 0 && bad == nil:
			if bad != nil {
				clear(line)
				return dsv.Secret{}, bad
			}
			return dsv.SecretOf(line), nil
		case control == 'C', control == 'Z', control == '\\':
			clear(line)
			return dsv.Secret{}, ErrInterrupted
		case mark != "": // more of it is to come
		case entered:
			bad = dsv.Invalid("", manyLines+alternative)
		case control == 'U':
			line = line[:0]
		case control == 'W': // the last word, with the blanks after it
			line = line[:1+bytes.LastIndexByte(bytes.TrimRight(line, " "), ' ')]
		case key[0] == '\b', key[0] == 0x7f: // backspace
			_, size := utf8.DecodeLastRune(line)
			line = line[:len(line)-size]
		case key[0] < ' ' && key[0] != '\t':
			bad = noText
		case len(line) == maxLineLength:
			bad = dsv.Invalid("", "the input is longer than 4 KiB: give "+alternative)
		default:
			line = append(line, key[0])
		}
	}
}
