package process

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/address"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// Config is the configuration of a process that has no file for it: a keeper, or the embedded broker.
type Config struct {
	// Role is the role that the certificate must have. It is also part of the names of the metrics.
	Role   identity.Role
	Listen string
	// MetricsListen is the address at which to serve metrics, or "" for none.
	MetricsListen string
	// Identity names the certificate files, or is identity.WorkloadAPI.
	Identity identity.Files
	Log      Log
}

// DefaultConfig returns the configuration of a process whose certificate files lie in /etc/dsv.
func DefaultConfig(role identity.Role, listen string) Config {
	return Config{
		Role:     role,
		Listen:   listen,
		Identity: identity.Files{CA: "/etc/dsv/ca.crt", Cert: "/etc/dsv/tls.crt", Key: "/etc/dsv/tls.key"},
		Log:      Log{Level: "info", Format: "json"},
	}
}

// EnvOr returns the value of an environment variable, or fallback if it is not set.
func EnvOr(name, fallback string) string {
	if v, ok := os.LookupEnv(name); ok {
		return v
	}
	return fallback
}

// AddFlags adds the flags that set c. The two variables override the defaults of --listen and --metrics-listen.
func (c *Config) AddFlags(flags *pflag.FlagSet, listenVar, metricsVar string) {
	flags.StringVar(&c.Listen, "listen", EnvOr(listenVar, c.Listen), "address to listen on")
	flags.StringVar(&c.MetricsListen, "metrics-listen", os.Getenv(metricsVar),
		"address at which to serve /metrics, in plain HTTP and without a token (default: none)")
	// These have no variables, because DSV_CA belongs to dsvctl and is often set in the shell that starts a keeper.
	flags.StringVar(&c.Identity.CA, "ca", c.Identity.CA, "certificate of the CA (PEM)")
	flags.StringVar(&c.Identity.Cert, "cert", c.Identity.Cert, "certificate (PEM)")
	flags.StringVar(&c.Identity.Key, "key", c.Identity.Key, "private key (PEM, mode 0600)")
	c.Log.AddFlags(flags)
}

// Check checks all of c but the identity. Its error is of KindInvalid, and has one line for each fault.
func (c Config) Check() error {
	return errors.Join(
		FlagFault("listen", address.CheckListen(c.Listen)),
		FlagFault("metrics-listen", c.checkMetricsListen()),
		FlagFault("log-level", oneOf(c.Log.Level, "debug", "info", "warn", "error")),
		FlagFault("log-format", oneOf(c.Log.Format, "json", "text")),
	)
}

func (c Config) checkMetricsListen() error {
	if c.MetricsListen == "" {
		return nil
	}
	if address.Overlap(c.MetricsListen, c.Listen) {
		return fmt.Errorf("%q is taken by --listen (%q): use another port", c.MetricsListen, c.Listen)
	}
	return address.CheckListen(c.MetricsListen)
}

func oneOf(word string, words ...string) error {
	if !slices.Contains(words, word) {
		return fmt.Errorf("%q must be one of %s", word, strings.Join(words, ", "))
	}
	return nil
}

// LoadIdentity reads the certificate files, which may have any name of c.Role. Its error is of KindInvalid.
func (c Config) LoadIdentity() (*identity.Identity, error) {
	id, err := identity.Load(c.Identity)
	if err != nil {
		return nil, dsv.Invalid("", err.Error())
	}
	if id.ID().Role != c.Role {
		return nil, FlagFault("cert", fmt.Errorf("is the certificate of %s: use that of a %s", id.ID(), c.Role))
	}
	return id, nil
}

// FlagFault returns an error of KindInvalid which says that err is wrong with a flag, or nil if err is nil.
func FlagFault(flag string, err error) error {
	if err == nil {
		return nil
	}
	return dsv.Invalid("--"+flag, err.Error())
}
