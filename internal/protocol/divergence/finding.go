package divergence

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

// The parts of the finding about a Disagreement that are always the same.
const (
	ID      = "members-disagree"
	Runbook = "docs/runbooks/node-diverged.md"
	Next    = "Keep every disk, and follow the runbook before you rebuild the log. " +
		"Either side may have the only copy of the newest records: the majority is not necessarily right."
)

// absences has the ids of findings that are symptoms only if they concern members on one of the sides. The sides often
// refuse each other's connections, and a node that starts on a log which contradicts it stays sealed.
var absences = []string{"member-down", "member-sealed"}

// Symptoms has the ids of the findings that a disagreement explains. Their own next steps would take one side.
var Symptoms = append([]string{
	"member-diverged", "member-stalled", "member-unjoined", "member-unsure", "digests-differ", "log-damaged",
	"log-cut-off", "topics-gone", "topics-missing", "no-write-quorum", "no-read-quorum",
}, absences...)

// severities lists the severities of an alarm, the worst last.
var severities = []string{dsv.Degraded, dsv.ReadOnly, dsv.KeyAtRisk, dsv.Unavailable}

// AsRootCause moves the finding about a disagreement, if there is one, to the front, and marks its symptoms as caused
// by it. Both the argument and the result are in the order of dsv.Status.Findings.
func AsRootCause(findings []dsv.Finding) []dsv.Finding {
	i := slices.IndexFunc(findings, func(f dsv.Finding) bool { return f.ID == ID })
	if i < 0 {
		return findings
	}
	lead := findings[i]
	var effects, rest []dsv.Finding
	explained := false // An effect comes after its cause in findings, and is explained if the cause is.
	for _, f := range findings {
		if f.CausedBy == "" {
			explained = f.ID == ID || explains(lead, f)
		}
		switch {
		case f.ID == ID:
		case !explained:
			rest = append(rest, f)
		default:
			if slices.Index(severities, f.Severity) > slices.Index(severities, lead.Severity) {
				lead.Severity = f.Severity
			}
			f.CausedBy = ID
			f.Next = Next
			f.Runbook = Runbook
			effects = append(effects, f)
		}
	}
	return slices.Concat([]dsv.Finding{lead}, effects, rest)
}

// explains reports whether f is a symptom of a disagreement. A member that is on neither side may really be down.
func explains(disagreement, f dsv.Finding) bool {
	if !slices.Contains(absences, f.ID) {
		return slices.Contains(Symptoms, f.ID)
	}
	sides := strings.Split(disagreement.Subject, ", ")
	return !slices.ContainsFunc(strings.Split(f.Subject, ", "), func(node string) bool { return !slices.Contains(sides, node) })
}
