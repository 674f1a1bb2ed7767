package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// WriteOptions are the options of a write. A nil pointer stands for the zero value.
type WriteOptions struct {
	IfVersion   *uint64   // the live version must be this; 0 = none may be live. See also Client.Batch
	RequestedAt time.Time // is stored for information only; zero = the node's clock
	// IdempotencyKey makes a request safe to repeat for at least 24 hours: the repetition gets the same result, even a
	// refusal. Never reuse a key for another request, which may then get the first one's result and take no effect. If
	// it is empty, the client generates one, unless Config.Once is set.
	IdempotencyKey string

	// These are as in dsv.Op. A batch uses only the conditions, so set the others in its operations.
	IfLastVersion *uint64
	JSON          bool
	Force         bool
	Expires       time.Time
	TTL           time.Duration // is rounded up to seconds
	NoExpiry      bool
	Metadata      *dsv.MetadataChange
	Due           time.Time

	IfUnchangedSince *dsv.Position // the Position of a read, as in dsv.Op
	MovedTo          dsv.Path      // of a purge, as in dsv.Op
}

// needsJSONBody reports whether o has fields that only a JSON body can carry.
func (o *WriteOptions) needsJSONBody() bool {
	return o != nil && *o != WriteOptions{IfVersion: o.IfVersion, RequestedAt: o.RequestedAt, IdempotencyKey: o.IdempotencyKey}
}

// addConditionsTo returns a write of a batch with those conditions of o that it does not set itself.
func (o *WriteOptions) addConditionsTo(op dsv.Op) dsv.Op {
	if o == nil || op.Kind == dsv.OpGet {
		return op
	}
	op.IfVersion = cmp.Or(op.IfVersion, o.IfVersion)
	op.IfLastVersion = cmp.Or(op.IfLastVersion, o.IfLastVersion)
	if op.IfUnchangedSince == "" && o.IfUnchangedSince != nil {
		op.IfUnchangedSince = o.IfUnchangedSince.String()
	}
	return op
}

// addTo returns op with those fields of o that only a JSON body can carry.
func (o *WriteOptions) addTo(op dsv.Op) dsv.Op {
	if o == nil {
		return op
	}
	op.IfLastVersion = o.IfLastVersion
	op.JSON = o.JSON
	op.Force = o.Force
	op.Expires = dsv.Time{Time: o.Expires}
	op.TTLSeconds = int64(math.Ceil(o.TTL.Seconds()))
	if o.TTL < 0 {
		op.TTLSeconds = -1 // The node refuses it. Rounding could make it 0, which never expires.
	}
	op.NoExpiry = o.NoExpiry
	op.Metadata = o.Metadata
	op.Due = dsv.Time{Time: o.Due}
	if o.MovedTo != (dsv.Path{}) {
		op.MovedTo = o.MovedTo.String()
	}
	if o.IfUnchangedSince != nil {
		op.IfUnchangedSince = o.IfUnchangedSince.String()
	}
	return op
}

// Create writes a secret that is not live: it does not exist, is deleted or has expired. The caller keeps ownership of
// the value.
func (c *Client) Create(ctx context.Context, p dsv.Path, value dsv.Secret, o *WriteOptions) (dsv.Written, error) {
	return c.write(ctx, "create", http.MethodPost, p, "", value, o)
}

// Update makes a new version of a live secret. If the caller may read it and its value is the same, that version stays,
// with each date that o does not give.
func (c *Client) Update(ctx context.Context, p dsv.Path, value dsv.Secret, o *WriteOptions) (dsv.Written, error) {
	return c.write(ctx, "update", http.MethodPut, p, "?upsert=false", value, o)
}

// Put creates a secret, or updates it if it is live.
func (c *Client) Put(ctx context.Context, p dsv.Path, value dsv.Secret, o *WriteOptions) (dsv.Written, error) {
	return c.write(ctx, "put", http.MethodPut, p, "?upsert=true", value, o)
}

func (c *Client) write(ctx context.Context, op, method string, p dsv.Path, query string, value dsv.Secret, o *WriteOptions) (dsv.Written, error) {
	if c.EndToEnd() {
		return c.writeAtHolders(ctx, op, p, o.addTo(dsv.Op{Kind: dsv.OpKind(op), Value: value}), o)
	}
	q := c.newSecretWrite(op, method, p, query, o)
	q.valueNS = p.NS
	if o.needsJSONBody() {
		return c.writeJSON(ctx, q, o.addTo(dsv.Op{}), valueOf(dsv.Op{Kind: dsv.OpPut, Value: value}))
	}
	q.header["Content-Type"] = []string{"application/octet-stream"}
	q.body = value.Reveal()
	return c.doWrite(ctx, q)
}

// writeJSON sends a write whose body has op and a value.
func (c *Client) writeJSON(ctx context.Context, q *call, op dsv.Op, value dsv.Secret) (dsv.Written, error) {
	q.header["Content-Type"] = []string{"application/json"}
	q.body = dsv.AppendWithValue(nil, op, value)
	defer clear(q.body)
	return c.doWrite(ctx, q)
}

// Delete hides a secret by ending the interval of its current version. The history stays.
func (c *Client) Delete(ctx context.Context, p dsv.Path, o *WriteOptions) (dsv.Written, error) {
	if c.EndToEnd() {
		return c.writeAtHolders(ctx, "delete", p, o.addTo(dsv.Op{Kind: dsv.OpDelete}), o)
	}
	return c.doWrite(ctx, c.newSecretWrite("delete", http.MethodDelete, p, "", o))
}

// Undelete brings the last version back. If that has expired, o must give it another expiry, unless a limit does.
func (c *Client) Undelete(ctx context.Context, p dsv.Path, o *WriteOptions) (dsv.Written, error) {
	if c.EndToEnd() {
		return c.writeAtHolders(ctx, "undelete", p, o.addTo(dsv.Op{Kind: dsv.OpUndelete}), o)
	}
	return c.doWrite(ctx, c.newSecretWrite("undelete", http.MethodPost, p, "/undelete", o))
}

// Destroy removes the shards of the named versions for good. An empty list is an error; see [Client.DestroyAll].
func (c *Client) Destroy(ctx context.Context, p dsv.Path, versions []uint64, o *WriteOptions) (dsv.Written, error) {
	if len(versions) == 0 {
		return dsv.Written{}, dsv.Invalid("versions", "is empty: name the versions, or call DestroyAll")
	}
	return c.destroy(ctx, p, dsv.Op{Versions: ascending(versions)}, o)
}

// DestroyAll removes the shards of every version for good.
func (c *Client) DestroyAll(ctx context.Context, p dsv.Path, o *WriteOptions) (dsv.Written, error) {
	return c.destroy(ctx, p, dsv.Op{All: true}, o)
}

func (c *Client) destroy(ctx context.Context, p dsv.Path, which dsv.Op, o *WriteOptions) (dsv.Written, error) {
	if c.EndToEnd() {
		which.Kind = dsv.OpDestroy
		return c.writeAtHolders(ctx, "destroy", p, o.addTo(which), o)
	}
	q := c.newSecretWrite("destroy", http.MethodPost, p, "/destroy", o)
	q.setJSONBody(o.addTo(which))
	return c.doWrite(ctx, q)
}

// ascending returns the versions as the API takes them: sorted, and each once.
func ascending(versions []uint64) []uint64 {
	return slices.Compact(slices.Sorted(slices.Values(versions)))
}

// newSecretWrite returns a call that writes one secret. It has a body only if o needs one.
func (c *Client) newSecretWrite(op, method string, p dsv.Path, rest string, o *WriteOptions) *call {
	q := &call{op: op, name: p.String(), method: method, url: secretURL(p) + rest, header: make(http.Header, 8)}
	q.mayOverlap = true
	if o != nil && o.IfVersion != nil {
		q.header["If-Match"] = []string{`"` + strconv.FormatUint(*o.IfVersion, 10) + `"`}
	}
	if o.needsJSONBody() {
		q.setJSONBody(o.addTo(dsv.Op{}))
	}
	c.setWriteHeaders(q, o)
	return q
}

// setWriteHeaders gives a write its idempotency key and the time of the request.
func (c *Client) setWriteHeaders(q *call, o *WriteOptions) {
	o = cmp.Or(o, &WriteOptions{})
	key := o.IdempotencyKey
	if key == "" && !c.cfg.Once {
		key = rand.Text()
	}
	if key != "" {
		q.header["Idempotency-Key"] = []string{key}
	}
	if !o.RequestedAt.IsZero() {
		q.header["Dsv-Requested-At"] = []string{dsv.Time{Time: o.RequestedAt}.String()}
	}
}

func (q *call) setJSONBody(v any) {
	q.header["Content-Type"] = []string{"application/json"}
	q.body, _ = json.Marshal(v) // plain structs of ours always encode
}

func (c *Client) doWrite(ctx context.Context, q *call) (w dsv.Written, err error) {
	a, err := c.do(ctx, q)
	if err != nil {
		return dsv.Written{}, err
	}
	if a.status == http.StatusNoContent {
		w.Version, _ = strconv.ParseUint(a.header.Get("DSV-Version"), 10, 64)
		w.PreviousValidTo = headerTime(a.header, "DSV-Valid-To")
		w.Operation = a.header.Get("DSV-Operation")
	} else if err := json.Unmarshal(a.body, &w); err != nil {
		return dsv.Written{}, q.malformed(err)
	}
	w.Position = a.position
	return w, nil
}

// Batch applies all operations atomically, or none. They must be all gets or all writes. If one fails, the error has
// its 1-based Index. A condition in o applies to each write that does not set the same field itself.
func (c *Client) Batch(ctx context.Context, ns dsv.Namespace, ops []dsv.Op, o *WriteOptions) (dsv.BatchResult, error) {
	q := &call{op: "batch", name: ns.String(), method: http.MethodPost, url: nsURL(ns) + "/batch", header: http.Header{"Content-Type": {"application/json"}}}
	q.mayOverlap = true
	q.read = len(ops) > 0 && ops[0].Kind == dsv.OpGet
	if !q.read {
		c.setWriteHeaders(q, o)
	}
	ops = slices.Clone(ops)
	for i := range ops {
		ops[i] = o.addConditionsTo(ops[i])
		ops[i].Versions = ascending(ops[i].Versions)
		ops[i].Value = valueOf(ops[i])
		if ops[i].HasValue() {
			q.valueNS = ns
		}
	}
	if c.EndToEnd() {
		return atHolders(ctx, c, "batch", ns.String(), func(ctx context.Context, h Holders) (dsv.BatchResult, error) {
			return h.Batch(ctx, ns, ops, *cmp.Or(o, &WriteOptions{}))
		})
	}
	q.body = append(dsv.AppendList([]byte(`{"operations":`), ops, valueOf), '}')
	defer clear(q.body)
	var written struct{ Results []dsv.Written }
	var found struct{ Results []foundWire }
	var answer any = &written
	if q.read {
		answer = &found
	}
	a, err := c.fetch(ctx, q, answer)
	if err != nil {
		return dsv.BatchResult{}, err
	}
	r := dsv.BatchResult{Written: written.Results, Found: lists.Map(found.Results, foundWire.found), Position: a.position}
	if len(r.Written)+len(r.Found) != len(ops) {
		return dsv.BatchResult{}, q.malformed(errors.New("it has another length"))
	}
	return r, nil
}

// valueOf returns the value that an operation sends. An empty value is not nil, so that it is encoded.
func valueOf(o dsv.Op) dsv.Secret {
	if o.HasValue() && o.Value.Len() == 0 {
		return dsv.SecretOf([]byte{})
	}
	return o.Value
}

// foundWire is a dsv.Found as it is on the wire, with its value unmasked.
type foundWire struct {
	dsv.Found
	Value []byte `json:"value"`
}

func (f foundWire) found() dsv.Found {
	f.Found.Value = dsv.SecretOf(f.Value)
	return f.Found
}

// Get reads a value. With nil options, it makes a strict (linearizable) read of the current version.
func (c *Client) Get(ctx context.Context, p dsv.Path, o *dsv.ReadOptions) (dsv.Found, error) {
	if c.EndToEnd() {
		return c.readAtHolders(ctx, "get", p, o, true)
	}
	var f foundWire
	a, err := c.fetch(ctx, newSecretRead("get", http.MethodGet, p, "", o), &f)
	if err != nil {
		return dsv.Found{}, err
	}
	f.Position, f.Lag = a.position, a.lag
	return f.found(), nil
}

// Head is Get without the value. Use it to check whether a secret exists.
func (c *Client) Head(ctx context.Context, p dsv.Path, o *dsv.ReadOptions) (dsv.Found, error) {
	if c.EndToEnd() {
		return c.readAtHolders(ctx, "head", p, o, false)
	}
	a, err := c.do(ctx, newSecretRead("head", http.MethodHead, p, "", o))
	if err != nil {
		return dsv.Found{}, err
	}
	h := a.header
	f := dsv.Found{
		Namespace: p.NS.String(), Key: p.Key.String(), State: h.Get("DSV-State"), Author: h.Get("DSV-Author"),
		ValidFrom: headerTime(h, "DSV-Valid-From"), ValidTo: headerTime(h, "DSV-Valid-To"), RequestedAt: headerTime(h, "DSV-Requested-At"),
		NotFinal: h.Get("DSV-Not-Final") != "",
		JSON:     h.Get("DSV-JSON") != "", Expires: headerTime(h, "DSV-Expires"), Due: headerTime(h, "DSV-Due"),
		Position: a.position, Lag: a.lag,
	}
	f.Version, _ = strconv.ParseUint(h.Get("DSV-Version"), 10, 64)
	f.PaddedSize, _ = strconv.Atoi(h.Get("DSV-Padded-Size"))
	f.TTLSeconds, _ = strconv.ParseInt(h.Get("DSV-TTL-Seconds"), 10, 64)
	return f, nil
}

// History lists all versions of a secret, without values. Of the options, only Consistency and MinPosition are used.
func (c *Client) History(ctx context.Context, p dsv.Path, o *dsv.ReadOptions) (h dsv.History, err error) {
	a, err := c.fetch(ctx, newSecretRead("history", http.MethodGet, p, "/versions", o), &h)
	h.Position = a.position
	return h, err
}

// newSecretRead returns a call that reads one secret.
func newSecretRead(op, method string, p dsv.Path, rest string, o *dsv.ReadOptions) *call {
	q := newReadCall(op, method, p.String(), secretURL(p)+rest)
	o = cmp.Or(o, &dsv.ReadOptions{})
	if o.Version != 0 {
		q.param("version", strconv.FormatUint(o.Version, 10))
	}
	q.param("at", dsv.Time{Time: o.At}.String())
	q.setConsistency(o.Consistency, o.MinPosition)
	return q
}

func (q *call) setConsistency(consistency dsv.Consistency, minPosition *dsv.Position) {
	q.param("consistency", string(consistency))
	if minPosition != nil {
		q.header["Dsv-Min-Position"] = []string{minPosition.String()}
	}
}

// param adds a query parameter, unless it is empty.
func (q *call) param(name, value string) {
	if value == "" {
		return
	}
	sep := "?"
	if strings.Contains(q.url, "?") {
		sep = "&"
	}
	q.url += sep + name + "=" + url.QueryEscape(value)
}

func (q *call) flag(name string, set bool) {
	if set {
		q.param(name, "true")
	}
}

func nsURL(ns dsv.Namespace) string {
	return "/v1/ns/" + url.PathEscape(ns.String())
}

// ambiguousNamespace returns the namespace of a URL if a node could mistake it for another, so that a header must
// repeat it. That happens in two cases: in a path, "-" stands for that header, and a/secrets leads to the secrets of a
// if a proxy decodes the slash.
func ambiguousNamespace(target string) (dsv.Namespace, bool) {
	element, _, _ := strings.Cut(strings.TrimPrefix(target, "/v1/ns/"), "/")
	if element != "-" && !strings.Contains(element, "%2Fsecrets") {
		return dsv.Namespace{}, false
	}
	ns, err := dsv.ParseNamespace(dsv.Unescape(element))
	return ns, err == nil
}

func secretURL(p dsv.Path) string { return nsURL(p.NS) + "/secrets/" + url.PathEscape(p.Key.String()) }

func headerTime(h http.Header, name string) dsv.Time {
	t, _ := time.Parse(time.RFC3339Nano, h.Get(name)) // zero where there is none
	return dsv.Time{Time: t}
}
