package node

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dsvault/dsv"
	auditquery "github.com/dsvault/dsv/internal/audit/query"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/protocol/health"
)

const (
	// auditCheckName is the file of the auditReport in the data directory. After its loss, old problems show once more.
	auditCheckName = "audit-check.json"
	// auditCheckDelay is the least time from a start to a check, so that a rolling restart is over by then.
	auditCheckDelay = 15 * time.Minute
	// auditWarningTime is how long status shows a problem. A chain cannot be mended, so a warning that lasted as long as
	// its problem would hide the next one for months.
	auditWarningTime = 3 * day
)

// auditReport is the result of a node's last check of all audit logs.
type auditReport struct {
	Time     time.Time      `json:"time"`
	Problems []auditProblem `json:"problems"`
}

type auditProblem struct {
	Node  dsv.NodeID `json:"node"`
	Kind  string     `json:"kind"`
	Until time.Time  `json:"until"` // see dsv.AuditProblem.Time
	Found time.Time  `json:"found"` // the first check that had it
}

func (p auditProblem) sameAs(other auditProblem) bool {
	return p.Node == other.Node && p.Kind == other.Kind && p.Until.Equal(other.Until)
}

// next returns the report of a check that follows r.
func (r auditReport) next(chains []dsv.AuditChain, now time.Time) auditReport {
	var found []auditProblem
	for _, chain := range chains {
		for _, p := range chain.Problems {
			found = append(found, auditProblem{Node: chain.Node, Kind: p.Kind, Until: p.Time.Time, Found: now})
		}
	}
	next := auditReport{Time: now}
	anySilent := slices.ContainsFunc(found, func(p auditProblem) bool { return p.Kind == dsv.AuditSilent })
	for _, old := range r.Problems {
		// A problem stays while it is shown, and while the member that could confirm it may be the silent one.
		mayHide := anySilent || now.Sub(old.Found) < auditWarningTime
		if mayHide && old.Kind != dsv.AuditSilent || slices.ContainsFunc(found, old.sameAs) {
			next.Problems = append(next.Problems, old)
		}
	}
	for _, p := range found {
		// The silent member may have the copy of a chain that seems to have ended.
		doubtful := anySilent && p.Kind == dsv.AuditEnded
		if !doubtful && !slices.ContainsFunc(next.Problems, p.sameAs) {
			next.Problems = append(next.Problems, p)
		}
	}
	return next
}

// auditCheck has the newest auditReport. It is safe for concurrent use.
type auditCheck struct{ report atomic.Pointer[auditReport] }

// findings returns one finding for each member that has a recent problem, or that was silent in two checks in a row.
func (c *auditCheck) findings() []*health.Finding {
	report := c.report.Load()
	if report == nil {
		return nil
	}
	var findings []*health.Finding
	named := map[dsv.NodeID]bool{}
	for _, p := range slices.Backward(report.Problems) {
		found := p.Found.UTC().Format(time.RFC3339)
		switch {
		case named[p.Node]:
		case p.Kind == dsv.AuditSilent && p.Found.Before(report.Time):
			named[p.Node] = true
			findings = append(findings, health.AuditCheckFailed.Newf(
				"the audit records of %s could not be checked since %s, because it did not answer", p.Node, found))
		case p.Kind != dsv.AuditSilent && time.Since(p.Found) < auditWarningTime:
			named[p.Node] = true
			findings = append(findings, health.AuditCheckFailed.Newf(
				"the check of %s has found audit records of %s %s", found, p.Node, problemWord(p.Kind)))
		}
	}
	return findings
}

func problemWord(kind string) string {
	if kind == dsv.AuditChanged {
		return "changed"
	}
	return "missing"
}

// startAuditChecks loads the last report before it returns, so that a restarted node has its findings once it is ready.
func (n *Node) startAuditChecks(ctx context.Context) {
	file := filepath.Join(n.dir.path, auditCheckName)
	var report auditReport
	if !n.dir.memory {
		text, _ := os.ReadFile(file)
		if json.Unmarshal(text, &report) != nil {
			report = auditReport{}
		}
	}
	n.auditCheck.report.Store(&report)
	n.wg.Go(func() { n.checkAuditLogs(ctx, file, report) })
}

// checkAuditLogs verifies the audit logs of all members regularly, until ctx ends, and saves each report in file.
// Each member does so itself, since a compromised one would not report its own records.
func (n *Node) checkAuditLogs(ctx context.Context, file string, report auditReport) {
	interval := n.cfg.Audit.VerifyInterval()
	for {
		wait := max(time.Until(report.Time.Add(interval)), auditCheckDelay)
		if !sleep.For(ctx, min(wait, interval)) {
			return
		}
		query := auditquery.New(auditquery.Config{Cluster: n.auditCluster(), ClusterID: n.cfg.Cluster.ID, Keep: n.cfg.Audit.Keep})
		result, err := query.Verify(ctx)
		if err != nil { // Only the end of ctx causes an error.
			return
		}
		report = report.next(result.Chains, time.Now())
		n.auditCheck.report.Store(new(report))
		if n.detached() {
			continue
		}
		if err := identity.WriteAtomic(file, crypt.Must(json.Marshal(report)), 0o600); err != nil {
			n.logger.Warn("the result of the check of the audit logs will not outlast a restart", "file", file, "err", err)
		}
	}
}
