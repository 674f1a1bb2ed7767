package compat

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/compat/release"
)

// obeyLocks has the old dsvctl change limits and write beyond them in a locked namespace, as an ordinary client and end
// to end. In that mode it builds the records itself, and that of 0.4 knows nothing of the lock.
func (old *oldCluster) obeyLocks(t *testing.T) {
	bin := release.Tree.Bin(t)
	s := old.site
	token := filepath.Join(t.TempDir(), "token")
	s.mustCtl(t, bin, "token", "create", "--end-to-end", "--name", "locker", "--prefix", protectedPrefix, "--out", token,
		"--verb", "read,list,history,create,update,destroy")
	old.settle(t)
	for ns, env := range map[string][]string{
		"locked":                    nil,
		protectedPrefix + "/locked": {"DSV_TOKEN_FILE=" + token, "DSV_FINGERPRINT=" + s.fingerprint},
	} {
		ctl := func(bin, stdin, line string) (string, error) {
			cmd := s.command(t, bin, append(strings.Fields(line), "-n", ns)...)
			cmd.Env = append(cmd.Env, env...)
			return run(cmd, stdin)
		}
		_, err := ctl(bin, "", "ns limits "+ns+" --no-destroy --yes")
		must(t, err)
		_, err = ctl(old.bin, "", "ns limits "+ns+" --max-versions 1")
		must(t, err)
		for _, value := range []string{"first", "second"} {
			_, err = ctl(old.bin, value, "secret put KEY -")
			must(t, err)
		}
		for _, line := range []string{"secret destroy KEY --versions 1 --yes", "secret purge KEY --yes"} {
			if _, err := ctl(old.bin, "", line); err == nil || !strings.Contains(err.Error(), "is locked") {
				t.Errorf("%s in %s: %v", line, ns, err)
			}
		}
		if got, err := ctl(old.bin, "", "secret get KEY --version 1"); err != nil || got != "first" {
			t.Errorf("the first version in %s is %q: %v", ns, got, err)
		}
	}
}

// keepEndToEndIssuer checks that the old dsvctl neither exports nor updates an end-to-end issuer as an ordinary one,
// whose JWTs the nodes would see.
func (old *oldCluster) keepEndToEndIssuer(t *testing.T) {
	bin := release.Tree.Bin(t)
	s := old.site
	issuer := []string{"sealed", "--type", "oidc", "--url", "https://login.invalid"}
	s.mustCtl(t, bin, slices.Concat([]string{"issuer", "create", "--end-to-end"}, issuer)...)
	old.settle(t)
	if out, err := s.ctl(t, old.bin, "", "access", "export"); err == nil || !strings.Contains(err.Error(), "issuer sealed") {
		t.Errorf("the export says %v, and has\n%s", err, out)
	}
	_, err := s.ctl(t, old.bin, "", slices.Concat([]string{"issuer", "update"}, issuer)...)
	if err == nil || !strings.Contains(err.Error(), "is end-to-end") {
		t.Errorf("the update says: %v", err)
	}
	s.mustCtl(t, bin, "issuer", "delete", "sealed") // The later tests export with the old dsvctl.
}
