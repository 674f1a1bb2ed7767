// Package watchdog runs beside each broker of the package dsv-kafka, and gives the log a leader that serves where
// Kafka does not: if the leader's machine is half broken (lead.go), and after a power cut (election.go).
//
// The watchdogs do not talk to each other. Each asks Kafka and the nodes, and acts only for its own broker, through
// Kafka's controller. So that controller orders all that they do. docs/design/protocol-log.md says why this is safe.
package watchdog
