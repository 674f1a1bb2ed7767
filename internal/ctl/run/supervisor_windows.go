package run

import (
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"

	"golang.org/x/sys/windows"
	"golang.org/x/term"
)

// programSignals stand for Ctrl-C, Ctrl-Break and the closing of the console. The console sends them to the program too.
func programSignals() []os.Signal { return []os.Signal{os.Interrupt, syscall.SIGTERM} }

// Raise does nothing, since no signal ends a program here.
func (Exit) Raise() {}

// Witness does nothing, since dsvctl forwards no signal here.
func Witness(io.Reader, io.Writer) error { return nil }

// SignalNamed returns 0, since Windows has no signals to send.
func SignalNamed(string) syscall.Signal { return 0 }

// sharedTerminal is the console of dsvctl and its program.
type sharedTerminal struct {
	mode *term.State // before the program started; nil without a console
}

func openSharedTerminal() *sharedTerminal {
	mode, _ := term.GetState(int(windows.Stdin))
	return &sharedTerminal{mode}
}

func (*sharedTerminal) close() {}

// reclaim restores the console's mode, which a killed program had no time to do.
func (t *sharedTerminal) reclaim() {
	if t.mode != nil {
		_ = term.Restore(int(windows.Stdin), t.mode)
	}
}

// runOnce starts the child and waits for it to exit. An error means that it did not start. A restart kills the child at
// once: Windows can ask it to exit only if it has its own process group, and Ctrl-C does not reach such a group.
func (s *Supervisor) runOnce(child *exec.Cmd) (_ Exit, restart bool, _ error) {
	if err := wrapBatchFile(child); err != nil {
		return Exit{}, false, err
	}
	tree, err := newJob()
	if err != nil {
		return Exit{}, false, err
	}
	defer tree.release()
	if err := tree.start(child); err != nil {
		return Exit{}, false, err
	}
	ended := make(chan error, 1)
	go func() { ended <- child.Wait() }()

	changes := s.Changes
	var resume <-chan time.Time
	for {
		select {
		case <-s.signals: // A program that is shutting down must not be restarted.
			changes = nil
			resume = time.After(s.Grace)
		case <-resume:
			changes = s.Changes
		case s.Inputs = <-changes:
			s.Note(restartNote)
			_ = tree.kill()
			<-ended
			tree.awaitEmpty(s.Grace)
			s.tty.reclaim()
			return Exit{Code: child.ProcessState.ExitCode()}, len(s.signals) == 0, nil
		case <-ended:
			return Exit{Code: child.ProcessState.ExitCode()}, false, nil
		}
	}
}
