package clustercmd

import (
	"testing"

	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/operator/backup/extract"
)

func TestCheckOutcome(t *testing.T) {
	for kind, want := range map[extract.Kind]error{
		extract.Lost:      exit.Error(exit.Unavailable),
		extract.Behind:    exit.Error(exit.Degraded),
		extract.Destroyed: nil,
		extract.LeftOut:   nil,
	} {
		r := extract.Report{Findings: []extract.Finding{{Kind: extract.Changed}, {Kind: kind}}}
		if got := checkOutcome(r); got != want {
			t.Errorf("%s gives %v, want %v", kind, got, want)
		}
	}
}
