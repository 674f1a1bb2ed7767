// Package compat guards two promises: programs written for the latest release keep working, except for what it marks as
// deprecated, and the data of every release in release.Supported keeps opening. `make test-compat` runs it, together
// with tests/compat/upgrade, where old and new nodes serve side by side.
//
//	goapi_test.go     the exported Go API of dsv, client and the packages below it
//	openapi_test.go   routes, parameters, headers and JSON fields
//	vault_test.go     Vault's routes, and the fields of their answers
//	commands_test.go  commands and flags of dsvctl and dsvnode
//	keys_test.go      keys of dsv.yaml, of the topology and of dsvctl's files; environment variables
//	metrics_test.go   metric names and labels
//	dsvctl_test.go    the old dsvctl on new nodes, its exit codes and its JSON
//	files_test.go     dsv.yaml, the topology and the contexts that each release has written
//	data_test.go      stores, backups, key files and the directory of `dsvnode dev`
//	extended_test.go  labels, limits, roles and logins in that data
//	mounts_test.go    mounts in that data
//	protected_test.go protected prefixes, end-to-end tokens and their secrets in that data
//	rotation_test.go  the records of finished and unfinished rotations in that data
//	attached_test.go  the attachment of those records to their secrets
//	locks_test.go     locks in that data
//	issuers_test.go   end-to-end issuers in that data, and logins through them
//	trails_test.go    what moves, purges and imports leave in that data
//	accessors_test.go the accessors that the old nodes gave out
//	level_test.go     all that once the level is raised; a replay of the old log; backups from both sides of an upgrade
//	stopped_test.go   the upgrade of an old cluster whose keepers keep running
//	audit_test.go     audit logs
//	migrate_test.go   the import from release.Legacy
//	legacy_test.go    directories of release.Legacy, which are refused and left untouched
//
// If a test here fails, restore what is missing.
package compat
