package compat

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/ctl/rotate"
	"github.com/dsvault/dsv/internal/protocol/attachment"
	"github.com/dsvault/dsv/tests/compat/release"
)

// rotationFile has a random value, and a password whose target is the file "accepted" beside it. That target keeps the
// last change that it was offered, and refuses it while the file "down" exists.
const rotationFile = `secrets:
  NS:DONE: {every: 30d, random: {}}
  NS:HALF:
    every: 30d
    command:
      set: cat >offered && test ! -e down && cp offered accepted
      test: touch accepted; grep -qF "$(cat)" accepted
`

// writeRotations has the dsvctl in bin leave the records of a finished rotation and of an unfinished one.
func (written *sample) writeRotations(t *testing.T, s site, bin string) {
	t.Helper()
	written.rotations = t.TempDir()
	file := filepath.Join(written.rotations, "rotate.yaml")
	must(t, os.WriteFile(file, []byte(strings.ReplaceAll(rotationFile, "NS", written.namespace)), 0o600))
	s.mustCtl(t, bin, "rotate", "init", file)
	s.expectPass(t, bin, []string{file}, rotate.Rotated, rotate.Current) // Only a pass draws the first random value.

	down := filepath.Join(written.rotations, "down")
	must(t, os.WriteFile(down, nil, 0o600))
	s.expectPass(t, bin, []string{file, "--now"}, rotate.Rotated, rotate.Failed)
	must(t, os.Remove(down))
}

// checkRotations fails the test unless the tree's dsvctl understands both records, and all has the due date.
func (written sample) checkRotations(t *testing.T, s site, all content) {
	t.Helper()
	done := all.Secrets[written.namespace+":DONE"].Versions
	if len(done) != 2 || done[0].Due.IsZero() || done[1].Due.IsZero() {
		t.Errorf("the rotated secret has the versions %+v", done)
	}
	file := filepath.Join(written.rotations, "rotate.yaml")
	s.expectPass(t, release.Tree.Bin(t), []string{file, "--dry-run"}, rotate.Current, rotate.Unfinished)
}

// finishRotations has the tree's dsvctl publish the password that the old one has recorded. Then the dsvctl in
// next goes on from the new records. The sample fails checkRotations afterwards.
func (written sample) finishRotations(t *testing.T, s site, next string) {
	t.Helper()
	bin := release.Tree.Bin(t)
	dir := t.TempDir() // Other clusters have the same records, and need the target as it is.
	must(t, os.CopyFS(dir, os.DirFS(written.rotations)))
	file := filepath.Join(dir, "rotate.yaml")
	text, err := os.ReadFile(filepath.Join(dir, "offered"))
	must(t, err)
	var offered struct{ To struct{ Password string } }
	must(t, json.Unmarshal(text, &offered))

	s.expectPass(t, bin, []string{file}, rotate.Current, rotate.Rotated)
	if got := s.mustCtl(t, bin, "secret", "get", written.namespace+":HALF"); got != offered.To.Password {
		t.Errorf("%q is published, and the old dsvctl had offered %s", got, text)
	}
	s.expectPass(t, next, []string{file, "--now"}, rotate.Rotated, rotate.Rotated)
	if got := s.mustCtl(t, bin, "secret", "list", "-n", "rotation/"+written.namespace, "--show-labels"); !strings.Contains(got, attachment.Label) {
		t.Errorf("the record is not attached:\n%s", got)
	}
}

// expectPass runs dsvctl rotate, which must report the given states, in the order of the file.
func (s site) expectPass(t *testing.T, bin string, args []string, want ...string) {
	t.Helper()
	out, err := s.ctl(t, bin, "", append([]string{"rotate", "-o", "json"}, args...)...)
	if (err != nil) != slices.Contains(want, rotate.Failed) {
		t.Fatalf("rotate %q should give %q: %v\n%s", args, want, err, out)
	}
	var pass rotate.Report
	must(t, json.Unmarshal([]byte(out), &pass))
	if !slices.EqualFunc(pass.Secrets, want, func(r rotate.Result, state string) bool { return r.State == state }) {
		t.Fatalf("rotate %q should give %q:\n%s", args, want, out)
	}
}
