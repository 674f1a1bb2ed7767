// Package vault tests Vault's API on a cluster in one process, and needs no client of Vault.
package vault
