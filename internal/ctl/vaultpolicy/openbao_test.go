package vaultpolicy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/ctl/migrate/vault"
)

type object = map[string]any

// openBao is a real server, as the bearer of a token sees it.
type openBao struct {
	t           *testing.T
	addr, token string
}

func startOpenBao(t *testing.T) openBao {
	if _, err := exec.LookPath("bao"); err != nil {
		t.Skip("make test-import runs this")
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	address := l.Addr().String()
	check(t, l.Close())
	log, err := os.Create(t.TempDir() + "/log")
	check(t, err)
	cmd := exec.CommandContext(t.Context(), "bao", "server", "-dev", "-dev-no-store-token", "-dev-root-token-id=root",
		"-dev-listen-address="+address)
	cmd.Env = []string{"HOME=" + t.TempDir()}
	cmd.Stdout = log
	cmd.Stderr = log
	check(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Wait() // The test's context has ended, which kills it.
		_ = log.Close()
	})
	for end := time.Now().Add(2 * time.Minute); ; time.Sleep(50 * time.Millisecond) {
		text, _ := os.ReadFile(log.Name())
		if bytes.Contains(text, []byte("Root Token")) {
			return openBao{t, "http://" + address, "root"}
		}
		if time.Now().After(end) {
			t.Fatalf("OpenBao does not start:\n%s", text)
		}
	}
}

type reply struct {
	Data, Auth object
	Errors     []string
	status     int
}

func (b openBao) call(method, path string, body object) reply {
	text, err := json.Marshal(body)
	check(b.t, err)
	request, err := http.NewRequestWithContext(b.t.Context(), method, b.addr+"/v1/"+path, bytes.NewReader(text))
	check(b.t, err)
	request.Header.Set("X-Vault-Token", b.token)
	response, err := http.DefaultClient.Do(request)
	check(b.t, err)
	defer response.Body.Close()
	r := reply{status: response.StatusCode}
	if r.status != http.StatusNoContent {
		check(b.t, json.NewDecoder(response.Body).Decode(&r))
	}
	return r
}

func (b openBao) post(path string, body object) reply {
	b.t.Helper()
	r := b.call(http.MethodPost, path, body)
	if r.status >= 300 {
		b.t.Fatalf("%s with %v: %v", path, body, r.Errors)
	}
	return r
}

func (b openBao) policy(name, text string) { b.post("sys/policies/acl/"+name, object{"policy": text}) }

// enable adds a login method, and returns the beginning of the templates for its aliases.
func (b openBao) enable(path, kind string, config object) string {
	b.post("sys/auth/"+path, object{"type": kind})
	b.post("auth/"+path+"/config", config)
	return fmt.Sprint("identity.entity.aliases.", b.call(http.MethodGet, "sys/auth/"+path, nil).Data["accessor"])
}

func (b openBao) read() (*Source, error) {
	env := map[string]string{"VAULT_ADDR": b.addr, "VAULT_TOKEN": b.token}
	client, err := vault.FromEnv(vault.Config{Getenv: func(name string) string { return env[name] }, Note: b.t.Logf})
	check(b.t, err)
	return ReadServer(b.t.Context(), client)
}
