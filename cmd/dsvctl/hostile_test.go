package main

import (
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A node in foreign hands does not choose which files an export writes.
func TestExportStaysInItsFolder(t *testing.T) {
	node := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("DSV-Code", "ok")
		io.WriteString(w, `{"names":[{"key":"x/../../victim"}],"value":"eA=="}`)
	}))
	defer node.Close()
	dir, said := t.TempDir(), new(strings.Builder)
	env := map[string]string{"DSV_ADDR": node.URL, "DSV_CA_PEM": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw}))}
	root := newRoot(&app{stdout: said, stderr: said, getenv: func(name string) string { return env[name] }})
	root.SetArgs([]string{"secret", "export", "-n", "a", filepath.Join(dir, "out") + "/"})
	err := root.ExecuteContext(t.Context())
	if left, _ := os.ReadDir(dir); err == nil || !strings.Contains(err.Error(), "no secret can have") || len(left) > 0 {
		t.Errorf("%v, and wrote %v\n%s", err, left, said)
	}
}
