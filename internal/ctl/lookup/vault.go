package lookup

import (
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/migrate/vault"
)

// VaultClient returns a client of the Vault server that the environment names, as the source of an import.
func VaultClient(a *cmdutil.App) (*vault.Client, error) {
	return vault.FromEnv(vault.Config{Getenv: a.Getenv, OwnAddrs: a.Settings.Addr, OwnCA: a.Settings.CA, RetryTimeout: a.Settings.Timeout, Note: a.Note})
}
