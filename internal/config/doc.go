// Package config reads and checks the configuration of a node.
//
// Start with Load, which reads a node's dsv.yaml into a Config. Every check collects all faults in a
// Faults, so that one run reports each of them with its key and line. Package setup uses the same decoder and
// rules for the topology file. The decoder walks the YAML tree itself, because decoding into structs stops at the first
// wrong type, truncates 5.5 to 5, and takes a key without a value for the default. The quorum has no default, since it
// decides how many nodes may be lost.
//
// The comments on the fields in config.go are the text of docs/reference/configuration.md, which
// `make generate` writes. Keys of earlier releases are handled in retired.go, and olddir.go recognizes
// the directories that this version cannot open.
package config
