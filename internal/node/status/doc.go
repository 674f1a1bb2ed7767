// Package status describes a cluster as one node sees it, for `dsvctl status`. It changes nothing, and sees no secret.
//
// Start reading at [Reporter.Report] in status.go. It collects the facts: about the log (log.go), the members
// (members.go), their copies of the log (copies.go) and the secrets that compromised nodes have exposed (exposure.go).
// It compares what the members see of each other (views.go), and names the machine or link at fault (network.go,
// diagnosis.go). From all that it derives the margins (margins.go), the state of the cluster (verdict.go), and which
// members must keep running (mustrun.go). Each problem is a [health.Finding] until the report is complete, and only
// then becomes a text.
package status
