package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/cli/terminal"
	"github.com/dsvault/dsv/internal/cli/waiting"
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
		if terminal.Is(in) {
			a.note("reading %s from the terminal, which shows what is typed; Ctrl-D ends it", expected)
		}
	} else {
		f, err := waiting.Await(ctx, func() (*os.File, error) { return os.Open(name) }) // a named pipe waits for its writer
		if err != nil {
			return dsv.Secret{}, err
		}
		defer f.Close()
		in, from = f, name
	}
	b, err := waiting.Await(ctx, func() (dsv.Secret, error) {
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
	case terminal.Is(in) && terminal.MayHaveCut(b.Reveal()):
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

// prompt asks for a value on the terminal. instead says how else the value can be given.
func (a *app) prompt(ctx context.Context, what, instead string) (dsv.Secret, error) {
	if !terminal.Is(a.stdin) {
		return dsv.Secret{}, usage("no value for " + what + ": give " + instead)
	}
	value, err := terminal.Prompt{
		Terminal: a.stdin, Out: a.stderr, Dumb: a.getenv("TERM") == "dumb",
		Question: "Value of " + what + " (not shown): ", Instead: instead,
	}.Ask(ctx)
	if err != nil {
		return dsv.Secret{}, err
	}
	return value, a.notEmpty(value.Reveal(), "the answer", "the value of "+what)
}

// line asks on the terminal for an answer that is no secret.
func (a *app) line(ctx context.Context, question string) (string, error) {
	io.WriteString(a.stderr, question)
	return waiting.Await(ctx, func() (string, error) {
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
