//go:build unix

package terminal

import (
	"bytes"
	"os"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// EndOfInput is what a user types to end standard input.
const EndOfInput = "Ctrl-D"

// leadsProcessGroup is true for a command that was typed into an interactive shell.
// The commands of a script stay in the script's group.
func leadsProcessGroup() bool { return unix.Getpgrp() == unix.Getpid() }

// makeRaw turns echo and line editing off. restore drops unread input, so the shell gets nothing that was meant for us.
func makeRaw(fd int) (restore func(), err error) {
	before, err := unix.IoctlGetTermios(fd, ttyGet)
	if err == nil {
		_, err = term.MakeRaw(fd)
	}
	return func() { _ = unix.IoctlSetTermios(fd, ttySetFlush, before) }, err
}

// drainInput drops what follows an answer on a raw terminal, until nothing has arrived for 0.1 s, or for 1 s after
// text: a paste arrives in pieces over a slow line. It reports whether there was text.
func drainInput(tty *os.File) (more bool) {
	state, err := unix.IoctlGetTermios(int(tty.Fd()), ttyGet)
	if err != nil {
		return false
	}
	state.Cc[unix.VMIN], state.Cc[unix.VTIME] = 0, 1 // in tenths of a second
	b := make([]byte, maxLineLength)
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
