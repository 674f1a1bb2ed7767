package rescue

import (
	"strings"
	"testing"
)

// A node cannot add lines to what the tool prints, nor hide the following ones.
func TestReportIsPlainText(t *testing.T) {
	const lie = "a:K\nnothing is lost\x1b[8m"
	r := Report{Error: lie, Undecided: []string{lie}, Brokers: []string{lie}}
	if r.clean(); strings.ContainsAny(r.Error+r.Undecided[0]+r.Brokers[0], "\n\x1b") {
		t.Errorf("%+v", r)
	}
}
