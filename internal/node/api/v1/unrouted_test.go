package v1_test

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

func TestEveryDecodedPathHasItsOwnCode(t *testing.T) {
	n := apitest.Serve(t, nil)
	for _, route := range n.Routes() {
		if !strings.Contains(route.Pattern, "{ns}") {
			continue
		}
		for _, ns := range []string{"a/b", "watch/b/c", "a/b/secrets", "a%2520b/c"} {
			path := strings.NewReplacer("{ns}", ns, "{key}", "K").Replace(route.Pattern)
			r := apitest.Call(t, n, route.Method, path, "", "")
			namesHeader := route.Method == http.MethodHead || strings.Contains(r.Text, "X-DSV-Namespace")
			if r.StatusCode != 404 || r.Header.Get("DSV-Code") != "path_decoded" || !namesHeader {
				t.Errorf("%s %s: %d %s", route.Method, path, r.StatusCode, r.Text)
			}
		}
	}
}

// Clients tell by this code that a node is too old for a route.
func TestUnknownRoutesStayNotFound(t *testing.T) {
	n := apitest.Serve(t, nil)
	for _, path := range []string{"a/later", "a%2Fb/later", "a/secrets/K/later", "a%2fb/secrets/K/history", "a/secrets/"} {
		apitest.MustProblem(t, apitest.Call(t, n, "GET", "/v1/ns/"+path, "", ""), 404, dsv.CodeNotFound)
	}
}

func TestClientTakesNoDecodedPathForAnAbsentSecret(t *testing.T) {
	n := apitest.Serve(t, nil)
	node, err := url.Parse(n.URL)
	if err != nil {
		t.Fatal(err)
	}
	proxy := httptest.NewTLSServer(&httputil.ReverseProxy{
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: n.Roots}, DisableKeepAlives: true},
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(node)
			r.Out.URL.RawPath = ""
		},
	})
	defer proxy.Close()
	roots := x509.NewCertPool()
	roots.AddCert(proxy.Certificate())
	c := apitest.NewClient(t, n.Token(auth.AllVerbs, ""), &apitest.Node{URL: proxy.URL, Roots: roots})

	for _, ns := range []string{"a/b", "a/secrets"} { // Decoded, the list of the second is the path of the secret a:secrets.
		p := apitest.MustPath(t, ns, "K")
		errs := map[string]error{}
		_, errs["get"] = c.Get(t.Context(), p, nil)
		_, errs["head"] = c.Head(t.Context(), p, nil)
		_, errs["delete"] = c.Delete(t.Context(), p, nil)
		_, errs["list"] = c.List(t.Context(), p.NS, nil)
		_, errs["history"] = c.NamespaceHistory(t.Context(), p.NS, nil)
		for name, err := range errs {
			if dsv.CodeOf(err) != dsv.CodePathDecoded || dsv.KindOf(err) != dsv.KindInternal || !strings.Contains(err.Error(), "proxy") {
				t.Errorf("%s in %s: %v", name, ns, err)
			}
		}
	}
}
