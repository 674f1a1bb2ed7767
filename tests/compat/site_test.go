package compat

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/compat/release"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

// limit is how long something may take on a busy machine that takes a second on a quiet one.
const limit = 90 * time.Second

// site is a running cluster as its users reach it.
type site struct {
	endpoints []string
	lay       setup.Layout
	extended  bool // whether to write and read what only an Extended release has
	level6    bool // the same for mounts, protected secrets and rotations
	level7    bool // the same for locks, end-to-end issuers, attached records and trails
	level8    bool // the same for mounts with plain values

	// A site of level 6 has these for its end-to-end clients.
	endToEndToken string // a file
	fingerprint   string
}

// limitTo has the tests write and read all that a release knows, and no more.
func (s *site) limitTo(r *release.Release) {
	s.extended = r.Extended()
	s.level6 = r.HasLevel6()
	s.level7 = r.HasLevel7()
	s.level8 = r.HasLevel8()
}

// ctl runs the dsvctl in bin against the site, and returns its standard output. An error includes the standard error.
func (s site) ctl(t *testing.T, bin, stdin string, args ...string) (string, error) {
	return run(s.command(t, bin, args...), stdin)
}

func (s site) command(t *testing.T, bin string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), filepath.Join(bin, "dsvctl"), args...)
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"), // A rotation runs shell commands.
		"DSV_ADDR=" + strings.Join(s.endpoints, ","),
		"DSV_CA=" + s.lay.CACert(),
		"DSV_TOKEN_FILE=" + s.lay.Token(),
		"DSV_ADMIN_TOKEN_FILE=" + s.lay.AdminToken(),
	}
	return cmd
}

// mustCtl is ctl without input, and fails the test on an error.
func (s site) mustCtl(t *testing.T, bin string, args ...string) string {
	t.Helper()
	out, err := s.ctl(t, bin, "", args...)
	must(t, err)
	return out
}

func run(cmd *exec.Cmd, stdin string) (string, error) {
	var stderr bytes.Buffer
	cmd.Stdin = strings.NewReader(stdin)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &stderr)
	}
	return string(out), err
}

// exitCode returns the exit code behind an error of run.
func exitCode(t *testing.T, err error) int {
	t.Helper()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	}
	must(t, err)
	return 0
}

// client returns a client of the given endpoints, which lives as long as the test.
func (s site) client(t *testing.T, tokenFile string, endpoints ...string) *client.Client {
	t.Helper()
	c, err := client.New(client.Config{Endpoints: endpoints, CAFile: s.lay.CACert(), TokenFile: tokenFile, Timeout: limit})
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

// request sends one HTTP request with the everyday token, and returns the status and the body of the answer.
func request(t *testing.T, c *cluster.Cluster, method, url, body string) (int, string) {
	t.Helper()
	token, err := c.Token()
	must(t, err)
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: c.Roots()}, Timeout: limit}
	defer web.CloseIdleConnections()
	req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	must(t, err)
	req.Header.Set("Authorization", "Bearer "+string(token.Reveal()))
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := web.Do(req)
	must(t, err)
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	must(t, err)
	return response.StatusCode, string(answer)
}

// eventually fails the test unless condition returns nil within limit.
func eventually(t *testing.T, condition func() error) {
	t.Helper()
	must(t, cluster.Retry(t.Context(), limit, condition))
}

// startCluster starts separate processes, which end with the test.
func startCluster(t *testing.T, options cluster.Options) (*cluster.Cluster, site) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	options.Dir = t.TempDir()
	c, err := cluster.Start(ctx, options)
	must(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			for i := range c.Nodes() {
				t.Logf("the last output of %s:\n%s", c.NodeID(i), c.Node(i).Output())
			}
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c, site{endpoints: c.Endpoints(), lay: c.Layout()}
}

// startDev runs `dsvnode dev` until its nodes serve. The function that it returns stops the process cleanly.
func startDev(t *testing.T, bin, dir string, flags ...string) (s site, stop func()) {
	t.Helper()
	logFile, err := os.Create(filepath.Join(t.TempDir(), "dev.log"))
	must(t, err)
	defer logFile.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 3*limit)
	cmd := exec.CommandContext(ctx, filepath.Join(bin, "dsvnode"), "dev", "--dir", dir, "--port", "0")
	cmd.Args = append(cmd.Args, flags...)
	cmd.Env = append(os.Environ(), "XDG_CONFIG_HOME="+t.TempDir()) // It adds a context.
	cmd.Stderr = logFile
	t.Cleanup(func() {
		cancel()
		_ = cmd.Wait() // It fails if stop has waited already.
		if t.Failed() {
			text, _ := os.ReadFile(logFile.Name())
			t.Logf("the output of %s:\n%s", cmd, text)
		}
	})
	stdout, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	stop = func() {
		t.Helper()
		must(t, cmd.Process.Signal(syscall.SIGTERM))
		must(t, cmd.Wait())
	}
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		if addresses, ok := strings.CutPrefix(lines.Text(), "export DSV_ADDR="); ok {
			return site{endpoints: strings.Split(addresses, ","), lay: setup.Layout{Dir: dir}}, stop
		}
	}
	t.Fatalf("%s has ended before it served", cmd)
	return site{}, nil
}
