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
			if r.StatusCode != 400 || r.Header.Get("DSV-Code") != "path_decoded" || !namesHeader {
				t.Errorf("%s %s: %d %s", route.Method, path, r.StatusCode, r.Text)
			}
		}
	}
}

func TestUnknownRoutesLookLikeNoMissingSecret(t *testing.T) {
	n := apitest.Serve(t, nil)
	for _, path := range []string{
		"/v1/ns/a%2Ftenant", "/v1/ns/a/later", "/v1/ns/a%2Fb/later", "/v1/ns/a/secrets/K/later", "/v1/ns/a/secrets/",
		"/v1/ns/a%2fb/secrets/K/history", "/ns/a/secrets/K", "/v2/ns/a/secrets/K", "/dsv/v1/ns/a/secrets/K",
	} {
		for _, method := range []string{"GET", "DELETE"} {
			apitest.MustProblem(t, apitest.Call(t, n, method, path, "", ""), 400, dsv.CodeNoRoute)
		}
	}
}

func TestTheHintOnEscapingSaysWhatToSend(t *testing.T) {
	n := apitest.Serve(t, nil)
	token := n.Token(auth.AllVerbs, "")
	for _, x := range []struct{ method, path, body, want string }{
		{"POST", "/v1/ns/a/secrets/a%40b.com", `{"text":"x"}`, "send %2540"},
		{"GET", "/v1/ns/a/secrets/a@b.com", "", "send %2540"},
		{"GET", "/v1/ns/caf%C3%A9/secrets", "", "send %25C3%25A9"},
		{"GET", "/v1/ns/a/secrets?prefix=a%40", "", "send %2540"},
		{"GET", "/v1/cluster/secrets?below=a%40b", "", "send %2540"},
		{"GET", "/v1/ns/a/secrets/100%25", "", "as %2525"},
		{"POST", "/v1/ns/a/batch", `{"operations":[{"op":"get","key":"a@b"}]}`, "here %40"},
	} {
		p := apitest.MustProblem(t, apitest.Call(t, n, x.method, x.path, token, x.body), 400, dsv.CodeInvalid)
		if !strings.HasSuffix(p.Detail, x.want) {
			t.Errorf("%s: %s, want %s", x.path, p.Detail, x.want)
		}
	}
	apitest.MustStatus(t, apitest.Call(t, n, "POST", "/v1/ns/a/secrets/a%2540b.com", token, `{"text":"x"}`), 201)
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
