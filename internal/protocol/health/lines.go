package health

import (
	"fmt"
	"strings"
	"time"

	"github.com/dsvault/dsv"
)

// Lines returns findings as dsvctl prints them: each cause with its effects, and then its next step and its runbook,
// unless the cause after it has the same. The texts may come from another machine, so the caller must sanitize them.
func Lines(findings []dsv.Finding) []string {
	var lines []string
	var cause dsv.Finding
	for i, f := range findings {
		if f.CausedBy == "" {
			cause = f
			lines = append(lines, "  "+label(f)+f.Text+tags(f))
		} else {
			lines = append(lines, "    so:    "+label(f)+f.Text)
		}
		rest := findings[i+1:]
		sameAdvice := len(rest) > 0 && (rest[0].CausedBy != "" || rest[0].Next == cause.Next && rest[0].Runbook == cause.Runbook)
		if !sameAdvice && cause.Next != "" {
			lines = append(lines, "    next:  "+cause.Next)
		}
		if !sameAdvice && cause.Runbook != "" {
			lines = append(lines, "    see:   "+cause.Runbook)
		}
	}
	return lines
}

// FailedCheck is the severity of a check that the doctor fails. It is no state of a cluster, which may not even run.
const FailedCheck = "failed"

func label(f dsv.Finding) string {
	switch {
	case f.Alarm:
		return "ALARM "
	case f.Severity == Warning.name(), f.Severity == FailedCheck:
		return strings.ToUpper(f.Severity) + " "
	}
	return ""
}

func tags(f dsv.Finding) string {
	switch {
	case f.ID == "": // It is the result of a check.
		return ""
	case f.Since.IsZero(): // dsvctl has found it just now.
		return fmt.Sprintf(" [%s, %s]", f.ID, f.Severity)
	}
	return fmt.Sprintf(" [%s, %s, for %s]", f.ID, f.Severity, Age(f.Since))
}

// Age returns the time since t, in the largest unit of which it has two or more.
func Age(t dsv.Time) string {
	const day = 24 * time.Hour
	switch d := max(time.Since(t.Time), 0); {
	case d >= 2*day:
		return fmt.Sprintf("%dd", d/day)
	case d >= 2*time.Hour:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d >= 2*time.Minute:
		return fmt.Sprintf("%dm", d/time.Minute)
	default:
		return fmt.Sprintf("%ds", d/time.Second)
	}
}
