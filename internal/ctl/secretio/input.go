package secretio

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/terminal"
	"github.com/dsvault/dsv/internal/envfile/foreign"
)

// InputOptions are the flags of the commands that read a value or a file. Each command adds those that it takes.
type InputOptions struct {
	AllowEmpty     bool
	allowEncrypted bool
	Allowed        []string // the names of --allow
	exact          bool

	Screen func(io.Reader) io.Reader // if it is set, it may refuse an input while that is read
}

// AllowEmptyFlag adds --allow-empty to a command that reads a value or a .env file.
func (o *InputOptions) AllowEmptyFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&o.AllowEmpty, "allow-empty", false, "accept empty input, which is otherwise an error")
}

// ExactFlag adds --exact to a command that reads a value.
func (o *InputOptions) ExactFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&o.exact, "exact", false, "store the value byte for byte: keep a trailing newline, and do not convert UTF-16")
}

// AllowFlag adds --allow to a command that takes values for secrets.
func (o *InputOptions) AllowFlag(cmd *cobra.Command) {
	cmd.Flags().StringSliceVar(&o.Allowed, "allow", nil, "take these names or patterns as they are, even if a value is ciphertext or points into another vault")
}

// AllowEncryptedFlag adds --allow and --allow-encrypted to a command that stores the values of a file.
func (o *InputOptions) AllowEncryptedFlag(cmd *cobra.Command) {
	o.AllowFlag(cmd)
	cmd.Flags().BoolVar(&o.allowEncrypted, "allow-encrypted", false, "like --allow for every value, also of a file that sops has encrypted")
}

// Guard returns the check for ciphertext, and for references into other vaults.
func (o *InputOptions) Guard() foreign.Guard {
	return foreign.Guard{Allow: o.allowEncrypted, Allowed: o.Allowed}
}

// Value reads a secret from where arg says: "-" is standard input, "@FILE" a
// file, "" a prompt without echo on a terminal. A value itself is refused:
// arguments can be seen by others. what names the secret. A single line loses its
// line end, as in $(...), and the mark that Windows puts before it, unless --exact is
// given.
func (o *InputOptions) Value(ctx context.Context, a *cmdutil.App, arg, what string) (dsv.Secret, error) {
	if arg == "" {
		return o.Prompt(ctx, a, what, "- for standard input, or @FILE")
	}
	if arg != "-" && arg[0] != '@' {
		return dsv.Secret{}, cmdutil.Usage("do not pass a value as an argument, because other users can see it: " +
			"type it at the prompt, or use - for standard input or @FILE")
	}
	v, err := o.Input(ctx, a, strings.TrimPrefix(arg, "@"), "the value of "+what, dsv.MaxValue)
	if err == nil && !o.exact && textfile.IsUTF16Value(v.Reveal()) {
		a.Note("note: the value of %s is text in UTF-16, and is stored as UTF-8; --exact keeps its bytes", what)
		v, err = o.toUTF8(v, strings.TrimPrefix(arg, "@"), "the value of "+what)
	}
	if line := textfile.WithoutLineEnd(bytes.TrimPrefix(v.Reveal(), []byte("\ufeff"))); err == nil && !o.exact && textfile.IsLine(line) {
		return dsv.SecretOf(line), nil
	} else if err == nil && !o.exact && !bytes.Contains(line, []byte("\n")) && bytes.HasSuffix(v.Reveal(), []byte("\n")) {
		a.Note("note: the value of %s is not plain UTF-8 text, so it keeps its line end", what)
	}
	return v, err
}

// notEmpty refuses an input that is empty or one line end, unless --allow-empty is given: that is what
// a program that failed leaves in a pipe or a file, on Windows behind a byte order mark.
func (o *InputOptions) notEmpty(input []byte, from, expected string) error {
	text := bytes.TrimPrefix(input, []byte("\ufeff"))
	if o.AllowEmpty || len(textfile.WithoutLineEnd(text)) > 0 && string(input) != "\xff\xfe" {
		return nil
	}
	state := " is empty"
	if len(textfile.WithoutLineEnd(input)) > 0 {
		state = " has only a byte order mark"
	} else if len(input) > 0 {
		state = " has only a line end"
	}
	return cmdutil.Usage(from + state + ", and " + expected + " was expected: give --allow-empty if you intend this")
}

// Input reads all of a file, or of standard input for "-". It refuses more than most bytes. expected describes the
// content in errors.
func (o *InputOptions) Input(ctx context.Context, a *cmdutil.App, name, expected string, most int) (dsv.Secret, error) {
	in, from := a.Stdin, "standard input"
	if name == "-" {
		if a.StdinRead {
			return dsv.Secret{}, cmdutil.Usage("standard input is named twice, but can be read only once: use @FILE for the others")
		}
		a.StdinRead = true
		if terminal.Is(in) {
			a.Note("reading %s from the terminal, which shows what is typed; %s ends it", expected, terminal.EndOfInput)
		}
	} else {
		f, err := terminal.Await(ctx, func() (*os.File, error) { return os.Open(name) }) // a named pipe waits for its writer
		if err != nil {
			return dsv.Secret{}, err
		}
		defer f.Close()
		in, from = f, name
	}
	tooLarge := cmdutil.Usage(fmt.Sprintf("%s is larger than %d MiB, the limit for %s: split it", from, most>>20, expected))
	if unreadSize(in) > int64(most) {
		return dsv.Secret{}, tooLarge
	}
	b, err := terminal.Await(ctx, func() (dsv.Secret, error) {
		source := io.Reader(in)
		if o.Screen != nil {
			source = o.Screen(in)
		}
		b, err := dsv.ReadSecret(source, most+1)
		if err != nil {
			err = cmdutil.Usage(from + ": " + err.Error())
		}
		return b, err
	})
	switch {
	case err != nil:
	case b.Len() > most:
		err = tooLarge
	case terminal.Is(in) && terminal.MayHaveCut(b.Reveal()):
		err = cmdutil.Usage(from + " is a terminal, which cuts off a line at 4 KiB: use a file or a pipe")
	default:
		err = o.notEmpty(b.Reveal(), from, expected)
	}
	if err != nil {
		b.Wipe()
		return dsv.Secret{}, err
	}
	return b, nil
}

// unreadSize returns how much a regular file has left to give, and 0 for any other input.
func unreadSize(f *os.File) int64 {
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return 0
	}
	offset, _ := f.Seek(0, io.SeekCurrent) // If that fails, the whole size counts.
	return info.Size() - offset
}

// InputText is like Input, for a file that must be text. It converts UTF-16.
func (o *InputOptions) InputText(ctx context.Context, a *cmdutil.App, name, expected string, most int) (dsv.Secret, error) {
	saved, err := o.Input(ctx, a, name, expected, most)
	if err != nil {
		return dsv.Secret{}, err
	}
	return o.toUTF8(saved, name, expected)
}

// toUTF8 converts what Input has read, which the caller does not use again.
func (o *InputOptions) toUTF8(saved dsv.Secret, name, expected string) (dsv.Secret, error) {
	if textfile.IsUTF16(saved.Reveal()) {
		defer saved.Wipe()
	}
	text, err := textfile.ToUTF8(saved.Reveal())
	if err != nil {
		return dsv.Secret{}, cmdutil.Usage(output.InputName(name) + " " + err.Error())
	}
	return dsv.SecretOf(text), o.notEmpty(text, output.InputName(name), expected)
}

// Prompt asks for a value on the terminal. instead says how else the value can be given.
func (o *InputOptions) Prompt(ctx context.Context, a *cmdutil.App, what, instead string) (dsv.Secret, error) {
	if !terminal.Is(a.Stdin) {
		return dsv.Secret{}, cmdutil.Usage("no value for " + what + ": give " + instead)
	}
	value, err := terminal.Prompt{
		Terminal: a.Stdin, Out: a.Stderr, Dumb: a.Getenv("TERM") == "dumb",
		Question: "Value of " + what + " (not shown): ", Alternative: instead,
	}.Ask(ctx)
	if err != nil {
		return dsv.Secret{}, err
	}
	return value, o.notEmpty(value.Reveal(), "the answer", "the value of "+what)
}
