package vault_test

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/api/vault"
	"github.com/dsvault/dsv/tests/kit/apitest"
	"github.com/dsvault/dsv/tests/kit/core"
)

func TestRefusalsNameTheProtectedPrefix(t *testing.T) {
	c := core.New(t, core.Options{})
	n := apitest.ServeGateway(t, api.GatewayOf(c.Nodes[0].Gateway), func(c *api.Config) { c.Protocols = append(c.Protocols, vault.New(nil)) })
	want := func(request string, status int, words string) {
		method, rest, _ := strings.Cut(request, " ")
		path, body, _ := strings.Cut(rest, " ")
		r := apitest.Call(t, n, method, "/v1/"+path, string(c.Token.Reveal()), body)
		if r.StatusCode != status || !strings.Contains(r.Text, words) {
			t.Errorf("%s: %d %s", request, r.StatusCode, r.Text)
		}
	}
	want("POST sys/mounts/one"+version1, 204, "")
	c.Protect("one", "two/pay")
	c.Nodes[0].Applied(0, c.AppendBarrier(0))

	want("GET one/db", 403, "prefix one is protected")
	want("GET two/data/pay/db", 403, "prefix two/pay is protected")
	want("GET two/data/pay/@all", 403, "prefix two/pay is protected")
	want("GET two/metadata/pay?list=true", 403, "prefix two/pay is protected")
	want(`POST two/data/pay/db {"data":{"a":"b"}}`, 403, "prefix two/pay is protected")
	want(`POST two/config {"max_versions":1}`, 403, "protected prefix two/pay")
	want("DELETE sys/mounts/two", 403, "protected prefix two/pay")
	want("GET ns/one/secrets/db", 403, `"code":"protected"`)
	want("GET whoami", 200, `"protected":["one","two/pay"]`)
	want("GET cluster", 200, `"protected":["one","two/pay"]`)
}
