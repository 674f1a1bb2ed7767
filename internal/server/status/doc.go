// Package status describes a cluster as one node sees it. It changes nothing, and sees no secret.
//
// [Reporter.Report] collects the facts: about the log (log.go), the members (members.go), their copies of the log
// (copies.go) and stolen shards (stolen.go). From them it derives the state of the cluster (verdict.go), and which
// members must keep running (mustrun.go). All that is wrong is a [health.Finding] until the report is complete, and
// only then becomes a text.
package status
