package clustercmd

import (
	"testing"

	"github.com/dsvault/dsv"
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

func TestExtractedNamesAreRelativeToTheNamespace(t *testing.T) {
	var secrets []extract.Secret
	for _, name := range [][2]string{{"app", "DB"}, {"app/sub", "K"}} {
		path, err := dsv.ParsePath(name[0], name[1])
		if err != nil {
			t.Fatal(err)
		}
		secrets = append(secrets, extract.Secret{Path: path, Value: dsv.SecretOf([]byte("x"))})
	}
	const want = "\"DB\": \"x\"\n\"sub:K\": \"x\"\n"
	if got := extractedYAML(secrets[0].Path.NS, secrets).Reveal(); string(got) != want {
		t.Errorf("the file is\n%s", got)
	}
}
