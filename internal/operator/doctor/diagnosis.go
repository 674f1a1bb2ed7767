package doctor

import (
	"fmt"
	"slices"
	"strings"
)

// Diagnosis is a result with all machines that have it, so that one cause is reported once.
type Diagnosis struct {
	Result
	machines []string
}

// Diagnoses returns the results of one state.
func Diagnoses(reports []Report, state State) []Diagnosis {
	var all []Diagnosis
	for _, report := range reports {
		for _, result := range report.Results {
			if result.State != state {
				continue
			}
			i := slices.IndexFunc(all, func(d Diagnosis) bool { return d.Result == result })
			if i < 0 {
				i = len(all)
				all = append(all, Diagnosis{Result: result})
			}
			all[i].machines = append(all[i].machines, report.Machine)
		}
	}
	return all
}

// Lines returns the text of the diagnosis.
func (d Diagnosis) Lines(withMachines bool) []string {
	lines := []string{fmt.Sprintf("%s %s: %s", strings.ToUpper(string(d.State)), d.Check, d.Detail)}
	if withMachines {
		lines = append(lines, "  seen on "+strings.Join(d.machines, ", "))
	}
	if d.Advice != "" {
		lines = append(lines, "  "+d.Advice)
	}
	return lines
}
