package machine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"time"
)

// SSH is a shell command that takes a host and a command line, as ssh does.
type SSH string

// DefaultSSH asks no questions, because several machines are reached at once.
const DefaultSSH SSH = "ssh -o BatchMode=yes -o ConnectTimeout=10"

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

// run appends args to a command line, and runs that on a host.
func (s SSH) run(ctx context.Context, host string, input []byte, command string, args ...string) ([]byte, error) {
	for _, arg := range args {
		if !plainWord(arg) {
			return nil, fmt.Errorf("%q cannot be passed to another machine", arg)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, remoteTime)
	defer cancel()
	var stdout, stderr boundedOutput
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", "exec "+string(s)+` "$@"`, "sh", host, command+" "+strings.Join(args, " "))
	cmd.Stdin = bytes.NewReader(input)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	cmd.WaitDelay = time.Second // The master of a shared connection keeps the pipes open.
	err := cmd.Run()

	said := strings.TrimPrefix(strings.TrimSpace(string(stderr)), "dsvctl: ")
	switch code := cmd.ProcessState.ExitCode(); {
	case code == 0:
		return stdout, nil
	case ctx.Err() != nil:
		return stdout, fmt.Errorf("it has not finished: %w", ctx.Err())
	case code == exitOfSSH:
		return stdout, fmt.Errorf("%s (SSH must log in without a question; --ssh sets its options)", said)
	case code == exitNoProgram:
		return stdout, fmt.Errorf("%s (the machine needs the package of DSV, and sudo unless you log in as root)", said)
	case said != "":
		return stdout, errors.New(said)
	}
	return stdout, err
}

// boundedOutput keeps the first maxOutput bytes of what a machine prints.
type boundedOutput []byte

func (b *boundedOutput) Write(p []byte) (int, error) {
	*b = append(*b, p[:min(len(p), maxOutput-len(*b))]...)
	return len(p), nil
}
