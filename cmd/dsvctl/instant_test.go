package main

import (
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// Each command that takes the values of an instant warns once if they may still change.
func TestNotFinalIsTold(t *testing.T) {
	node := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("DSV-Code", "ok")
		io.WriteString(w, `{"names":[{"namespace":"a","key":"K"},{"namespace":"a","key":"L"}],"value":"eA==","version":1,"not_final":true}`)
	}))
	defer node.Close()
	env := map[string]string{"DSV_ADDR": node.URL, "DSV_CA_PEM": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw}))}
	for _, command := range []string{"get K", "rollback K", "copy a:K b:K", "export -"} {
		said := new(strings.Builder)
		root := newRoot(&app{stdout: io.Discard, stderr: said, getenv: func(name string) string { return env[name] }})
		root.SetArgs(strings.Fields("secret " + command + " -n a --at 1h"))
		err := root.ExecuteContext(t.Context())
		if strings.Count(said.String(), notFinal) != 1 {
			t.Errorf("%s: %v, and it says\n%s", command, err, said)
		}
	}
}
