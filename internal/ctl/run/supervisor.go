package run

import (
	"context"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"github.com/dsvault/dsv/internal/ctl/output"
)

// Supervisor runs a program as a child of dsvctl.
// That is needed under --watch or --mask, while the program has secret files, and on Windows.
type Supervisor struct {
	Program Program
	Streams Streams
	Inputs  Inputs
	Changes <-chan Inputs  // nil without --watch
	Reload  syscall.Signal // that the program gets after a change; 0 restarts it
	Grace   time.Duration  // between SIGTERM and SIGKILL in a restart
	Mask    bool           // replace the secrets in the output
	Note    output.NoteFunc

	signals chan os.Signal
	tty     *sharedTerminal
	masked  maskedValues
}

// WitnessCommand is the command of this program that must call [Witness].
const WitnessCommand = "witness-signals"

const restartNote = "dsvctl: a secret has changed; restarting the program"

// Run runs the program until it exits, by itself or after a forwarded signal.
func (s *Supervisor) Run(ctx context.Context) (Exit, error) {
	s.signals = make(chan os.Signal, 16)
	for _, sig := range programSignals() {
		if !signal.Ignored(sig) {
			signal.Notify(s.signals, sig)
		}
	}
	if err := ctx.Err(); err != nil {
		return Exit{}, err
	}
	s.tty = openSharedTerminal()
	defer s.tty.close()
	if s.Mask {
		return s.runMasked(ctx)
	}
	return s.supervise(s.Streams)
}

// prepareInputs registers the current secrets for masking, and writes their files.
func (s *Supervisor) prepareInputs() error {
	if s.Mask {
		s.masked.add(s.Inputs.secrets, s.Note)
	}
	return writeFiles(s.Inputs.files)
}

// supervise runs the program, and starts it again for each restart.
func (s *Supervisor) supervise(streams Streams) (Exit, error) {
	for {
		if err := s.prepareInputs(); err != nil {
			return Exit{}, err
		}
		cmd := &exec.Cmd{Path: s.Program.path, Args: s.Program.argv, Env: s.Inputs.env}
		streams.connect(cmd)
		exit, restart, err := s.runOnce(cmd)
		if err != nil {
			return Exit{}, newStartError(s.Program.argv[0], err)
		}
		if !restart {
			return exit, nil
		}
	}
}
