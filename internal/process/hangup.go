package process

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
)

// Hangups delivers the SIGHUPs that this process gets from log rotation, a service manager's reload or a closed
// terminal. They never stop the process, because a node or a keeper would lose what it holds only in memory.
type Hangups <-chan os.Signal

// CatchHangups starts to catch SIGHUP. It also ignores SIGPIPE, so that the process keeps running if the terminal or
// the program that reads its output goes away.
func CatchHangups() Hangups {
	signal.Ignore(syscall.SIGPIPE)
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGHUP)
	return c
}

// OnHangup calls reload at each SIGHUP until ctx ends.
func OnHangup(ctx context.Context, hangups Hangups, log *slog.Logger, reload func() error) {
	for {
		select {
		case <-hangups:
			if err := reload(); err != nil {
				log.Error("SIGHUP received: what has a fault was not reloaded and stays as it was", "err", err)
			} else {
				log.Info("SIGHUP received: the files were read again")
			}
		case <-ctx.Done():
			return
		}
	}
}
