package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// Process is one process of the cluster that can be started again and again.
type Process struct {
	start func(*exec.Cmd) error
	name  string
	path  string
	args  []string
	env   []string
	dir   string
	out   string // its standard error is appended here

	mu   sync.Mutex
	cmd  *exec.Cmd
	done chan struct{}
	err  error
	from int64 // the size of out at the last start
}

// Start starts the process, which must not be running.
func (p *Process) Start() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cmd != nil {
		return fmt.Errorf("%s runs already", p.name)
	}
	out, err := os.OpenFile(p.out, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = out.Close() }()
	p.from, _ = out.Seek(0, io.SeekEnd)
	cmd := p.command()
	cmd.Dir, cmd.Stdout, cmd.Stderr = p.dir, out, out
	cmd.Env = append(os.Environ(), p.env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := p.start(cmd); err != nil {
		return err
	}
	done := make(chan struct{})
	p.cmd, p.done = cmd, done
	go func() {
		err := cmd.Wait()
		p.mu.Lock()
		p.err, p.cmd = err, nil
		p.mu.Unlock()
		close(done)
	}()
	return nil
}

// command runs a keeper as dsvkeeper, in a release that has that program.
func (p *Process) command() *exec.Cmd {
	dsvkeeper := filepath.Join(filepath.Dir(p.path), "dsvkeeper")
	if _, err := os.Stat(dsvkeeper); err == nil && p.args[0] == "keeper" {
		return exec.Command(dsvkeeper, p.args[1:]...)
	}
	return exec.Command(p.path, p.args...)
}

// Use makes later starts run the programs of another folder.
func (p *Process) Use(bin string) { p.path = filepath.Join(bin, "dsvnode") }

// AddArgs adds arguments for later starts.
func (p *Process) AddArgs(args ...string) { p.args = append(p.args, args...) }

// Setenv sets a variable for later starts.
func (p *Process) Setenv(name, value string) { p.env = append(p.env, name+"="+value) }

func (p *Process) signal(s syscall.Signal) (<-chan struct{}, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cmd == nil {
		return nil, nil
	}
	return p.done, p.cmd.Process.Signal(s)
}

func (p *Process) end(s syscall.Signal) error {
	done, err := p.signal(s)
	if done != nil {
		<-done
	}
	if errors.Is(err, os.ErrProcessDone) {
		err = nil
	}
	return err
}

// Kill sends SIGKILL, and waits for the process to exit.
func (p *Process) Kill() error { return p.end(syscall.SIGKILL) }

// Stop sends SIGTERM, and waits for the process to exit.
func (p *Process) Stop() error { return p.end(syscall.SIGTERM) }

// Pause sends SIGSTOP. It returns once every thread has stopped, which on a busy machine is some time after the signal.
func (p *Process) Pause() error {
	done, err := p.signal(syscall.SIGSTOP)
	if err != nil || done == nil {
		return err
	}
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for pid := p.PID(); !isStopped(pid); {
		select {
		case <-done:
			return nil
		case <-tick.C:
		}
	}
	return nil
}

// isStopped reports whether no thread of a process can run.
func isStopped(pid int) bool {
	tasks, err := filepath.Glob(filepath.Join("/proc", strconv.Itoa(pid), "task", "*", "stat"))
	if err != nil {
		return false
	}
	for _, task := range tasks {
		text, err := os.ReadFile(task)
		if err != nil {
			continue // the thread has ended
		}
		if state := bytes.TrimLeft(text[bytes.LastIndexByte(text, ')')+1:], " "); len(state) == 0 || state[0] != 'T' {
			return false
		}
	}
	return true
}

// Resume sends SIGCONT, so that a paused process continues.
func (p *Process) Resume() error { _, err := p.signal(syscall.SIGCONT); return err }

// Hangup is SIGHUP: the process reads its files again.
func (p *Process) Hangup() error { _, err := p.signal(syscall.SIGHUP); return err }

// Running reports whether the process exists, even if it is paused.
func (p *Process) Running() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.cmd != nil
}

// PID is its process id, 0 if it does not run.
func (p *Process) PID() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cmd == nil {
		return 0
	}
	return p.cmd.Process.Pid
}

// Exited is closed when the process that runs now has ended.
func (p *Process) Exited() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cmd == nil {
		c := make(chan struct{})
		close(c)
		return c
	}
	return p.done
}

// HasPrinted reports whether the process has ever printed these words.
func (p *Process) HasPrinted(words string) bool {
	b, _ := os.ReadFile(p.out)
	return bytes.Contains(b, []byte(words))
}

// OutputSinceStart returns what the process has printed since its last start.
func (p *Process) OutputSinceStart() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	b, _ := os.ReadFile(p.out)
	return string(b[min(p.from, int64(len(b))):])
}

// Output returns the tail of what the process has printed.
func (p *Process) Output() string {
	b, err := os.ReadFile(p.out)
	if err != nil {
		return err.Error()
	}
	const most = 4096
	if len(b) > most {
		b = b[bytes.IndexByte(b[len(b)-most:], '\n')+1+len(b)-most:]
	}
	return string(b)
}
