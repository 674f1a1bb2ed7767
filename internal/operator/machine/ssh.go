package machine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"time"
)

// SSH is a shell command that takes a host and a command line, as ssh does.
type SSH string

// DefaultSSH asks no questions, because several machines are reached at once.
const DefaultSSH SSH = "ssh -o BatchMode=yes -o ConnectTimeout=10"

// sharingConfig has the options with which OpenSSH keeps a connection for the next command, and notices when it is dead.
// The first value of an option counts, so the user's and the system's own settings win.
const sharingConfig = `Include ~/.ssh/config /etc/ssh/ssh_config
ControlMaster auto
ControlPath %s/%%C
ControlPersist 10
ServerAliveInterval 10
`

// sharingFlag matches what Sharing adds to a command.
var sharingFlag = regexp.MustCompile(`^ssh -F \S+/sharing\.conf`)

// Sharing returns a command that logs in to each machine once, since firewalls such as ufw limit the rate of logins.
// It puts a file and the sockets into a private folder, whose name must be short and need no quotes. Any other program
// than ssh stays as it is, and a -F of the user's comes later and wins.
func (s SSH) Sharing(folder string) (SSH, error) {
	options, isOpenSSH := strings.CutPrefix(string(s)+" ", "ssh ")
	if !isOpenSSH {
		return s, nil
	}
	file := folder + "/sharing.conf"
	if err := os.WriteFile(file, fmt.Appendf(nil, sharingConfig, folder), 0o600); err != nil {
		return s, err
	}
	return SSH(strings.TrimSpace("ssh -F " + file + " " + options)), nil
}

// AsGiven undoes Sharing.
func (s SSH) AsGiven() SSH { return SSH(sharingFlag.ReplaceAllString(string(s), "ssh")) }

const (
	remoteTime = 3 * time.Minute
	maxOutput  = 1 << 20

	// asRoot names its shell, since the login shell may be any.
	asRoot = `sh -c 'if [ "$(id -u)" = 0 ]; then exec "$@"; fi; exec sudo -n "$@"' sh`

	exitNoProgram = 127
	exitOfSSH     = 255
)

// plainWord matches what every shell passes on as it is.
var plainWord = regexp.MustCompile(`^[\w.,@+-]+$`).MatchString

// Dsvctl runs dsvctl as root on a host, and returns its standard output. After a failure, the error has its
// standard error.
func (s SSH) Dsvctl(ctx context.Context, host string, input []byte, args ...string) ([]byte, error) {
	return s.run(ctx, host, input, asRoot+" dsvctl", args...)
}

// run is stream for a short command with a small input.
func (s SSH) run(ctx context.Context, host string, input []byte, command string, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, remoteTime)
	defer cancel()
	return s.stream(ctx, host, sending(input), command, args...)
}

// sending returns the argument of stream that sends input.
func sending(input []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(input)
		return err
	}
}

// stream appends args to a command line, and runs that on a host for as long as it takes. send writes its input.
func (s SSH) stream(ctx context.Context, host string, send func(io.Writer) error, command string, args ...string) ([]byte, error) {
	for _, arg := range args {
		if !plainWord(arg) {
			return nil, fmt.Errorf("%q cannot be passed to another machine", arg)
		}
	}
	var stdout, stderr boundedOutput
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", "exec "+string(s)+` "$@"`, "sh", host, command+" "+strings.Join(args, " "))
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	cmd.WaitDelay = time.Second // The master of a shared connection keeps the pipes open.
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	sent := make(chan error, 1)
	go func() {
		defer stdin.Close()
		sent <- send(stdin)
	}()
	err = cmd.Wait() // This closes stdin, which ends send.
	sendErr := <-sent
	stoppedReading := errors.Is(sendErr, syscall.EPIPE) || errors.Is(sendErr, os.ErrClosed)
	if sendErr != nil && !stoppedReading { // The machine can only say that its input has ended.
		return stdout, sendErr
	}

	said := strings.TrimPrefix(strings.TrimSpace(string(stderr)), "dsvctl: ")
	switch code := cmd.ProcessState.ExitCode(); {
	case code == 0:
		return stdout, nil
	case ctx.Err() != nil:
		return stdout, fmt.Errorf("it has not finished: %w", ctx.Err())
	case code == exitOfSSH:
		return stdout, fmt.Errorf("%s (SSH must log in without a prompt; --ssh sets its options)", said)
	case code == exitNoProgram, strings.HasSuffix(said, ": command not found"): // For a missing program, sudo exits with 1.
		return stdout, fmt.Errorf("%s (the machine needs DSV, which dsvctl install --package gives it, and sudo unless you log in as root)", said)
	case said != "":
		return stdout, saidError{said, err}
	}
	return stdout, err
}

// saidError is what a command has said before it failed. It wraps the error with the exit code.
type saidError struct {
	said string
	exit error
}

func (e saidError) Error() string { return e.said }
func (e saidError) Unwrap() error { return e.exit }

// boundedOutput keeps the first maxOutput bytes of what a machine prints.
type boundedOutput []byte

func (b *boundedOutput) Write(p []byte) (int, error) {
	*b = append(*b, p[:min(len(p), maxOutput-len(*b))]...)
	return len(p), nil
}
