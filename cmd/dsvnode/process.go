package main

import (
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/identity"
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

// envOr returns the value of a variable, or otherwise if it is not set.
func envOr(name, otherwise string) string {
	if v, ok := os.LookupEnv(name); ok {
		return v
	}
	return otherwise
}

// identityFlags reads no variables: DSV_CA belongs to dsvctl, and is often set in the shell
// that starts a keeper.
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
