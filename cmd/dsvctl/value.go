package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/textfile"
)

// allowEmptyFlag gives cmd the flag of every command that reads a value or a
// .env file.
func (a *app) allowEmptyFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&a.allowEmpty, "allow-empty", false, "take an empty input as it is; without this it is an error")
}

// exactFlag gives cmd the flag of every command that reads a value.
func (a *app) exactFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&a.exact, "exact", false, "keep every byte of a value: the line end of a single line, and UTF-16")
}

// value reads a secret from where arg says: "-" is standard input, "@FILE" a
// file, "" a prompt without echo on a terminal. A value itself is refused:
// arguments can be seen by others. what names the secret. A single line loses its
// line end, as in $(...), and the mark that Windows puts before it, unless --exact is
// given.
func (a *app) value(ctx context.Context, arg, what string) (dsv.Secret, error) {
	if arg == "" {
		return a.prompt(ctx, what, "- for standard input, or @FILE")
	}
	if arg != "-" && arg[0] != '@' {
		return dsv.Secret{}, usage("a value never stands in an argument, where others see it: use - for standard input or @FILE")
	}
	v, err := a.input(ctx, strings.TrimPrefix(arg, "@"), "the value of "+what, dsv.MaxValue)
	if err == nil && !a.exact && isUTF16(v.Reveal()) {
		a.note("note: the value of %s is text in UTF-16, and is stored as UTF-8; --exact keeps its bytes", what)
		v, err = a.toUTF8(v, strings.TrimPrefix(arg, "@"), "the value of "+what)
	}
	a.warnOfCiphertext(what, v.Reveal())
	if err == nil && a.trim {
		return dsv.SecretOf(withoutLineEnd(v.Reveal())), nil
	}
	if line := withoutLineEnd(bytes.TrimPrefix(v.Reveal(), []byte("\ufeff"))); err == nil && !a.exact && isText(line) {
		return dsv.SecretOf(line), nil
	} else if err == nil && !a.exact && !bytes.Contains(line, []byte("\n")) && bytes.HasSuffix(v.Reveal(), []byte("\n")) {
		a.note("note: the value of %s is no plain text in UTF-8, so it keeps its line end", what)
	}
	return v, err
}

// isText reports whether b is one line of text. Binary data may end with a line end by chance.
func isText(b []byte) bool {
	return utf8.Valid(b) && bytes.IndexFunc(b, func(r rune) bool { return r != '\t' && unicode.IsControl(r) }) < 0
}

// notEmpty refuses an input that is empty or one line end, unless --allow-empty is given: that is what
// a program that failed leaves in a pipe or a file, on Windows behind a byte order mark.
func (a *app) notEmpty(input []byte, from, expected string) error {
	text := bytes.TrimPrefix(input, []byte("\ufeff"))
	if a.allowEmpty || len(withoutLineEnd(text)) > 0 && string(input) != "\xff\xfe" {
		return nil
	}
	state := " is empty"
	if len(withoutLineEnd(input)) > 0 {
		state = " has only a byte order mark"
	} else if len(input) > 0 {
		state = " has only a line end"
	}
	return usage(from + state + ", and " + expected + " was expected: give --allow-empty if that is meant")
}

// input reads standard input ("-") or a file whole, at most most bytes. An error
// says what was expected there.
func (a *app) input(ctx context.Context, name, expected string, most int) (dsv.Secret, error) {
	in, from := a.stdin, "standard input"
	if name == "-" {
		if a.stdinRead {
			return dsv.Secret{}, usage("standard input is named twice, and can be read once: use @FILE for the others")
		}
		a.stdinRead = true
		if terminal(in) {
			a.note("reading %s from the terminal, which shows what is typed; Ctrl-D ends it", expected)
		}
	} else {
		f, err := await(ctx, func() (*os.File, error) { return os.Open(name) }) // a named pipe waits for its writer
		if err != nil {
			return dsv.Secret{}, err
		}
		defer f.Close()
		in, from = f, name
	}
	b, err := await(ctx, func() (dsv.Secret, error) {
		b, err := dsv.ReadSecret(in, most+1)
		if err != nil {
			err = usage(from + ": " + err.Error())
		}
		return b, err
	})
	switch {
	case err != nil:
	case b.Len() > most:
		err = usage(fmt.Sprintf("%s is larger than %d MiB, the limit for %s: split it", from, most>>20, expected))
	case terminal(in) && slices.ContainsFunc(bytes.Split(b.Reveal(), []byte("\n")), func(line []byte) bool { return len(line) >= maxTyped-1 }):
		err = usage(from + " is a terminal, which cuts off a line at 4 KiB: use a file or a pipe")
	default:
		err = a.notEmpty(b.Reveal(), from, expected)
	}
	if err != nil {
		b.Wipe()
		return dsv.Secret{}, err
	}
	return b, nil
}

// inputText is input for a file that must be text. It converts UTF-16.
func (a *app) inputText(ctx context.Context, name, expected string, most int) (dsv.Secret, error) {
	saved, err := a.input(ctx, name, expected, most)
	if err != nil {
		return dsv.Secret{}, err
	}
	return a.toUTF8(saved, name, expected)
}

// toUTF8 converts what input has read, which the caller does not use again.
func (a *app) toUTF8(saved dsv.Secret, name, expected string) (dsv.Secret, error) {
	if textfile.IsUTF16(saved.Reveal()) {
		defer saved.Wipe()
	}
	text, err := textfile.ToUTF8(saved.Reveal())
	if err != nil {
		return dsv.Secret{}, usage(inputName(name) + " " + err.Error())
	}
	return dsv.SecretOf(text), a.notEmpty(text, inputName(name), expected)
}

// inputName is how a message names FILE or -.
func inputName(name string) string {
	if name == "-" {
		return "standard input"
	}
	return name
}

// isUTF16 reports a value in UTF-16. A value may be any bytes, so it must begin with the mark and a Latin letter.
func isUTF16(b []byte) bool {
	return len(b) > 3 && (b[0] == 0xff && b[1] == 0xfe && b[3] == 0 || b[0] == 0xfe && b[1] == 0xff && b[2] == 0)
}

// await runs read, which waits for a file or a person. Where ctx ends first, it
// leaves read behind and returns exitInterrupted.
func await[T any](ctx context.Context, read func() (T, error)) (T, error) {
	resume := pauseWaitNotice(ctx)
	defer resume()
	var value T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		return value, err
	case <-ctx.Done():
		var none T
		return none, exitError(exitInterrupted)
	}
}

// prompt asks for a value on the terminal, which is raw meanwhile: nothing is
// shown, and Ctrl-C arrives as a key. instead says how else the value can be given.
func (a *app) prompt(ctx context.Context, what, instead string) (dsv.Secret, error) {
	if !terminal(a.stdin) {
		return dsv.Secret{}, usage("no value for " + what + ": give " + instead)
	}
	fd := int(a.stdin.Fd())
	before, err := unix.IoctlGetTermios(fd, ttyGet)
	if err == nil {
		_, err = term.MakeRaw(fd)
	}
	if err != nil {
		return dsv.Secret{}, usage("prompt: " + err.Error())
	}
	defer func() {
		_ = unix.IoctlSetTermios(fd, ttySetFlush, before) // the shell gets nothing that was meant for us
		io.WriteString(a.stderr, "\n")
	}()
	if a.getenv("TERM") != "dumb" { // have it mark pastes
		io.WriteString(a.stdin, "\x1b[?2004h")
		defer io.WriteString(a.stdin, "\x1b[?2004l")
	}
	io.WriteString(a.stderr, "Value of "+what+" (not shown): ")
	return await(ctx, func() (dsv.Secret, error) {
		value, err := typed(a.stdin, instead)
		value = dsv.SecretOf(bytes.TrimPrefix(value.Reveal(), []byte("\ufeff")))
		if moreTyped(a.stdin) && err == nil {
			err = usage(manyLines + instead)
		}
		if err == nil {
			err = a.notEmpty(value.Reveal(), "the answer", "the value of "+what)
		}
		if err != nil {
			value.Wipe()
		}
		return value, err
	})
}

// moreTyped drops what follows an answer on a raw terminal until nothing has come
// for 0.1 s, or for 1 s after text: a paste comes in pieces over a slow line. It reports
// whether there was text.
func moreTyped(tty *os.File) (more bool) {
	state, err := unix.IoctlGetTermios(int(tty.Fd()), ttyGet)
	if err != nil {
		return false
	}
	state.Cc[unix.VMIN], state.Cc[unix.VTIME] = 0, 1 // in tenths of a second
	b := make([]byte, maxTyped)
	defer clear(b)
	for unix.IoctlSetTermios(int(tty.Fd()), ttySet, state) == nil {
		n, err := tty.Read(b)
		if n == 0 || err != nil {
			return more
		}
		if len(bytes.Trim(b[:n], "\r\n\x04\x00")) > 0 { // Ctrl-D is no text; typed before the prompt, it is a NUL
			more, state.Cc[unix.VTIME] = true, 10
		}
	}
	return more
}

// maxTyped bounds an answer, as terminals bound a line.
const maxTyped = 4 << 10

const (
	pasteBegins, pasteEnds = "\x1b[200~", "\x1b[201~"
	manyLines              = "the answer has more than one line: for such a value give "
)

// typed reads the keys of one answer from a raw terminal. A paste that the terminal has marked is
// read to its end, however long it stalls. instead is as in prompt.
func typed(keys io.Reader, instead string) (dsv.Secret, error) {
	line := make([]byte, 0, maxTyped) // it never grows, which would leave a copy
	var bad error                     // told after Enter: what is still typed must not reach the shell
	noText := usage("the answer has a key that is no text, such as an arrow: type it again, or give " + instead)
	mark, pasting, entered := "", false, false // entered: the paste had a line end
	for key := make([]byte, 1); ; {
		if n, err := keys.Read(key); n == 0 || err != nil {
			clear(line)
			return dsv.Secret{}, usage("the terminal ended before the answer did")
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
			return dsv.Secret{}, exitError(exitInterrupted)
		case mark != "": // more of it is to come
		case entered:
			bad = usage(manyLines + instead)
		case control == 'U':
			line = line[:0]
		case control == 'W': // the last word, with the blanks after it
			line = line[:1+bytes.LastIndexByte(bytes.TrimRight(line, " "), ' ')]
		case key[0] == '\b', key[0] == 0x7f: // backspace
			_, size := utf8.DecodeLastRune(line)
			line = line[:len(line)-size]
		case key[0] < ' ' && key[0] != '\t':
			bad = noText
		case len(line) == maxTyped:
			bad = usage("the answer is longer than 4 KiB: give " + instead)
		default:
			line = append(line, key[0])
		}
	}
}

// line asks on the terminal for an answer that is no secret.
func (a *app) line(ctx context.Context, question string) (string, error) {
	io.WriteString(a.stderr, question)
	return await(ctx, func() (string, error) {
		line, err := bufio.NewReader(a.stdin).ReadString('\n') // a terminal gives one line at a time
		if err != nil {
			err = usage("not confirmed")
		}
		return strings.TrimSpace(line), err
	})
}

// withoutLineEnd is b without one line end at its end.
func withoutLineEnd(b []byte) []byte {
	return bytes.TrimSuffix(bytes.TrimSuffix(b, []byte("\n")), []byte("\r"))
}
