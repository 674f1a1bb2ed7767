package main

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/node"
)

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

func telemetryFlags(c *cobra.Command, t *node.TelemetryConfig) {
	c.Flags().StringVar(&t.LogLevel, "log-level", envOr("DSV_LOG_LEVEL", t.LogLevel), "debug, info, warn or error")
	c.Flags().StringVar(&t.LogFormat, "log-format", envOr("DSV_LOG_FORMAT", t.LogFormat), "json or text")
}
