package transfer

import (
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/ctl/migrate/vault"
	"github.com/dsvault/dsv/internal/ctl/output"
)

func notesTo(w io.Writer) output.NoteFunc {
	return func(format string, list ...any) {
		if _, dependsOnSpeed := output.ProgressOf(list); !dependsOnSpeed {
			output.Note(w, format, list...)
		}
	}
}

// denied is the data of a route that the token may not read.
const denied = "403"

// vaultThatSays serves a versioned engine at kv/, which has the data of each route below /v1/, and nothing else.
func vaultThatSays(data map[string]string) (_ *vault.Client, stop func()) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		route := strings.TrimPrefix(r.URL.Path, "/v1/")
		switch {
		case strings.HasPrefix(route, "sys/"):
			fmt.Fprint(w, `{"data":{"path":"kv/","options":{"version":"2"}}}`)
		case data[route] == denied:
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, `{"errors":["permission denied"]}`)
		case data[route] == "":
			w.WriteHeader(http.StatusNotFound)
		default:
			fmt.Fprintf(w, `{"data":%s}`, data[route])
		}
	}))
	env := map[string]string{"VAULT_ADDR": server.URL, "VAULT_TOKEN": "token"}
	c, err := vault.FromEnv(vault.Config{Getenv: func(name string) string { return env[name] }, Note: notesTo(io.Discard)})
	if err != nil {
		panic(err)
	}
	return c, server.Close
}

func TestVaultImportNamesADeletedEntry(t *testing.T) {
	c, stop := vaultThatSays(map[string]string{
		"kv/metadata/": `{"keys":["gone","live"]}`,
		"kv/data/gone": `{"data":null,"metadata":{"destroyed":true}}`,
		"kv/data/live": `{"data":{"a":"b"}}`,
	})
	defer stop()
	var said strings.Builder
	in := Importer{Namespace: "to", Note: notesTo(&said)}
	if err := in.ReadVault(t.Context(), c, "kv"); err != nil {
		t.Fatal(err)
	}
	all, attrs, err := in.Result("vault:kv")
	if err != nil || len(all) != 1 || string(all["live"].Reveal()) != `{"a":"b"}` || !attrs["live"].JSON {
		t.Errorf("%d secrets with %v, %v", len(all), attrs, err)
	}
	if !strings.Contains(said.String(), "the newest version of gone is deleted") {
		t.Errorf("it says %q", &said)
	}
}

func TestVaultImportTrustsCACertBytes(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"data":{"path":"kv/","options":{"version":"2"}}}`)
	}))
	defer server.Close()
	caPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	env := map[string]string{"VAULT_ADDR": server.URL, "VAULT_TOKEN": "token", "VAULT_CACERT_BYTES": string(caPEM)}
	c, err := vault.FromEnv(vault.Config{Getenv: func(name string) string { return env[name] }, Note: notesTo(io.Discard)})
	if err == nil {
		_, err = c.Open(t.Context(), vault.Selection{Path: "kv"})
	}
	if err != nil {
		t.Error(err)
	}
}
