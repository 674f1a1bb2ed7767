package repo

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/programs"
)

func TestPinsAreExact(t *testing.T) {
	exact := regexp.MustCompile(`^\S+[=@]\d+\.\d+\.\d+$`)
	for _, manager := range []string{"pip", "npm", "conda"} {
		for pin := range strings.FieldsSeq(readText(t, "tests/kit/pins/"+manager+".txt")) {
			if !exact.MatchString(pin) {
				t.Errorf("%s: %s names no exact version", manager, pin)
			}
		}
	}
}

func TestScriptsDownloadPinnedTools(t *testing.T) {
	scripts := repositoryFiles(t, func(file string) bool { return file == "Makefile" || strings.HasSuffix(file, ".sh") })
	scripts[".ci/steps.sh"] = readText(t, ".ci/steps.sh")
	download := regexp.MustCompile(`(?m)^[^#\n]*(pip install|npm install|micromamba create|go (install|get)( -tool)? "?\w+\.\w+/).*`)
	pinned := regexp.MustCompile(`pinned\.sh|"\$package"|@v\d+\.\d+\.\d+|@\$1`)
	lookup := regexp.MustCompile(`pinned\.sh"? (pip|npm|conda) ([^"$){]+)\)`)
	for file, text := range scripts {
		text = strings.ReplaceAll(text, "\\\n", " ")
		for _, line := range download.FindAllString(text, -1) {
			if !pinned.MatchString(line) {
				t.Errorf("%s must take the version from tests/kit/pinned.sh: %s", file, line)
			}
		}
		for _, m := range lookup.FindAllStringSubmatch(text, -1) {
			args := strings.Fields(m[1] + " " + m[2])
			if out, err := exec.Command(programs.InRoot("tests/kit/pinned.sh"), args...).CombinedOutput(); err != nil {
				t.Errorf("%s: %s", file, out)
			}
		}
	}
}
