package run

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv/internal/ctl/match"
)

const (
	// After the program exits, its children may write for lingerTicks more ticks. Ticks are dropped while a slow reader
	// blocks the output, so everything that the program itself has written always gets through.
	lingerTicks = 20
	lingerTick  = 50 * time.Millisecond
	// pipeSize is the most that a pipe holds on Linux.
	pipeSize = 1 << 20
)

// runMasked is like supervise, but sends the program's output through masking pipes. The same pipes serve all restarts.
func (s *Supervisor) runMasked(ctx context.Context) (exit Exit, err error) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // A closed output is for the program to deal with.
	s.masked.add(nil, s.Note)
	running, end := context.WithCancel(context.Background())
	var copying errgroup.Group
	defer func() {
		end()
		if lost := s.awaitOutput(&copying, ctx.Done()); lost != nil && err == nil && exit.Code == 0 {
			err = fmt.Errorf("the program's output is incomplete: %w", lost)
		}
	}()
	targets := []io.Writer{s.Streams.Out, s.Streams.Err}
	if isSameFile(s.Streams.Out, s.Streams.Err) { // One pipe keeps their order.
		targets = targets[:1]
	}
	var pipes []*os.File
	for _, target := range targets {
		r, w, err := os.Pipe()
		if err != nil {
			return Exit{}, err
		}
		defer w.Close()
		pipes = append(pipes, w)
		copying.Go(func() error { return s.masked.copy(target, r, running.Done()) })
	}
	return s.supervise(Streams{In: s.Streams.In, Out: pipes[0], Err: pipes[len(pipes)-1]})
}

// awaitOutput waits until all output is copied. After an interrupt, it waits at most Grace for a reader that hangs.
func (s *Supervisor) awaitOutput(copying *errgroup.Group, interrupted <-chan struct{}) error {
	copied := make(chan error, 1)
	go func() { copied <- copying.Wait() }()
	var giveUp <-chan time.Time
	for {
		select {
		case err := <-copied:
			if errors.Is(err, syscall.EPIPE) {
				return nil
			}
			return err
		case <-interrupted:
			interrupted = nil
			giveUp = time.After(s.Grace)
		case <-giveUp:
			return errors.New("nobody reads it")
		}
	}
}

func isSameFile(a, b io.Writer) bool {
	stat := func(w io.Writer) (info os.FileInfo) {
		if file, ok := w.(*os.File); ok {
			info, _ = file.Stat()
		}
		return info
	}
	return os.SameFile(stat(a), stat(b))
}

// copy copies and masks a pipe until EOF, or until shortly after the program has exited. Then it closes the pipe.
func (m *maskedValues) copy(to io.Writer, from io.ReadCloser, ended <-chan struct{}) (err error) {
	chunks, stop := readChunks(from)
	defer stop()
	write := func(text []byte) {
		if err == nil && len(text) > 0 {
			_, err = to.Write(text)
		}
	}
	masker := match.Masker{Matcher: m.matcher.Load()}
	var tick <-chan time.Time
	for ticksLeft := lingerTicks; ticksLeft > 0 && err == nil; {
		select {
		case chunk, open := <-chunks:
			if !open {
				ticksLeft = 0
			}
			masker.Matcher = m.matcher.Load()
			write(masker.Next(chunk))
		case <-ended:
			ended = nil
			tick = time.Tick(lingerTick)
		case <-tick:
			ticksLeft--
		}
	}
	write(masker.End())
	return err
}

// readChunks reads a pipe in the background. stop closes the pipe, which unblocks a pending read.
func readChunks(pipe io.ReadCloser) (_ <-chan []byte, stop func()) {
	chunks := make(chan []byte)
	go func() {
		defer close(chunks)
		buffer := make([]byte, pipeSize)
		for {
			n, err := pipe.Read(buffer)
			if err != nil {
				return
			}
			chunks <- bytes.Clone(buffer[:n])
		}
	}()
	return chunks, func() {
		_ = pipe.Close()
		for range chunks {
		}
	}
}
