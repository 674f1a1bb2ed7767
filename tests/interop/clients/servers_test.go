package clients

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/tests/kit/cluster"
)

// tools is the folder into which run.sh has installed the clients.
var tools = os.Getenv("DSV_TEST_CLIENTS")

// waitTimeout is how long anything may take on a busy machine.
const waitTimeout = 3 * time.Minute

// server is DSV or OpenBao, as a client knows it.
type server struct {
	addr, caFile, token string
	transport           *http.Transport
}

// site is a cluster of DSV, reached through its first node.
type site struct {
	server
	cluster *cluster.Cluster
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func startDSV(t *testing.T) site {
	c, err := cluster.Start(t.Context(), cluster.Options{Dir: t.TempDir(), SharedAudience: true})
	check(t, err)
	t.Cleanup(func() { check(t, c.Close()) })
	token, err := c.Token()
	check(t, err)
	transport := &http.Transport{TLSClientConfig: c.Roots()}
	return site{server{c.Endpoint(0), c.Layout().CACert(), string(token.Reveal()), transport}, c}
}

// dsvctl runs a command with the admin token, and returns its standard output.
func (s site) dsvctl(t *testing.T, args ...string) string {
	t.Helper()
	return output(t, s.cluster.Ctl(t.Context(), args...))
}

func startOpenBao(t *testing.T) server {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	address := l.Addr().String()
	check(t, l.Close())
	s := server{addr: "http://" + address, token: "root", transport: &http.Transport{}}
	log := background(t, s.command(t, "bao", "server", "-dev", "-dev-no-store-token",
		"-dev-root-token-id="+s.token, "-dev-listen-address="+address))
	awaitText(t, log, "Root Token")
	return s
}

// with returns the server as the bearer of another token sees it.
func (s server) with(token string) server {
	s.token = token
	return s
}

// command prepares a client. It inherits no address and no token from the user who runs the tests.
func (s server) command(t *testing.T, name string, args ...string) *exec.Cmd {
	return s.commandWithin(t, waitTimeout, name, args...)
}

func (s server) commandWithin(t *testing.T, limit time.Duration, name string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"),
		"HOME=" + t.TempDir(),
		"PYTHONPATH=" + filepath.Join(tools, "python"),
		"NODE_PATH=" + filepath.Join(tools, "node", "node_modules"),
		"VAULT_ADDR=" + s.addr,
		"VAULT_CACERT=" + s.caFile,
		"VAULT_TOKEN=" + s.token,
	}
	return cmd
}

// output runs a command that must succeed.
func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s\n%s", cmd.Args, err, stdout, &stderr)
	}
	return strings.TrimSpace(string(stdout))
}

// background runs a command until the test ends, and returns the file that gets its output.
func background(t *testing.T, cmd *exec.Cmd) string {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	check(t, err)
	cmd.Stdout = log
	cmd.Stderr = log
	check(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Wait() // The test's context has ended, which kills it.
		_ = log.Close()
	})
	return log.Name()
}

// await waits until try returns nil.
func await(t *testing.T, try func() error) {
	t.Helper()
	for end := time.Now().Add(waitTimeout / 2); ; time.Sleep(100 * time.Millisecond) {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(end) {
			t.Fatal(err)
		}
	}
}

// awaitText waits until a file has a text, and returns all that it has.
func awaitText(t *testing.T, file, want string) string {
	t.Helper()
	var text []byte
	await(t, func() (err error) {
		text, err = os.ReadFile(file)
		if !strings.Contains(string(text), want) {
			return fmt.Errorf("%s lacks %q (%v):\n%s", file, want, err, text)
		}
		return nil
	})
	return string(text)
}

func writeFile(t *testing.T, dir, name, text string) string {
	file := filepath.Join(dir, name)
	check(t, os.WriteFile(file, []byte(text), 0o600))
	return file
}

// answer has the JSON of each leaf of a body under its path, such as data.keys.0. It also has the status and the
// headers that clients depend on.
type answer map[string]string

func (a answer) add(path string, value any) {
	size := len(a)
	switch v := value.(type) {
	case map[string]any:
		for name, member := range v {
			a.add(path+"."+name, member)
		}
	case []any:
		for i, item := range v {
			a.add(fmt.Sprint(path, ".", i), item)
		}
	}
	if len(a) == size {
		leaf, _ := json.Marshal(value)
		a[strings.TrimPrefix(path, ".")] = string(leaf)
	}
}

// text returns a field that is a string.
func (a answer) text(field string) (text string) {
	_ = json.Unmarshal([]byte(a[field]), &text)
	return text
}

// want checks fields, each given as "path=JSON".
func (a answer) want(t *testing.T, fields ...string) {
	t.Helper()
	for _, field := range fields {
		if path, value, _ := strings.Cut(field, "="); a[path] != value {
			t.Errorf("want %s in %v", field, a)
		}
	}
}

// call sends one request, and follows no redirect. Each header is "Name: value".
func (s server) call(t *testing.T, method, path, body string, headers ...string) answer {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, s.addr+"/v1/"+path, strings.NewReader(body))
	check(t, err)
	if s.token != "" {
		request.Header.Set("X-Vault-Token", s.token)
	}
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ":")
		request.Header.Set(name, strings.TrimSpace(value))
	}
	response, err := s.transport.RoundTrip(request)
	check(t, err)
	defer response.Body.Close()

	a := answer{"status": fmt.Sprint(response.StatusCode)}
	for _, name := range []string{"Content-Type", "Cache-Control", "X-Vault-Namespace", "Location"} {
		a[name] = response.Header.Get(name)
	}
	decoder := json.NewDecoder(response.Body)
	decoder.UseNumber()
	var decoded any
	if err := decoder.Decode(&decoded); err == nil {
		a.add("", decoded)
	} else if err != io.EOF {
		a["body"] = "not JSON"
	}
	return a
}

// must is call for a request that must succeed.
func (s server) must(t *testing.T, method, path, body string, headers ...string) answer {
	t.Helper()
	a := s.call(t, method, path, body, headers...)
	if a["status"][0] != '2' {
		t.Fatalf("%s %s: %v", method, path, a)
	}
	return a
}

// mount enables a KV engine, and waits for it: OpenBao prepares one in the background.
func (s server) mount(t *testing.T, path string, headers ...string) {
	s.must(t, "POST", "sys/mounts/"+path, `{"type":"kv","options":{"version":"2"}}`, headers...)
	await(t, func() error {
		if a := s.call(t, "GET", path+"/config", "", headers...); a["status"] != "200" {
			return fmt.Errorf("mount %s: %v", path, a)
		}
		return nil
	})
}
