package main

import (
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// hangups delivers the SIGHUPs that this process gets from log rotation, a service manager's reload or a closed
// terminal. They never stop the process, because a node or a keeper would lose what it holds only in memory.
type hangups <-chan os.Signal

// catchHangups starts to catch SIGHUP. It also ignores SIGPIPE, so that the process keeps running if the terminal or
// the program that reads its output goes away.
func catchHangups() hangups {
	signal.Ignore(syscall.SIGPIPE)
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGHUP)
	return c
}

// envOr returns the value of an environment variable, or fallback if it is not set.
func envOr(name, fallback string) string {
	if v, ok := os.LookupEnv(name); ok {
		return v
	}
	return fallback
}

// identityFlags adds the flags for the TLS files. They take no defaults from the environment, because DSV_CA belongs to
// dsvctl and is often set in the shell that starts a keeper.
func identityFlags(c *cobra.Command, f *identity.Files) {
	c.Flags().StringVar(&f.CA, "ca", f.CA, "certificate of the CA (PEM)")
	c.Flags().StringVar(&f.Cert, "cert", f.Cert, "certificate (PEM)")
	c.Flags().StringVar(&f.Key, "key", f.Key, "private key (PEM, mode 0600)")
}

func metricsFlag(c *cobra.Command, address *string, variable string) {
	c.Flags().StringVar(address, "metrics-listen", envOr(variable, ""),
		"address at which to serve /metrics, in plain HTTP and without a token (default: none)")
}

func telemetryFlags(c *cobra.Command, t *config.TelemetryConfig) {
	c.Flags().StringVar(&t.LogLevel, "log-level", envOr("DSV_LOG_LEVEL", t.LogLevel), "debug, info, warn or error")
	c.Flags().StringVar(&t.LogFormat, "log-format", envOr("DSV_LOG_FORMAT", t.LogFormat), "json or text")
}
