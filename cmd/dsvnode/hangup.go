package main

import (
	"os"
	"os/signal"
	"syscall"
)

// hangups are the SIGHUPs that this process gets: from log rotation, a service
// manager's reload, a closed terminal. They never end it: a node or a keeper
// that ends loses what it holds in memory only.
type hangups <-chan os.Signal

// catchHangups starts to catch SIGHUP. It also ignores SIGPIPE: if the reader of the output ends, with
// the terminal or by itself, writes fail but the process goes on.
func catchHangups() hangups {
	signal.Ignore(syscall.SIGPIPE)
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGHUP)
	return c
}
