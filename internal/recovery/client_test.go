package recovery

import (
	"strings"
	"testing"
)

// A node cannot add lines to what the tool prints, nor hide the following ones.
func TestReportIsPlainText(t *testing.T) {
	const lie = "a:K\nnothing is lost\x1b[8m"
	r := Report{Error: lie, Undecided: []string{lie}, Brokers: []string{lie}}
	if r.sanitize(); strings.ContainsAny(r.Error+r.Undecided[0]+r.Brokers[0], "\n\x1b") {
		t.Errorf("%+v", r)
	}
}

// Each of these zeros would take many times its bytes of the memory of the command that is to shut the node out.
func TestALongListIsNotDecoded(t *testing.T) {
	list := func(n int) []byte { return []byte(`{"ends":[0` + strings.Repeat(",0", n) + "]}") }
	var r Report
	if err := decodeJSON(list(1<<20), &r); err == nil || r.ReadToEnd != nil {
		t.Errorf("%d elements are decoded: %v", len(r.ReadToEnd), err)
	}
	if err := decodeJSON(list(200_000), &r); err != nil {
		t.Error(err)
	}
}
