package textfile

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
)

// MaxSize is the limit for files of settings, keys, tokens and certificates.
const MaxSize = 4 << 20

// TooLargeError says that a file has more than Limit bytes.
type TooLargeError struct {
	Name  string
	Limit int64
}

func (e *TooLargeError) Error() string {
	size := fmt.Sprintf("%d bytes", e.Limit)
	switch {
	case e.Limit%(1<<20) == 0:
		size = fmt.Sprintf("%d MiB", e.Limit>>20)
	case e.Limit%(1<<10) == 0:
		size = fmt.Sprintf("%d KiB", e.Limit>>10)
	}
	return e.Name + " is larger than " + size
}

// ErrInterrupted says that Interrupt has ended the wait for a file.
var ErrInterrupted = errors.New("interrupted")

// running is canceled by Interrupt. It is global to the process, as signals are.
var running, interrupt = context.WithCancel(context.Background())

// Interrupt ends every present and future wait for a pipe or a terminal. A program that catches signals calls it
// on the first one, because the system does not end such a wait then.
func Interrupt() { interrupt() }

// await runs wait, and abandons it after Interrupt, since nothing can interrupt the opening of a FIFO.
func await[T any](wait func() (T, error)) (T, error) {
	var result, none T
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = wait()
		done <- err
	}()
	select {
	case err := <-done:
		return result, err
	case <-running.Done():
		return none, ErrInterrupted
	}
}

// Open is os.Open for a file that is read as a stream, and that may be a pipe.
func Open(name string) (io.ReadCloser, error) {
	info, err := os.Stat(name)
	if err != nil || info.Mode().IsRegular() {
		return os.Open(name)
	}
	f, err := await(func() (*os.File, error) { return os.Open(name) })
	if err != nil {
		return nil, err
	}
	return pipe{f}, nil
}

// pipe is a file whose reads Interrupt ends.
type pipe struct{ file *os.File }

func (p pipe) Read(into []byte) (int, error) {
	own := make([]byte, min(len(into), 64<<10)) // A read that is left behind must not write to the caller's memory.
	n, err := await(func() (int, error) { return p.file.Read(own) })
	copy(into, own[:n])
	clear(own[:n])
	return n, err
}

func (p pipe) Close() error { return p.file.Close() }

// Read is ReadAtMost with the limit MaxSize.
func Read(name string) ([]byte, error) { return ReadAtMost(name, MaxSize) }

// ReadAtMost is ReadBytes followed by Decode, but refuses what ToUTF8 does. It leaves no other copy of the text in memory.
func ReadAtMost(name string, limit int64) ([]byte, error) {
	saved, err := ReadBytes(name, limit)
	if err != nil {
		return nil, err
	}
	defer clear(saved)
	text, err := ToUTF8(saved)
	if err != nil {
		return nil, fmt.Errorf("%s %w", name, err)
	}
	defer clear(text)
	return bytes.Clone(bytes.TrimPrefix(text, []byte(byteOrderMark))), nil
}

// ReadBytes is os.ReadFile with a limit. A regular file above it is refused unread, and any other as soon as it
// has given more. The error is then a *TooLargeError. It wipes each buffer that it outgrows.
func ReadBytes(name string, limit int64) ([]byte, error) {
	var expected int64
	if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
		expected = info.Size()
	}
	if expected > limit {
		return nil, &TooLargeError{name, limit}
	}
	f, err := Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content := make([]byte, 0, max(expected+1, 512))
	for {
		n, err := f.Read(content[len(content):cap(content)])
		content = content[:len(content)+n]
		if int64(len(content)) > limit {
			err = &TooLargeError{name, limit}
		}
		if err == io.EOF {
			return content, nil
		}
		if err != nil {
			clear(content)
			return nil, err
		}
		if len(content) == cap(content) {
			full := content
			content = append(make([]byte, 0, min(2*int64(len(full)), limit+1)), full...)
			clear(full)
		}
	}
}
