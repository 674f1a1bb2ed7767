package api_test

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

func TestANodeThatFailsItsProbeSendsRefusedCallersAway(t *testing.T) {
	for _, tt := range []struct {
		kind     dsv.Kind
		code     dsv.Code
		canWrite bool
		closes   bool
	}{
		{dsv.KindUnavailable, dsv.CodeWriteQuorum, false, true},
		{dsv.KindDiskFull, dsv.CodeDiskFull, false, true},
		{dsv.KindUnavailable, dsv.CodeWriteQuorum, true, false},
		{dsv.KindNotFound, dsv.CodeNotFound, false, false},
	} {
		n := apitest.Serve(t, func(c *api.Config) {
			c.Checks = func(need string) []api.Check { return []api.Check{{OK: tt.canWrite || need != "write"}} }
		})
		token := n.Token(auth.AllVerbs, "")
		n.FailWith(dsv.E(tt.kind, tt.code, "refused"))
		r := apitest.Call(t, n, "GET", "/v1/ns/a/secrets/K", token, "")
		apitest.MustStatus(t, r, tt.kind.Status())
		if r.Close != tt.closes {
			t.Errorf("%+v: the connection closes: %t", tt, r.Close)
		}
	}
}

func TestAStoppingNodeAnswersWhomItHasAccepted(t *testing.T) {
	n := apitest.Serve(t, nil)
	addr := n.URL[len("https://"):]
	conn, err := tls.Dial("tcp", addr, &tls.Config{RootCAs: n.Roots})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	var wg sync.WaitGroup
	defer wg.Wait()
	n.Server.Drain()
	wg.Go(func() { n.Server.Shutdown(t.Context()) })
	for { // The request must come after the port has closed.
		probe, err := net.Dial("tcp", addr)
		if err != nil {
			break
		}
		_ = probe.Close()
	}

	if _, err := io.WriteString(conn, "GET /livez HTTP/1.1\r\nHost: dsv\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK || !resp.Close {
		t.Errorf("status %s, and the connection closes: %t", resp.Status, resp.Close)
	}
}
