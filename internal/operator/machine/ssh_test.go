package machine

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/need"
)

// With -G, ssh prints its settings for a host, and connects to nothing.
func TestStepsShareAConnectionUnlessTheUserSaysOtherwise(t *testing.T) {
	need.Program(t, "ssh")
	folder := t.TempDir()
	for given, want := range map[SSH]string{
		DefaultSSH:                       "controlpath " + folder,
		"ssh":                            "controlmaster auto",
		"ssh -o ControlPath=/own/socket": "controlpath /own/socket",
		"ssh -F /dev/null":               "controlmaster false",
	} {
		shared, err := given.Sharing(folder)
		must(t, err)
		settings, err := exec.CommandContext(t.Context(), "sh", "-c", string(shared)+" -G vault1.invalid").Output()
		if err != nil || !strings.Contains(string(settings), want) || shared.AsGiven() != given {
			t.Errorf("%q has become %q, without %q: %v", given, shared, want, err)
		}
	}
	if other, err := SSH("sshpass -e ssh").Sharing(folder); err != nil || other != "sshpass -e ssh" {
		t.Errorf("another program has become %q: %v", other, err)
	}
}
