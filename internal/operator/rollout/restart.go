package rollout

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/operator/bundle"
)

// restart restarts a process once the cluster can do without it, and waits until the cluster has it back.
func (u *Update) restart(ctx context.Context, p *process) error {
	var stopping dsv.NodeID
	if p.Role == bundle.Node {
		stopping = p.ID.NodeID()
	}
	if err := u.awaitSpare(ctx, p.Role, stopping); err != nil {
		return fmt.Errorf("%s on %s was not restarted, because %w", p.Who(), p.on.host, err)
	}
	if err := u.Machines.Restart(ctx, p.on.host, p.Role); err != nil {
		return fmt.Errorf("%s on %s was not restarted: %w", p.Who(), p.on.host, err)
	}

	waiting, stopWaiting := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	var exited bool
	watcher.Go(func() {
		exited = u.awaitExit(waiting, p)
		stopWaiting()
	})
	err := u.awaitSpare(waiting, p.Role, "")
	stopWaiting()
	watcher.Wait()
	switch {
	case exited:
		return fmt.Errorf("%s on %s has exited after its restart.%s", p.Who(), p.on.host, u.lastLogLines(ctx, p))
	case err != nil:
		return fmt.Errorf("%s on %s has restarted, but %w.%s", p.Who(), p.on.host, err, u.lastLogLines(ctx, p))
	}
	return nil
}

// awaitSpare waits until the cluster can do without a process of a role. If that is a node, stopping names it.
func (u *Update) awaitSpare(ctx context.Context, role bundle.Role, stopping dsv.NodeID) error {
	return u.within(ctx, func(ctx context.Context) error {
		if role == bundle.Broker {
			if err := u.Kafka.AwaitInSync(ctx); err != nil {
				return fmt.Errorf("the brokers are not in sync: %w", err)
			}
		}
		return u.awaitSettled(ctx, stopping)
	})
}

// awaitExit returns true if a process exits before ctx ends. Otherwise a process that systemd starts again and again
// would be waited for in vain, or pass for healthy between two of its exits.
func (u *Update) awaitExit(ctx context.Context, p *process) bool {
	invocation := ""
	for {
		if state, err := u.Machines.Survey(ctx, p.on.host); err == nil {
			now := state.Processes[p.Role]
			if !now.Runs() || invocation != "" && now.Invocation != invocation {
				return true
			}
			invocation = now.Invocation
		}
		if !sleep.For(ctx, 2*pollInterval) {
			return false
		}
	}
}

func (u *Update) lastLogLines(ctx context.Context, p *process) string {
	lines, err := u.Installer.LastLogLines(ctx, p.on.host, p.Role)
	if err != nil || lines == "" {
		return ""
	}
	return " Its log ends with:\n  " + strings.ReplaceAll(lines, "\n", "\n  ")
}
