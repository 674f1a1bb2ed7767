package client_test

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"os"
	"testing"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

// A program that was written for release 0.1 compiles, and works with today's API.
func TestProgramOfAnEarlierRelease(t *testing.T) {
	vault := apitest.New()
	node := apitest.Serve(t, vault, nil)
	ca, err := os.ReadFile(node.CAFile)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	defer transport.CloseIdleConnections()
	oldProgram(t, node.URL, vault.Token(auth.AllVerbs, ""), transport)
}
