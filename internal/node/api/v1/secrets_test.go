package v1_test

import (
	"context"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

// TestLifeOfASecret takes every verb through the client and the real routes.
func TestLifeOfASecret(t *testing.T) {
	n := apitest.Serve(t, nil)
	c := apitest.NewClient(t, n.Token(auth.AllVerbs, ""), n)
	ctx := context.Background()
	p := apitest.MustPath(t, "team-a/app", "DB_PASSWORD")
	val := func(s string) dsv.Secret { return dsv.SecretOf([]byte(s)) }

	w, err := c.Create(ctx, p, val("one\x00\xff"), nil)
	if err != nil || w.Version != 1 || w.ValidFrom.IsZero() || !w.PreviousValidTo.IsZero() || w.Key != "DB_PASSWORD" || w.Namespace != "team-a/app" {
		t.Fatalf("create: %+v, %v", w, err)
	}
	if w.Position.Offset == 0 || w.Operation == "" {
		t.Errorf("create stands on %v, operation %q", w.Position, w.Operation)
	}
	if _, err = c.Create(ctx, p, val("x"), nil); dsv.CodeOf(err) != dsv.CodeExists || dsv.KindOf(err) != dsv.KindConflict {
		t.Errorf("second create: %v", err)
	}
	one, first := uint64(1), w.ValidFrom
	if w, err = c.Update(ctx, p, val("two"), &client.WriteOptions{IfVersion: &one}); err != nil || w.Version != 2 || !w.ValidFrom.After(first.Time) {
		t.Fatalf("update: %+v, %v", w, err)
	}
	second := w.ValidFrom
	if _, err = c.Update(ctx, p, val("x"), &client.WriteOptions{IfVersion: &one}); dsv.CodeOf(err) != dsv.CodeVersionMismatch {
		t.Errorf("stale update: %v", err)
	}
	if w, err = c.Update(ctx, p, val("two"), nil); err != nil || !w.Unchanged || w.Version != 2 {
		t.Errorf("equal update: %+v, %v", w, err)
	}
	if w, err = c.Put(ctx, p, val(""), nil); err != nil || w.Version != 3 {
		t.Errorf("put of the empty value: %+v, %v", w, err)
	}
	for _, tt := range []struct {
		o     *dsv.ReadOptions
		value string
		state string
	}{
		{nil, "", "current"},
		{&dsv.ReadOptions{Version: 1}, "one\x00\xff", "past"},
		{&dsv.ReadOptions{At: second.Time}, "two", "past"},
		{&dsv.ReadOptions{Consistency: dsv.Local}, "", "current"},
	} {
		f, err := c.Get(ctx, p, tt.o)
		if err != nil || string(f.Value.Reveal()) != tt.value || f.State != tt.state || f.Author == "" || f.PaddedSize == 0 {
			t.Errorf("get %+v: %+v, %v", tt.o, f, err)
		}
		h, err := c.Head(ctx, p, tt.o)
		f.Value, f.Lag, f.Position = dsv.Secret{}, h.Lag, h.Position // The last two move with time.
		if diff := cmp.Diff(f, h, cmp.Comparer(func(a, b dsv.Secret) bool { return a.Len() == b.Len() })); diff != "" || err != nil {
			t.Errorf("head differs from get: %s, %v", diff, err)
		}
	}
	if w, err = c.Delete(ctx, p, nil); err != nil || w.Version != 3 || w.PreviousValidTo.IsZero() || w.Operation == "" {
		t.Errorf("delete: %+v, %v", w, err)
	}
	for _, o := range []*dsv.ReadOptions{nil, {Version: 9}} {
		if _, err = c.Get(ctx, p, o); dsv.KindOf(err) != dsv.KindNotFound {
			t.Errorf("get %+v of a deleted secret: %v", o, err)
		}
		if _, err = c.Head(ctx, p, o); dsv.CodeOf(err) != dsv.CodeNotFound {
			t.Errorf("head %+v of a deleted secret: %v", o, err)
		}
	}
	if w, err = c.Undelete(ctx, p, nil); err != nil || w.Version != 3 {
		t.Errorf("undelete: %+v, %v", w, err)
	}
	if _, err = c.Undelete(ctx, p, nil); dsv.KindOf(err) != dsv.KindConflict {
		t.Errorf("second undelete: %v", err)
	}
	if _, err = c.Destroy(ctx, p, []uint64{1, 2}, nil); err != nil {
		t.Errorf("destroy: %v", err)
	}
	if _, err = c.Get(ctx, p, &dsv.ReadOptions{Version: 1}); dsv.CodeOf(err) != dsv.CodeDestroyed {
		t.Errorf("get of a destroyed version: %v", err)
	}
	if _, err = c.Head(ctx, p, &dsv.ReadOptions{Version: 1}); dsv.CodeOf(err) != dsv.CodeDestroyed {
		t.Errorf("head of a destroyed version: %v", err)
	}
	h, err := c.History(ctx, p, nil)
	if err != nil || len(h.Versions) != 3 {
		t.Fatalf("history: %+v, %v", h, err)
	}
	var states []string
	for _, ver := range h.Versions {
		states = append(states, ver.State)
	}
	if diff := cmp.Diff([]string{"destroyed", "destroyed", "current"}, states); diff != "" {
		t.Error(diff)
	}
	if ivs := h.Versions[2].Intervals; len(ivs) != 2 || !ivs[1].To.IsZero() || ivs[0].To.IsZero() {
		t.Errorf("intervals %v", ivs)
	}
	if s, err := c.Shards(ctx, p); err != nil || len(s.Versions) != 1 || s.Versions[0].Holders[2].State != "good" {
		t.Errorf("shards: %+v, %v", s, err)
	}
	for _, none := range [][]uint64{nil, {}} { // a list that a filter left empty must not mean every version
		if _, err = c.Destroy(ctx, p, none, nil); dsv.AsError(err).Field != "versions" {
			t.Errorf("destroy of no version: %v", err)
		}
		ops := []dsv.Op{{Kind: dsv.OpDestroy, Key: p.Key, Versions: none}}
		if _, err = c.Batch(ctx, p.NS, ops, nil); dsv.AsError(err).Field != "versions" {
			t.Errorf("destroy of no version in a batch: %v", err)
		}
	}
	if f, err := c.Get(ctx, p, nil); err != nil || f.Version != 3 {
		t.Errorf("after the refused destroys: %+v, %v", f, err)
	}
	if _, err = c.DestroyAll(ctx, p, nil); err != nil {
		t.Errorf("destroy all: %v", err)
	}
	if w.Operation != "" {
		id, _ := dsv.ParseTxID(w.Operation)
		if o, err := c.Operation(ctx, id); err != nil || o.State != dsv.Committed || o.Results[0].Version != 3 {
			t.Errorf("operation: %+v, %v", o, err)
		}
	}
}

func TestNamesDoNotCollide(t *testing.T) {
	n := apitest.Serve(t, nil)
	c := apitest.NewClient(t, n.Token(auth.AllVerbs, ""), n)
	names := strings.Fields("o:a.b.c o/a:b.c o/a/b:c o.a:b.c o.a.b:c o-a:b.c o_a:b.c O/a:b.c o/a:b_c o/a:B.C")
	for _, name := range names {
		ns, key, _ := strings.Cut(name, ":")
		if _, err := c.Create(t.Context(), apitest.MustPath(t, ns, key), dsv.SecretOf([]byte(name)), nil); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, name := range names {
		ns, key, _ := strings.Cut(name, ":")
		if f, err := c.Get(t.Context(), apitest.MustPath(t, ns, key), nil); err != nil || string(f.Value.Reveal()) != name {
			t.Errorf("%s has %q, %v", name, f.Value.Reveal(), err)
		}
	}
}

func TestListPages(t *testing.T) {
	n := apitest.Serve(t, nil)
	c := apitest.NewClient(t, n.Token(auth.AllVerbs, ""), n)
	ctx := context.Background()
	for _, k := range []string{"B", "A", "C", "AA"} {
		if _, err := c.Create(ctx, apitest.MustPath(t, "ns", k), dsv.SecretOf([]byte(k)), nil); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.Delete(ctx, apitest.MustPath(t, "ns", "C"), nil); err != nil {
		t.Fatal(err)
	}
	var got []string
	o := &dsv.ListOptions{Limit: 2, Deleted: true}
	for {
		page, err := c.List(ctx, apitest.MustPath(t, "ns", "x").NS, o)
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range page.Names {
			got = append(got, n.Key)
		}
		if o.After = page.Next; o.After == "" {
			break
		}
	}
	if diff := cmp.Diff([]string{"A", "AA", "B", "C"}, got); diff != "" {
		t.Error(diff)
	}
	page, err := c.List(ctx, apitest.MustPath(t, "ns", "x").NS, &dsv.ListOptions{Prefix: "A"})
	if err != nil || len(page.Names) != 2 || page.Next != "" {
		t.Errorf("prefix: %+v, %v", page, err)
	}
}

func TestBatchThroughClient(t *testing.T) {
	n := apitest.Serve(t, nil)
	c := apitest.NewClient(t, n.Token(auth.AllVerbs, ""), n)
	ctx := context.Background()
	ns := apitest.MustPath(t, "ns/sub", "x").NS
	key := func(s string) dsv.Key { return apitest.MustPath(t, "x", s).Key }
	zero := uint64(0)
	r, err := c.Batch(ctx, ns, []dsv.Op{
		{Kind: dsv.OpCreate, Key: key("A"), Value: dsv.SecretOf([]byte("a")), IfVersion: &zero},
		{Kind: dsv.OpPut, Key: key("B"), Value: dsv.SecretOf(nil)},
	}, nil)
	if err != nil || len(r.Written) != 2 || r.Written[1].Key != "B" || r.Written[1].Version != 1 {
		t.Fatalf("%+v, %v", r, err)
	}
	r, err = c.Batch(ctx, ns, []dsv.Op{{Kind: dsv.OpGet, Key: key("B")}, {Kind: dsv.OpGet, Key: key("A"), Version: 1}}, nil)
	if err != nil || len(r.Found) != 2 || r.Found[0].Value.Len() != 0 || string(r.Found[1].Value.Reveal()) != "a" {
		t.Fatalf("%+v, %v", r, err)
	}
	_, err = c.Batch(ctx, ns, []dsv.Op{
		{Kind: dsv.OpDelete, Key: key("A")}, {Kind: dsv.OpDestroy, Key: key("B"), Versions: []uint64{1}}, {Kind: dsv.OpCreate, Key: key("C")}, {Kind: dsv.OpUpdate, Key: key("NONE")},
	}, nil)
	if e := dsv.AsError(err); e == nil || e.Index != 4 || e.Code != dsv.CodeNotFound {
		t.Errorf("%+v", e)
	}
	if _, err := c.Get(ctx, dsv.Path{NS: ns, Key: key("C")}, nil); dsv.KindOf(err) != dsv.KindNotFound {
		t.Errorf("a refused batch left something: %v", err)
	}
}

func TestTokensThroughClient(t *testing.T) {
	n := apitest.Serve(t, nil)
	c := apitest.NewClient(t, n.Token(auth.AllVerbs, ""), n)
	ctx := context.Background()
	put := func(s *metapb.Setting) error {
		n.Cluster.Signed(s)
		_, err := c.PutSetting(ctx, auth.ToAPISetting(s))
		return err
	}
	made := auth.NewToken()
	s, err := auth.Issue(made, auth.TokenRequest{Name: "ci \"β\"", Prefixes: []string{"team-a"}, Verbs: []string{"read", "list"}})
	if err == nil {
		err = put(s)
	}
	if err != nil {
		t.Fatal(err)
	}
	limited := apitest.NewClient(t, string(made.Text().Reveal()), n)
	if _, err := limited.Get(ctx, apitest.MustPath(t, "team-a/x", "K"), nil); dsv.KindOf(err) != dsv.KindNotFound {
		t.Errorf("read inside: %v", err)
	}
	if _, err := limited.Get(ctx, apitest.MustPath(t, "team-b", "K"), nil); dsv.KindOf(err) != dsv.KindDenied {
		t.Errorf("read outside: %v", err)
	}
	list, err := c.ListTokens(ctx)
	if err != nil || len(list) != 4 || !slices.ContainsFunc(list, func(t dsv.Token) bool { return t.ID == made.ID && t.Name == "ci \"β\"" }) {
		t.Fatalf("%+v, %v", list, err)
	}
	if err := put(auth.Revocation(made.ID)); err != nil {
		t.Fatal(err)
	}
	if _, err := limited.Get(ctx, apitest.MustPath(t, "team-a/x", "K"), nil); dsv.KindOf(err) != dsv.KindUnauthenticated {
		t.Errorf("revoked: %v", err)
	}
	if err := put(auth.Revocation("0123456789abcdef")); dsv.KindOf(err) != dsv.KindNotFound {
		t.Errorf("revoked a token that never was: %v", err)
	}
}

func TestAnswersOnTheWire(t *testing.T) {
	n := apitest.Serve(t, nil)
	token := n.Token(auth.AllVerbs, "")
	r := apitest.Call(t, n, "POST", "/v1/ns/team-a%2Fapp/secrets/K", token, `{"text":"a\"\u00e9\n"}`, "X-Request-ID: abc-1.2_3")
	apitest.MustStatus(t, r, 201)
	for name, want := range map[string]string{
		"Content-Type": "application/json", "Etag": `"1"`, "Location": "/v1/ns/team-a%2Fapp/secrets/K", "Cache-Control": "no-store",
		"X-Request-Id": "abc-1.2_3",
	} {
		if got := r.Header.Get(name); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
	want := `^{"namespace":"team-a/app","key":"K","version":1,"valid_from":"[-0-9]{10}T[:0-9]{8}\.[0-9]{6}Z","previous_valid_to":null,"operation":"[-\w]{35}"}$`
	created := r.Header.Get("Dsv-Position")
	if !regexp.MustCompile(want).MatchString(r.Text) || !strings.HasPrefix(created, "0:") {
		t.Errorf("create\n got %s\nwant %s", r.Text, want)
	}
	// The same secret by Location, by the header, and with a pointless escape.
	for _, get := range []apitest.Reply{
		apitest.Call(t, n, "GET", r.Header.Get("Location"), token, ""),
		apitest.Call(t, n, "GET", "/v1/ns/-/secrets/K", token, "", "X-DSV-Namespace: team-a/app"),
		apitest.Call(t, n, "GET", "/v1/ns/team-a%2Fapp/secrets/K", token, "", "X-DSV-Namespace: team-a/app"),
		apitest.Call(t, n, "GET", "/v1/ns/team%2Da%2fapp/secrets/%4B", token, ""),
	} {
		apitest.MustStatus(t, get, 200)
		if !strings.Contains(get.Text, `"value":"YSLDqQo="`) || !strings.Contains(get.Text, `"valid_to":null`) {
			t.Errorf("get: %s", get.Text)
		}
	}
	raw := apitest.Call(t, n, "GET", "/v1/ns/team-a%2Fapp/secrets/K", token, "", "Accept: application/octet-stream")
	if raw.Text != "a\"é\n" || raw.Header.Get("Content-Type") != "application/octet-stream" || raw.Header.Get("DSV-Version") != "1" {
		t.Errorf("raw: %q %v", raw.Text, raw.Header)
	}
	del := apitest.Call(t, n, "DELETE", "/v1/ns/team-a%2Fapp/secrets/K", token, "", `If-Match: "1"`)
	if del.StatusCode != 204 || del.Text != "" || del.Header.Get("DSV-Valid-To") == "" || slices.Contains([]string{"", created}, del.Header.Get("DSV-Position")) {
		t.Errorf("delete: %d %q %v", del.StatusCode, del.Text, del.Header)
	}
	apitest.MustStatus(t, apitest.Call(t, n, "DELETE", "/v1/ns/team-a%2Fapp/secrets/K", token, `{"if_version":1}`), 404)
	if r := apitest.Call(t, n, "PUT", "/v1/ns/a/secrets/NEW", token, `{"value":""}`, "If-None-Match: *"); r.StatusCode != 201 || r.Header.Get("Location") == "" {
		t.Errorf("PUT with If-None-Match: %d", r.StatusCode)
	}
	apitest.MustProblem(t, apitest.Call(t, n, "PUT", "/v1/ns/a/secrets/NEW", token, `{"value":""}`, "If-None-Match: *"), 409, "exists")
	odd := apitest.Call(t, n, "GET", "/livez", "", "", "X-Request-ID: not well formed")
	if id := odd.Header.Get("X-Request-Id"); id == "" || strings.Contains(id, " ") {
		t.Errorf("request id %q", id)
	}
}

// lastOptions notes what the routes pass to the gateway.
type lastOptions struct {
	api.Secrets
	meta gateway.Meta
	read dsv.ReadOptions
}

func (l *lastOptions) Write(ctx context.Context, s *gateway.Session, ns dsv.Namespace, op dsv.Op, m gateway.Meta) (dsv.Written, error) {
	l.meta = m
	return l.Secrets.Write(ctx, s, ns, op, m)
}

func (l *lastOptions) Get(ctx context.Context, s *gateway.Session, p dsv.Path, o dsv.ReadOptions) (dsv.Found, error) {
	l.read = o
	return l.Secrets.Get(ctx, s, p, dsv.ReadOptions{})
}

func TestMetaReachesTheVault(t *testing.T) {
	n := apitest.Serve(t, nil)
	last := &lastOptions{Secrets: n.Gateway.Secrets}
	n.Gateway.Secrets = last
	token := n.Token(auth.AllVerbs, "")
	apitest.MustStatus(t, apitest.Call(t, n, "POST", "/v1/ns/a/secrets/K", token, `{"text":"x"}`,
		"Idempotency-Key: order 7", "DSV-Requested-At: 2025-12-24T18:00:00.1234567+01:00", "X-Request-ID: r1"), 201)
	want := gateway.Meta{RequestID: "r1", IdempotencyKey: "order 7", RequestedAt: time.Date(2025, 12, 24, 17, 0, 0, 123456000, time.UTC)}
	if !reflect.DeepEqual(last.meta, want) {
		t.Errorf("got %+v, want %+v", last.meta, want)
	}
	get := func(query string, headers ...string) dsv.ReadOptions {
		t.Helper()
		apitest.MustStatus(t, apitest.Call(t, n, "GET", "/v1/ns/a/secrets/K"+query, token, "", headers...), 200)
		return last.read
	}
	if rd := get(""); rd.Consistency != dsv.Strict || rd.MinPosition != nil {
		t.Errorf("%+v", rd)
	}
	if rd := get("?consistency=index"); rd.Consistency != dsv.Index {
		t.Errorf("%+v", rd)
	}
	if rd := get("", "DSV-Min-Position: 4:77"); rd.MinPosition == nil || *rd.MinPosition != (dsv.Position{Partition: 4, Offset: 77}) {
		t.Errorf("%+v", rd)
	}
	if rd := get("?consistency=strict", "DSV-Min-Position: 4:77"); rd.MinPosition != nil {
		t.Errorf("strict by name: %+v", rd)
	}
	if rd := get("?at=2026-01-31T00%3A00%3A00.5%2B00:00"); !rd.At.Equal(time.Date(2026, 1, 31, 0, 0, 0, 5e8, time.UTC)) {
		t.Errorf("%+v", rd)
	}
}
