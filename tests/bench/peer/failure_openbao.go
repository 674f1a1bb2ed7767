package main

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/dsvault/dsv/internal/base/sleep"
)

// leader returns the index of the active node.
func (b *openBao) leader() int { return slices.Index(b.addrs, b.system.addrs[0]) }

func (b *openBao) inject(f fault) (heal func(context.Context) error, err error) {
	node := b.leader()
	signal := syscall.SIGKILL
	if f == pause {
		signal = syscall.SIGSTOP
	}
	heal = func(ctx context.Context) error {
		if err := b.revive(ctx, node, f); err != nil {
			return err
		}
		return b.awaitRejoin(ctx, node)
	}
	return heal, b.servers[node].Process.Signal(signal)
}

func (b *openBao) revive(ctx context.Context, node int, f fault) error {
	old := b.servers[node]
	if f == pause {
		return old.Process.Signal(syscall.SIGCONT)
	}
	_ = old.Wait() // It reports the kill.
	server, err := startBaoNode(b.program, old.Dir, (*exec.Cmd).Start)
	if err != nil {
		return err
	}
	b.servers[node] = server
	b.system.nodes[node] = server.Process.Pid
	_, err = baoCall{b.addrs[node], "POST", "sys/unseal", b.unseal, nil}.await(ctx, b.system)
	return err
}

// awaitRejoin waits until the node has caught up with another one, and points new clients to the leader.
func (b *openBao) awaitRejoin(ctx context.Context, node int) error {
	other, err := baoCall{b.addrs[(node+1)%raftNodes], "GET", "sys/leader", nil, nil}.await(ctx, b.system)
	if err != nil {
		return err
	}
	caughtUp := func(a baoAnswer) bool { return a.Leader != "" && a.Applied >= other.Applied }
	rejoined, err := baoCall{b.addrs[node], "GET", "sys/leader", nil, caughtUp}.await(ctx, b.system)
	if err != nil {
		return err
	}
	b.system.addrs = []string{strings.TrimPrefix(rejoined.Leader, "https://")}
	return nil
}

func (b *openBao) newClient() (failoverClient, error) { return &baoClient{bao: b, at: b.leader()}, nil }

// baoTimeout is how long a client waits for one node. It is short, so that the pause is OpenBao's and not the client's.
const baoTimeout = 200 * time.Millisecond

// baoClient goes round the nodes, and stays with the one that answers.
type baoClient struct {
	bao  *openBao
	at   int
	conn *conn // nil after a failure
}

func (c *baoClient) get(ctx context.Context, path string) error {
	return c.repeat(ctx, func() error { return c.conn.get(path) })
}

func (c *baoClient) put(ctx context.Context, path string) error {
	return c.repeat(ctx, func() error { return c.conn.store(path) })
}

func (c *baoClient) repeat(ctx context.Context, call func() error) error {
	for {
		err := c.connect(ctx)
		if err == nil {
			err = call()
		}
		if err == nil {
			return nil
		}
		c.close()
		c.at = (c.at + 1) % raftNodes
		if !sleep.For(ctx, thinkTime) {
			return fmt.Errorf("no node answers: %w", err)
		}
	}
}

func (c *baoClient) connect(ctx context.Context) (err error) {
	if c.conn != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, baoTimeout)
	defer cancel()
	if c.conn, err = c.bao.system.dial(ctx, c.bao.addrs[c.at]); err != nil {
		return err
	}
	c.conn.timeout = baoTimeout
	return nil
}

func (c *baoClient) close() {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}
