// Package run starts programs with secrets in their environment and in files. It supervises such a program, and keeps
// what it gets current. It also starts the other programs that dsvctl needs: a shell, an editor and a browser.
//
// A secret file is an ordinary file in a private directory of a tmpfs. A memfd would need no cleanup, but it breaks when
// a launcher closes descriptors or a program resolves the link, and it cannot be replaced atomically.
package run

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// KeepsValuesNote tells the user what happens to a program if its new values cannot be read or written.
const KeepsValuesNote = "the program keeps running with its current values"

// Streams are the standard input, output and error of a program.
type Streams struct {
	In       *os.File
	Out, Err io.Writer
}

func (s Streams) connect(cmd *exec.Cmd) { cmd.Stdin, cmd.Stdout, cmd.Stderr = s.In, s.Out, s.Err }

// Program is a command line whose program was found.
type Program struct {
	path string
	argv []string
}

// Find looks up the program of a command line in the PATH that the program will get.
// The zero Inputs means our own PATH. An error is a [*StartError].
func Find(argv []string, s Inputs) (Program, error) {
	path, err := lookPath(argv[0], s.env)
	if err != nil {
		return Program{}, newStartError(argv[0], err)
	}
	return Program{path, argv}, nil
}

// lookPath finds a program by the PATH that it will get, as env(1) does.
func lookPath(name string, env []string) (string, error) {
	ours := os.Getenv("PATH")
	for _, v := range env {
		if variable, path, _ := strings.Cut(v, "="); foldName(variable) == "PATH" && path != ours {
			_ = os.Setenv("PATH", path)   // It has no NUL.
			defer os.Setenv("PATH", ours) // A template may have ${PATH}, and be filled again.
		}
	}
	return exec.LookPath(name)
}

// Replace replaces this process with the program, as exec(2) does. It returns only on failure, with a [*StartError].
// s must have no files.
func (p Program) Replace(s Inputs) error {
	err := syscall.Exec(p.path, p.argv, s.env)
	if err == syscall.ENOENT {
		err = errors.New("exists, but its interpreter does not: check its first line, like #!/bin/sh")
	}
	return newStartError(p.argv[0], err)
}

// StartError says why a program did not start.
type StartError struct {
	Missing bool // there is no such program
	text    string
}

func (e *StartError) Error() string { return e.text }

// newStartError returns a [*StartError] that explains err to the user.
func newStartError(program string, err error) error {
	missing := false
	switch {
	case errors.Is(err, exec.ErrNotFound), errors.Is(err, fs.ErrNotExist):
		missing, err = true, errors.New("there is no such program")
		if strings.ContainsAny(program, " =") {
			err = errors.New("there is no such program: to run a shell command, write " + shellAdvice)
		}
	case errors.Is(err, exec.ErrDot):
		err = fmt.Errorf("is in the current folder: to run that one, write .%c%s", os.PathSeparator, program)
	case errors.Is(err, syscall.E2BIG):
		err = errors.New("the values are " + tooLargeDetail)
	case errors.Is(err, syscall.ENOEXEC):
		err = errors.New("cannot be executed: if it is a script, it needs a first line like #!/bin/sh")
	}
	return &StartError{Missing: missing, text: program + ": " + err.Error()}
}
