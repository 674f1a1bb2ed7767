package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/dsvault/dsv/internal/cli/waiting"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/people"
)

// keySource says where a custodian's key comes from. One of file, command and credential is set.
type keySource struct {
	file       string
	command    string
	credential string
	cluster    string // a file that replaces the key's own description of the cluster
}

// keyCommandTime bounds a run of --key-command.
const keyCommandTime = time.Minute

// errKeyCommand marks a failure that may pass, as when a KMS starts later than this machine.
var errKeyCommand = errors.New("--key-command failed")

// personKey fetches the key, with the cluster that it is for.
func (a *app) personKey(ctx context.Context, from keySource) (*people.Key, error) {
	k, err := a.fetchKey(ctx, from)
	if err != nil {
		return nil, err
	}
	if from.cluster != "" {
		k.Cluster, err = people.ReadCluster(from.cluster)
		if err != nil {
			return nil, err
		}
	}
	if k.Cluster == nil || len(k.Cluster.Nodes) == 0 {
		return nil, usage("the key of " + k.Name + " names no cluster: " +
			"give --cluster with the file people/cluster.yaml that dsvctl init made")
	}
	return k, nil
}

func (a *app) fetchKey(ctx context.Context, from keySource) (*people.Key, error) {
	given := lists.Count([]string{from.file, from.command, from.credential}, func(s string) bool { return s != "" })
	switch {
	case given != 1:
		return nil, usage("name the key in one way: FILE, --key-command or --key-credential")
	case from.command != "":
		return a.keyFromCommand(ctx, from.command)
	case from.credential != "":
		return a.keyFromCredential(from.credential)
	}
	k, err := people.ReadKey(from.file)
	if err != nil {
		return nil, err
	}
	if info, err := os.Stat(from.file); err == nil && info.Mode().Perm()&0o077 != 0 {
		a.note("warning: %s may be read by others than its owner: chmod 600", from.file)
	}
	return k, nil
}

func (a *app) keyFromCredential(name string) (*people.Key, error) {
	dir := a.getenv("CREDENTIALS_DIRECTORY")
	switch {
	case name != filepath.Base(name):
		return nil, usage("--key-credential takes the name of a credential, not a path")
	case dir == "":
		return nil, usage("systemd has passed no credentials: give the unit LoadCredentialEncrypted=" + name +
			":FILE. See docs/operate/auto-unseal.md")
	}
	return people.ReadKey(filepath.Join(dir, name))
}

// keyFromCommand takes the key from what a shell command prints. Its errors never quote that output.
func (a *app) keyFromCommand(ctx context.Context, command string) (*people.Key, error) {
	defer waiting.Pause(ctx)()
	ctx, cancel := context.WithTimeout(ctx, keyCommandTime)
	defer cancel()
	out := keyBuffer{text: make([]byte, 0, people.MaxFile)}
	defer func() { clear(out.text) }()

	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", command)
	cmd.Stdin = a.stdin
	cmd.Stdout = &out
	cmd.Stderr = a.stderr
	cmd.WaitDelay = time.Second // An agent that the command starts may keep the pipe open.
	err := cmd.Run()
	switch {
	case out.overflowed:
		return nil, usage("--key-command prints more than 1 MiB: it must print a custodian's key file")
	case ctx.Err() != nil:
		return nil, fmt.Errorf("%w: it did not end within %s", errKeyCommand, keyCommandTime)
	case err != nil && !errors.Is(err, exec.ErrWaitDelay):
		return nil, fmt.Errorf("%w: %w", errKeyCommand, err)
	case len(out.text) == 0: // A pipeline hides the failure of its first command.
		return nil, fmt.Errorf("%w: it printed nothing", errKeyCommand)
	}
	return people.ParseKey("the output of --key-command", out.text)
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
