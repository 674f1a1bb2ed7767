package compat

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/dsvault/dsv/internal/operator/backup/extract"
	"github.com/dsvault/dsv/tests/compat/release"
)

// extract gets values out of the old backups with the tree's dsvctl, and proves that they have all versions.
func (old *oldCluster) extract(t *testing.T) {
	bin := release.Tree.Bin(t)
	open := slices.Concat(old.backups, []string{"--cluster", old.Layout().CustodianCluster()})
	for _, name := range custodians {
		open = append(open, "--key", old.Layout().CustodianKey(name))
	}
	extractWith := func(args ...string) (string, error) {
		return old.site.ctl(t, bin, "", slices.Concat([]string{"backup", "extract"}, args, open)...)
	}

	versions := 0
	for _, s := range old.content.Secrets {
		versions += len(slices.DeleteFunc(slices.Clone(s.Values), func(v string) bool { return v == destroyed }))
	}
	out, err := extractWith("--check", "-o", "json")
	must(t, err)
	var report extract.Report
	must(t, json.Unmarshal([]byte(out), &report))
	if report.Rebuilt != versions || len(report.Findings) > 0 {
		t.Errorf("the backups have %d versions, and the check says %s", versions, out)
	}

	for path, values := range old.samples[len(old.samples)-1].values {
		for i, want := range values {
			got, err := extractWith(path, "--version", fmt.Sprint(i+1))
			if exitCode(t, err) == 3 {
				got, err = destroyed, nil
			}
			if want == hidden && got != destroyed && got != "" { // The sample does not keep the value of a deleted version.
				got = hidden
			}
			if err != nil || got != want {
				t.Errorf("version %d of %s is %s, want %s: %v", i+1, path, fingerprint(got), fingerprint(want), err)
			}
		}
	}
}
