package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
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

var interrupted = make(chan struct{})

// Interrupt ends every present and future wait for a pipe or a terminal. A program that catches signals calls it
// on the first one, because the system does not end such a wait then.
var Interrupt = sync.OnceFunc(func() { close(interrupted) })

// Read is ReadAtMost with the limit MaxSize.
func Read(name string) ([]byte, error) { return ReadAtMost(name, MaxSize) }

// ReadAtMost is ReadBytes followed by Decode. It leaves no other copy of the text in memory.
func ReadAtMost(name string, limit int64) ([]byte, error) {
	saved, err := ReadBytes(name, limit)
	defer clear(saved)
	return bytes.Clone(Decode(saved)), err
}

// ReadBytes is os.ReadFile with a limit. A regular file above it is refused unread, and any other as soon as it
// has given more. The error is then a *TooLargeError.
func ReadBytes(name string, limit int64) ([]byte, error) {
	info, err := os.Stat(name)
	switch {
	case err != nil: // Open reports the same fault in the usual words.
		return readFile(name, 0, limit)
	case info.Mode().IsRegular() && info.Size() > limit:
		return nil, &TooLargeError{name, limit}
	case info.Mode().IsRegular():
		return readFile(name, info.Size(), limit)
	}
	var content []byte
	done := make(chan error, 1)
	go func() { // Nothing can end an open of a FIFO, so after Interrupt this goroutine lasts as long as the process.
		var err error
		content, err = readFile(name, 0, limit)
		done <- err
	}()
	select {
	case err := <-done:
		return content, err
	case <-interrupted:
		return nil, ErrInterrupted
	}
}

// readFile wipes each buffer that it outgrows.
func readFile(name string, expected, limit int64) ([]byte, error) {
	f, err := os.Open(name)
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
