// Package trial gives the examples of the Go client a cluster, as `dsvnode dev` and its exports give one to a reader.
// It imports no other module, since the tests of package client must not. An example has no testing.T, so an error
// causes a panic.
package trial

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/dsvault/dsv/tests/kit/programs"
)

// Cluster runs `dsvnode dev`, and puts its exports into the environment. The function that it returns undoes both.
func Cluster() (stop func()) {
	return start("DSV_NAMESPACE")
}

// ProtectedCluster is Cluster with a protected prefix, and with the exports for end-to-end mode.
func ProtectedCluster(prefix string) (stop func()) {
	return start("DSV_FINGERPRINT", "--protect", prefix)
}

// start returns once the cluster has printed the line that exports the variable last.
func start(last string, flags ...string) (stop func()) {
	bin, err := programs.Dir()
	must(err)
	cmd := exec.Command(filepath.Join(bin, "dsvnode"), append([]string{"dev", "--memory", "--port", "0"}, flags...)...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	must(err)
	must(cmd.Start())
	exports, err := readThrough(stdout, "export "+last+"=")
	if err != nil {
		err = errors.Join(err, cmd.Wait())
		panic(fmt.Sprintf("%s: %v\n%s", cmd, err, &stderr))
	}

	before := os.Environ()
	os.Clearenv() // The caller's own variables may name another cluster.
	for _, match := range assignment.FindAllStringSubmatch(exports, -1) {
		must(os.Setenv(match[1], strings.Trim(match[2], "'")))
	}
	return func() {
		must(cmd.Process.Kill())
		_ = cmd.Wait() // It reports the kill.
		os.Clearenv()
		for _, variable := range before {
			name, value, _ := strings.Cut(variable, "=")
			must(os.Setenv(name, value))
		}
	}
}

var assignment = regexp.MustCompile(`(DSV_\w+)=('[^']*'|\S*)`)

// readThrough returns all lines up to and including the first that has the given words.
func readThrough(r io.Reader, words string) (string, error) {
	var text strings.Builder
	lines := bufio.NewReader(r)
	for {
		line, err := lines.ReadString('\n')
		text.WriteString(line)
		if err != nil || strings.Contains(line, words) {
			return text.String(), err
		}
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
