package v1

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/api"
)

// Protocol is the native protocol, for [api.Config.Protocols].
type Protocol struct{}

// Token returns the bearer token of the header Authorization.
func (Protocol) Token(h http.Header) (token string, sent bool) {
	return api.BearerToken(h)
}

// ParsePath parses the path elements {ns} and {key}, as far as the route has them.
func (Protocol) ParsePath(c *api.Call) (path dsv.Path, err error) {
	if !strings.Contains(c.Route.Pattern, "{ns}") {
		return path, nil
	}
	path.NS, err = namespace(c)
	if err == nil && c.Route.Guard == api.Secret {
		path.Key, err = dsv.ParseKey(c.Param("key"))
	}
	return path, err
}

// namespace parses the namespace of the path or of the header X-DSV-Namespace.
func namespace(c *api.Call) (dsv.Namespace, error) {
	inPath := c.Param("ns")
	inHeader := c.Header("X-Dsv-Namespace")
	switch {
	case len(c.R.Header["X-Dsv-Namespace"]) > 1:
		return dsv.Namespace{}, dsv.Invalid("X-DSV-Namespace", "is given twice")
	case inHeader == "" && inPath == "-":
		return dsv.Namespace{}, dsv.Invalid("namespace", `"-" stands for the header X-DSV-Namespace, which is missing`)
	case inHeader == "":
		return dsv.ParseNamespace(inPath)
	case len(inHeader) > len(inPath) && strings.HasPrefix(c.R.URL.Path, "/v1/ns/"+inHeader+"/"):
		// A proxy has decoded the %2F in a namespace such as a/secrets, so the request matched a route of the namespace
		// a.
		return dsv.Namespace{}, errPathDecoded
	case inPath != "-" && inPath != inHeader:
		return dsv.Namespace{}, dsv.Invalid("namespace", "differs between the path and X-DSV-Namespace")
	}
	return dsv.ParseNamespace(inHeader)
}

// WriteError answers with a problem document (RFC 9457).
func (Protocol) WriteError(c *api.Call, e *dsv.Error) {
	h := c.W.Header()
	switch {
	case e == api.ErrNoRoute:
		e = unroutedError(c.R.URL)
		c.SetCode(e.Code)
	case e.Code == dsv.CodeInvalid:
		e = adviseForURL(e, c.R.URL)
	case e.Kind == dsv.KindUnauthenticated:
		h.Set("Www-Authenticate", `Bearer realm="dsv"`)
	}
	setHeader(h, "Dsv-Operation", e.Operation)
	body, _ := json.Marshal(e.Problem(c.ID)) // Plain fields always encode.
	_ = c.Send(e.Kind.Status(), dsv.ProblemType, body)
}

// call is a request that has passed the pipeline, with its parsed query. It is passed by value, which keeps
// it off the heap.
type call struct {
	*api.Call
	query url.Values
}

// handler adapts handle to the pipeline. It refuses a query that has other parameters than params.
func handler(handle func(call) error, params ...string) func(*api.Call) error {
	return func(c *api.Call) error {
		query, err := parseQuery(c.R, params)
		if err != nil {
			return err
		}
		return handle(call{c, query})
	}
}
