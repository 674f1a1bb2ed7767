package relay

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// endToEndRoutes are the routes that carry values.
// In end-to-end mode the relay does the gateway's work for them, as far as the pages need it.
var endToEndRoutes = map[string]route{
	"GET /v1/ns/{ns}/secrets/{key}": getSecret,
	"POST /v1/ns/{ns}/batch":        runBatch,
	"POST /v1/ns/{ns}/env":          renderEnv,
}

func getSecret(c *client.Client, r *http.Request, _ []byte) (response, error) {
	if err := onlyParameters(r, "version"); err != nil {
		return response{}, err
	}
	path, err := dsv.ParsePath(r.PathValue("ns"), r.PathValue("key"))
	if err != nil {
		return response{}, err
	}
	version, err := strconv.ParseUint(cmp.Or(r.URL.Query().Get("version"), "0"), 10, 64)
	if err != nil {
		return response{}, dsv.Invalid("version", "is not a number")
	}
	found, err := c.Get(r.Context(), path, &dsv.ReadOptions{Version: version})
	if err != nil {
		return response{}, err
	}
	defer found.Value.Wipe()
	return response{http.StatusOK, dsv.AppendWithValue(nil, found, found.Value), found.Position}, nil
}

// operation is a dsv.Op as the pages send it.
type operation struct {
	dsv.Op
	Value    []byte `json:"value"`
	Metadata *struct {
		dsv.MetadataChange
		Due json.RawMessage `json:"due"` // A null removes the date, and a pointer would lose it.
	} `json:"metadata"`
}

func (o operation) parse() (dsv.Op, error) {
	op := o.Op
	if o.Value != nil {
		op.Value = dsv.SecretOf(o.Value)
	} else if op.HasValue() {
		return op, dsv.Invalid("value", "is missing")
	}
	if o.Metadata == nil {
		return op, nil
	}
	op.Metadata = &o.Metadata.MetadataChange
	if o.Metadata.Due != nil {
		op.Metadata.Due = new(dsv.Time)
		if json.Unmarshal(o.Metadata.Due, op.Metadata.Due) != nil {
			return op, dsv.Invalid("due", "is not a time")
		}
	}
	return op, nil
}

func runBatch(c *client.Client, r *http.Request, body []byte) (response, error) {
	var batch struct{ Operations []operation }
	defer func() {
		for _, o := range batch.Operations {
			clear(o.Value)
		}
	}()
	ns, err := readPost(r, body, &batch)
	if err != nil {
		return response{}, err
	}
	ops := make([]dsv.Op, len(batch.Operations))
	for i, o := range batch.Operations {
		if ops[i], err = o.parse(); err != nil {
			return response{}, dsv.AtIndex(err, i+1)
		}
	}
	result, err := c.Batch(r.Context(), ns, ops, &client.WriteOptions{IdempotencyKey: r.Header.Get("Idempotency-Key")})
	if err != nil {
		return response{}, err
	}
	if len(result.Found) == 0 {
		text, err := json.Marshal(map[string][]dsv.Written{"results": result.Written})
		return response{http.StatusOK, text, result.Position}, err
	}
	text := dsv.AppendList([]byte(`{"results":`), result.Found, func(f dsv.Found) dsv.Secret { return f.Value })
	for _, f := range result.Found {
		f.Value.Wipe()
	}
	return response{http.StatusOK, append(text, '}'), result.Position}, nil
}

func renderEnv(c *client.Client, r *http.Request, body []byte) (response, error) {
	var file struct{ Text string }
	ns, err := readPost(r, body, &file, "dialect")
	if err != nil {
		return response{}, err
	}
	env, err := c.Env(r.Context(), ns, dsv.EnvRequest{Text: []byte(file.Text), Dialect: r.URL.Query().Get("dialect")}, nil)
	if err != nil {
		return response{}, err
	}
	text, err := json.Marshal(env)
	return response{http.StatusOK, text, env.Position}, err
}

// readPost decodes a body, and returns the request's namespace.
// Its errors quote nothing of the body, which may contain values.
func readPost(r *http.Request, body []byte, into any, parameters ...string) (dsv.Namespace, error) {
	if err := onlyParameters(r, parameters...); err != nil {
		return dsv.Namespace{}, err
	}
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(into)
	if named, ok := err.(*dsv.Error); ok { // It says what is wrong with a key or a label.
		return dsv.Namespace{}, named
	}
	if err != nil || decoder.More() {
		return dsv.Namespace{}, dsv.Invalid("body", "is not JSON, or has a field that is unknown or malformed")
	}
	return dsv.ParseNamespace(r.PathValue("ns"))
}

// onlyParameters refuses a query parameter that would have no effect.
func onlyParameters(r *http.Request, known ...string) error {
	for name := range r.URL.Query() {
		if !slices.Contains(known, name) {
			return dsv.Invalid(name, "is not a parameter that dsvctl ui takes")
		}
	}
	return nil
}
