// Package logadmin maintains a cluster's log, for `dsvctl log elect`, `log prune` and `log upgrade`. Package rebuild
// replaces a log.
package logadmin
