package doctor

import (
	"fmt"
	"strings"

	"github.com/dsvault/dsv"
)

// Findings returns the results of one state, for health.Lines. A result that several machines have is listed once.
func Findings(reports []Report, state State) []dsv.Finding {
	var results []Result
	machines := map[Result][]string{}
	for _, report := range reports {
		for _, r := range report.Results {
			if r.State != state {
				continue
			}
			if machines[r] == nil {
				results = append(results, r)
			}
			machines[r] = append(machines[r], report.Machine)
		}
	}
	var findings []dsv.Finding
	for _, r := range results {
		text := fmt.Sprintf("%s: %s", r.Check, r.Detail)
		if where := strings.Join(machines[r], ", "); where != thisMachine {
			text += " (seen on " + where + ")"
		}
		findings = append(findings, dsv.Finding{Severity: string(state), Text: text, Next: r.Advice})
	}
	return findings
}
