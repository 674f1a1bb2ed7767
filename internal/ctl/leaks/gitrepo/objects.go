package gitrepo

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strconv"
	"strings"
)

// These are the types of objects.
const (
	Blob   = "blob"
	Tree   = "tree"
	Commit = "commit"
)

// Object is an object whose content can be read until the next one is asked for.
type Object struct {
	ID, Type string
	Size     int64
	Content  *bufio.Reader
}

// batch is a running git cat-file --batch.
type batch struct {
	cmd      *exec.Cmd
	stderr   *bytes.Buffer
	requests io.WriteCloser
	answers  *bufio.Reader
	rest     io.LimitedReader // of the last object
	content  *bufio.Reader
}

func (r *Repo) startBatch(args ...string) (b *batch, err error) {
	b = &batch{content: bufio.NewReader(nil)}
	b.cmd, b.stderr = r.command(append([]string{"cat-file", "--batch"}, args...)...)
	if b.requests, err = b.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	answers, err := b.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	b.answers = bufio.NewReaderSize(answers, 64<<10)
	return b, failure(b.cmd.Start(), new(bytes.Buffer))
}

// missingError is the ID of an object that git cannot read.
type missingError string

func (id missingError) Error() string {
	return "the object " + string(id) + " is missing or damaged: fetch it, or run git fsck"
}

// next reads the header of the next object. After the last one, it returns io.EOF.
func (b *batch) next() (Object, error) {
	header, err := b.answers.ReadString('\n')
	if err != nil {
		return Object{}, err
	}
	fields := strings.Fields(header)
	if len(fields) == 2 {
		return Object{}, missingError(fields[0])
	}
	if len(fields) != 3 {
		return Object{}, errors.New("git cat-file gave output in an unknown format")
	}
	size, err := strconv.ParseInt(fields[2], 10, 64)
	b.rest = io.LimitedReader{R: b.answers, N: size}
	b.content.Reset(&b.rest)
	return Object{fields[0], fields[1], size, b.content}, err
}

// finish consumes what is left of an object, and the line end after it.
func (b *batch) finish() error {
	if _, err := io.CopyN(io.Discard, b.answers, b.rest.N+1); err != nil {
		return errors.New("git has stopped in the middle of an object")
	}
	return nil
}

// stop ends git, and returns its own error in preference to cause.
func (b *batch) stop(cause error) error {
	_ = b.requests.Close()
	if cause != nil {
		_ = b.cmd.Process.Kill()
	}
	if err := b.cmd.Wait(); cause == nil {
		cause = err
	}
	return failure(cause, b.stderr)
}

// Each visits every object, whether or not anything refers to it.
func (r *Repo) Each(visit func(Object)) error {
	b, err := r.startBatch("--batch-all-objects", "--unordered", "--buffer")
	if err != nil {
		return err
	}
	var missing error
	for err == nil {
		var object Object
		object, err = b.next()
		if _, isMissing := errors.AsType[missingError](err); isMissing {
			missing, err = err, nil
		} else if err == nil {
			visit(object)
			err = b.finish()
		}
	}
	if err == io.EOF {
		err = missing
	}
	return b.stop(err)
}

// Read visits one object. visit must not call Read.
func (r *Repo) Read(id string, visit func(Object)) (err error) {
	if r.reader == nil {
		if r.reader, err = r.startBatch(); err != nil {
			r.reader = nil
			return err
		}
	}
	_, _ = fmt.Fprintln(r.reader.requests, id) // If git has ended, the answer is missing too.
	object, err := r.reader.next()
	if _, isMissing := errors.AsType[missingError](err); isMissing {
		return err
	}
	if err == nil {
		visit(object)
		err = r.reader.finish()
	}
	if err != nil {
		err = r.reader.stop(err)
		r.reader = nil
	}
	return err
}

// Close ends the git that Read has started.
func (r *Repo) Close() {
	if r.reader != nil {
		_ = r.reader.stop(nil) // Read has returned the errors that matter.
	}
}

// Entry is a name in a tree.
type Entry struct {
	Mode, Name, ID string
}

// IsTree reports whether the entry is a folder.
func (e Entry) IsTree() bool { return strings.TrimLeft(e.Mode, "0") == "40000" }

// IsSubmodule reports whether the entry names a commit of another repository.
func (e Entry) IsSubmodule() bool { return e.Mode == "160000" }

// Entries reads a tree.
func (o Object) Entries() (entries []Entry, _ error) {
	id := make([]byte, len(o.ID)/2)
	for {
		text, err := o.Content.ReadString(0)
		if err == io.EOF && text == "" {
			return entries, nil
		}
		if _, err := io.ReadFull(o.Content, id); err != nil {
			return entries, missingError(o.ID)
		}
		mode, name, _ := strings.Cut(strings.TrimSuffix(text, "\x00"), " ")
		entries = append(entries, Entry{mode, name, hex.EncodeToString(id)})
	}
}

// Root returns the tree of a commit, and consumes nothing.
func (o Object) Root() string {
	line, _ := o.Content.Peek(len("tree ") + len(o.ID))
	id, err := hex.DecodeString(strings.TrimPrefix(string(line), "tree "))
	if err != nil {
		return ""
	}
	return hex.EncodeToString(id)
}
