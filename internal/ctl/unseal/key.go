package unseal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/run"
	"github.com/dsvault/dsv/internal/ctl/terminal"
	"github.com/dsvault/dsv/internal/keys/custodian"
)

// KeySource says where a custodian's key comes from. One of File, Command and Credential is set.
type KeySource struct {
	File       string
	Command    string // a line of the shell that prints the key's file
	Credential string // the name of a systemd credential
	Cluster    string // a file that replaces the key's own description of the cluster

	CredentialDir string    // $CREDENTIALS_DIRECTORY
	Stdin         *os.File  // for Command
	Stderr        io.Writer // for Command, and for warnings
}

// keyCommandTimeout bounds a run of --key-command.
const keyCommandTimeout = time.Minute

// errKeyCommand marks a failure that may be temporary, as when a KMS starts later than this machine.
var errKeyCommand = errors.New("--key-command failed")

// Fetch fetches the key, with the cluster that it is for.
func (from KeySource) Fetch(ctx context.Context) (*custodian.Key, error) {
	k, err := from.Read(ctx)
	if err != nil {
		return nil, err
	}
	if from.Cluster != "" {
		k.Cluster, err = custodian.ReadCluster(from.Cluster)
		if err != nil {
			return nil, err
		}
	}
	if k.Cluster == nil || len(k.Cluster.Nodes) == 0 {
		return nil, dsv.Invalid("", "the key of "+k.Name+" names no cluster: "+
			"give --cluster with the file people/cluster.yaml that dsvctl init made")
	}
	return k, nil
}

// Read fetches the key alone, which need not name a cluster. It ignores Cluster.
func (from KeySource) Read(ctx context.Context) (*custodian.Key, error) {
	given := lists.Count([]string{from.File, from.Command, from.Credential}, func(s string) bool { return s != "" })
	switch {
	case given != 1:
		return nil, dsv.Invalid("", "name the key in one way: FILE, --key-command or --key-credential")
	case from.Command != "":
		return from.keyFromCommand(ctx, from.Command)
	case from.Credential != "":
		return from.keyFromCredential(from.Credential)
	}
	k, err := custodian.ReadKey(from.File)
	if err != nil {
		return nil, err
	}
	if disk.OpenToOthers(from.File) {
		output.Note(from.Stderr, "warning: %s can be read by other users: %s", from.File, disk.MakePrivateCommand(from.File))
	}
	return k, nil
}

func (from KeySource) keyFromCredential(name string) (*custodian.Key, error) {
	dir := from.CredentialDir
	switch {
	case name != filepath.Base(name):
		return nil, dsv.Invalid("", "--key-credential takes the name of a credential, not a path")
	case dir == "":
		return nil, dsv.Invalid("", "systemd has passed no credentials: give the unit LoadCredentialEncrypted="+name+
			":FILE. See docs/operate/custodians.md#unseal-automatically")
	}
	return custodian.ReadKey(filepath.Join(dir, name))
}

// keyFromCommand takes the key from what a shell command prints. Its errors never quote that output.
func (from KeySource) keyFromCommand(ctx context.Context, command string) (*custodian.Key, error) {
	defer terminal.PauseNotice(ctx)()
	ctx, cancel := context.WithTimeout(ctx, keyCommandTimeout)
	defer cancel()
	out := keyBuffer{text: make([]byte, 0, custodian.MaxFileSize)}
	defer func() { clear(out.text) }()

	cmd := run.SystemShell(ctx, command)
	cmd.Stdin = from.Stdin
	cmd.Stdout = &out
	cmd.Stderr = from.Stderr
	cmd.WaitDelay = time.Second // An agent that the command starts may keep the pipe open.
	err := cmd.Run()
	switch {
	case out.overflowed:
		return nil, dsv.Invalid("", "--key-command prints more than 1 MiB: it must print a custodian's key file")
	case ctx.Err() != nil:
		return nil, fmt.Errorf("%w: it did not end within %s", errKeyCommand, keyCommandTimeout)
	case err != nil && !errors.Is(err, exec.ErrWaitDelay):
		return nil, fmt.Errorf("%w: %w", errKeyCommand, err)
	case len(out.text) == 0: // A pipeline hides the failure of its first command.
		return nil, fmt.Errorf("%w: it printed nothing", errKeyCommand)
	}
	return custodian.ParseKey("the output of --key-command", out.text)
}

// keyBuffer never grows, so it leaves no copy of a key behind.
type keyBuffer struct {
	text       []byte
	overflowed bool
}

func (b *keyBuffer) Write(p []byte) (int, error) {
	if len(p) > cap(b.text)-len(b.text) {
		b.overflowed = true
		return 0, io.ErrShortWrite
	}
	b.text = append(b.text, p...)
	return len(p), nil
}
