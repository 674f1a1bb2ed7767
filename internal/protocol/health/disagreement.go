package health

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

// absences are symptoms of a disagreement only if they concern members on one of its sides. The sides often refuse each
// other's connections, and a node that starts on a log which contradicts it stays sealed.
var absences = []*Kind{MemberDown, MemberSealed}

// symptoms are what any disagreement explains. Their own next steps would take one side.
var symptoms = []*Kind{
	MemberDiverged, MemberStalled, MemberUnjoined, MemberUnsure, DigestsDiffer, LogDamaged,
	LogCutOff, TopicsGone, TopicsMissing, NoWriteQuorum, NoReadQuorum, MachineCutOff, LinkDown,
}

// severities lists the severities of an alarm, the worst last.
var severities = []string{dsv.Degraded, dsv.KeyAtRisk, dsv.ReadOnly, dsv.Unavailable}

// disagreementFirst moves the finding MembersDisagree, if there is one, to the front, and marks its symptoms as caused
// by it. Both the argument and the result are in the order of dsv.Status.Findings.
func disagreementFirst(findings []dsv.Finding) []dsv.Finding {
	i := Index(findings, MembersDisagree)
	if i < 0 {
		return findings
	}
	lead := findings[i]
	var effects, rest []dsv.Finding
	explained := false // An effect comes after its cause in findings, and is explained if the cause is.
	for _, f := range findings {
		if f.CausedBy == "" {
			explained = f.ID == lead.ID || isSymptom(f, lead)
		}
		switch {
		case f.ID == lead.ID:
		case !explained:
			rest = append(rest, f)
		default:
			if slices.Index(severities, f.Severity) > slices.Index(severities, lead.Severity) {
				lead.Severity = f.Severity
			}
			f.CausedBy = lead.ID
			f.Next = MembersDisagree.next
			f.Runbook = MembersDisagree.runbook
			effects = append(effects, f)
		}
	}
	return slices.Concat([]dsv.Finding{lead}, effects, rest)
}

// isSymptom reports whether a disagreement explains f. A member that is on neither side may really be down.
func isSymptom(f, disagreement dsv.Finding) bool {
	if !isOf(f, absences) {
		return isOf(f, symptoms)
	}
	sides := strings.Split(disagreement.Subject, ", ")
	return !slices.ContainsFunc(strings.Split(f.Subject, ", "), func(node string) bool { return !slices.Contains(sides, node) })
}
