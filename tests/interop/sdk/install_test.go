package sdk

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/programs"
)

func TestThePackagesInstallAndTheExamplesRun(t *testing.T) {
	t.Parallel()
	for _, script := range []string{"python/tests/install.sh", "node/test/run.sh"} {
		t.Run(script, func(t *testing.T) {
			t.Parallel()
			cmd := exec.CommandContext(t.Context(), programs.InRoot("sdk", script))
			cmd.Env = environ("DSV_TEST_PYTHON=" + python)
			if printed, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, printed)
			}
		})
	}
}

func TestTheGuideShowsTheExamples(t *testing.T) {
	guide, err := os.ReadFile(programs.InRoot("docs/guide/libraries.md"))
	check(t, err)
	for _, file := range []string{
		"python/examples/first.py", "python/examples/settings.py",
		"node/examples/first.js", "node/examples/express.js",
	} {
		example, err := os.ReadFile(programs.InRoot("sdk", file))
		check(t, err)
		if !strings.Contains(string(guide), string(example)) {
			t.Errorf("the guide differs from sdk/%s", file)
		}
	}
}
