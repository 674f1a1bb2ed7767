//go:build unix

package run

import (
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A terminal sends its signals to a whole process group, so the program has them already, and a second Ctrl-C would
// make many programs skip their clean-up. The same signal from kill reaches dsvctl alone. Go does not tell who sent a
// signal, so dsvctl keeps an idle process in its group, the witness, and asks whether that one has got the signal too.

// terminalSignals are the signals that a terminal or its shell sends to a process group.
var terminalSignals = []os.Signal{unix.SIGINT, unix.SIGQUIT, unix.SIGTSTP, unix.SIGCONT, unix.SIGHUP, unix.SIGWINCH}

const (
	// witnessWait is how long the witness waits for a signal that it is asked about.
	witnessWait = 50 * time.Millisecond
	// witnessTimeout limits the wait for an answer, and how long the witness remembers a signal.
	witnessTimeout = 2 * time.Second
)

// witness is the handle of that process. A question is the number of a signal, and the answer is that number or 0.
type witness struct {
	cmd       *exec.Cmd
	questions io.WriteCloser
	answers   *os.File
}

// startWitness returns nil if the process cannot start.
func startWitness() *witness {
	cmd, err := selfCommand(WitnessCommand)
	if err != nil {
		return nil
	}
	answers, output, err := os.Pipe()
	if err != nil {
		return nil
	}
	defer output.Close()
	cmd.Stdout = output
	questions, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		_ = answers.Close()
		return nil
	}
	return &witness{cmd, questions, answers}
}

// saw reports whether the witness has got a signal. After an error, it must not be asked again.
func (w *witness) saw(sig syscall.Signal) (bool, error) {
	message := []byte{byte(sig)}
	if _, err := w.questions.Write(message); err != nil {
		return false, err
	}
	_ = w.answers.SetReadDeadline(time.Now().Add(witnessTimeout))
	_, err := w.answers.Read(message)
	return message[0] != 0, err
}

func (w *witness) stop() {
	_ = w.cmd.Process.Kill()
	_ = w.cmd.Wait()
	_ = w.answers.Close()
}

// Witness is the process that dsvctl asks about signals. It returns at the end of the questions.
func Witness(questions io.Reader, answers io.Writer) error {
	signals := make(chan os.Signal, 16)
	signal.Notify(signals, terminalSignals...)
	signal.Ignore(unix.SIGTERM, unix.SIGTTIN, unix.SIGTTOU)
	_ = os.WriteFile("/proc/self/comm", []byte("dsv-witness"), 0) // So pkill dsvctl does not look like a terminal.

	seen := map[os.Signal]chan time.Time{}
	for _, sig := range terminalSignals {
		seen[sig] = make(chan time.Time, cap(signals))
	}
	go func() { // It ends with the process.
		for sig := range signals {
			select {
			case seen[sig] <- time.Now():
			default:
			}
		}
	}()
	for message := []byte{0}; ; {
		if _, err := io.ReadFull(questions, message); err != nil {
			return nil
		}
		if !takeRecent(seen[syscall.Signal(message[0])]) {
			message[0] = 0
		}
		if _, err := answers.Write(message); err != nil {
			return err
		}
	}
}

// takeRecent takes one arrival of a signal. It drops old ones, which remain if dsvctl has seen two signals as one.
func takeRecent(arrivals <-chan time.Time) bool {
	for timeout := time.After(witnessWait); ; {
		select {
		case at := <-arrivals:
			if time.Since(at) < witnessTimeout {
				return true
			}
		case <-timeout:
			if len(arrivals) == 0 {
				return false
			}
		}
	}
}

// sentToGroup reports whether the whole process group has got a signal that dsvctl has received.
// If the witness has failed, it assumes that of Ctrl-C and Ctrl-\ in the foreground.
func (t *sharedTerminal) sentToGroup(sig os.Signal) bool {
	if !slices.Contains(terminalSignals, sig) {
		return false
	}
	if t.witness != nil {
		saw, err := t.witness.saw(sig.(syscall.Signal))
		if err == nil {
			return saw
		}
		t.witness.stop()
		t.witness = nil
	}
	return isInterrupt(sig) && t.isForeground()
}
