package vault

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
)

// fakeVault is a KV engine with 25 entries in each of app/ and app/k1/. It is served without a
// network, so that retries run on simulated time.
type fakeVault struct {
	v1           bool
	mount        string // as the client must write it; "kv/" if empty
	named        string // as the server names it; mount if empty
	pageLimit    int    // as pagination_limit of a policy
	needsLimit   bool
	knowsMax     bool // limit=max
	ignoresAfter bool
	ignoresLimit bool
	repeatsAfter bool

	// before may answer in the engine's place, and reports whether it has.
	before func(w http.ResponseWriter, r *http.Request) bool
}

const fakeEntries = 50

func vaultFails(w http.ResponseWriter, status int, errs ...string) bool {
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]any{"errors": errs})
	return true
}

func (f *fakeVault) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if f.before == nil || !f.before(w, r) {
		f.serve(w, r)
	}
	if w.Code == 0 {
		return nil, io.ErrUnexpectedEOF
	}
	return w.Result(), nil
}

func (f *fakeVault) serve(w http.ResponseWriter, r *http.Request) {
	send := func(data any) { _ = json.NewEncoder(w).Encode(map[string]any{"data": data}) }
	if strings.HasPrefix(r.URL.Path, "/v1/sys/internal/ui/mounts/") {
		mount := map[string]any{"path": f.named, "type": "kv"}
		if !f.v1 {
			mount["options"] = map[string]string{"version": "2"}
		}
		send(mount)
		return
	}
	path := strings.TrimPrefix(r.URL.Path, "/v1/"+f.mount)
	listing := r.URL.Query().Has("list")
	if !f.v1 {
		path = strings.TrimPrefix(path, map[bool]string{true: "metadata/", false: "data/"}[listing])
	}
	fields := map[string]string{"at": path}
	switch {
	case listing && (path == "app/" || path == "app/k1/"):
		if keys, status := f.page(path, r.URL.Query()); status != http.StatusOK {
			vaultFails(w, status)
		} else {
			send(map[string]any{"keys": keys})
		}
	case listing || !strings.HasPrefix(path, "app/k"):
		vaultFails(w, http.StatusNotFound)
	case f.v1:
		send(fields)
	default:
		send(map[string]any{"data": fields})
	}
}

func (f *fakeVault) page(folder string, query url.Values) (keys []string, status int) {
	for i := range fakeEntries / 2 {
		keys = append(keys, "k"+strconv.Itoa(i))
	}
	if folder == "app/" {
		keys = append(keys, "k1/")
	}
	slices.Sort(keys)
	limit, err := strconv.Atoi(query.Get("limit"))
	switch {
	case f.ignoresLimit && f.pageLimit == 0:
	case !query.Has("limit") && !f.needsLimit, query.Get("limit") == "max" && f.knowsMax:
		limit = f.pageLimit
	case err != nil, f.pageLimit > 0 && limit > f.pageLimit:
		return nil, http.StatusForbidden
	}
	if after := query.Get("after"); !f.ignoresAfter {
		keys = slices.DeleteFunc(keys, func(k string) bool { return k < after || k == after && !f.repeatsAfter })
	}
	if limit > 0 && !f.ignoresLimit {
		keys = keys[:min(limit, len(keys))]
	}
	if len(keys) == 0 {
		return nil, http.StatusNotFound
	}
	return keys, http.StatusOK
}

// syncText collects notes from several goroutines.
type syncText struct {
	sync.Mutex
	strings.Builder
}

func (s *syncText) Write(b []byte) (int, error) {
	s.Lock()
	defer s.Unlock()
	return s.Builder.Write(b)
}

// importApp reads the folder app from https://standby.test.
func (f *fakeVault) importApp(t *testing.T) (values map[string]dsv.Secret, notes string, err error) {
	if f.mount == "" {
		f.mount = "kv/"
	}
	if f.named == "" {
		f.named = f.mount
	}
	var said syncText
	note := func(format string, list ...any) { fmt.Fprintf(&said, format+"\n", list...) }
	vault := &Client{addr: &url.URL{Scheme: "https", Host: "standby.test"}, token: "the-token", transport: f, note: note}
	source, err := vault.Open(t.Context(), Selection{
		Path:  f.mount + "app",
		Skip:  func(string) bool { return false },
		Fault: func(name, detail string) { t.Errorf("%s %s", name, detail) },
	})
	if err == nil {
		values, err = readAll(t.Context(), source)
	}
	return values, said.String(), err
}

// readAll reads the live entries, a few at a time as an import does.
func readAll(ctx context.Context, source *Source) (map[string]dsv.Secret, error) {
	names, err := source.Names(ctx)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	values := map[string]dsv.Secret{}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(8)
	for _, name := range names {
		group.Go(func() error {
			value, err := source.Newest(ctx, name)
			mu.Lock()
			defer mu.Unlock()
			if value.Len() > 0 {
				values[name] = value
			}
			return err
		})
	}
	return values, group.Wait()
}

type intercept = func(http.ResponseWriter, *http.Request) bool

// everyOther lets each request fail on its first try.
func everyOther(fail func(http.ResponseWriter)) intercept {
	var tried sync.Map
	return func(w http.ResponseWriter, r *http.Request) bool {
		_, again := tried.LoadOrStore(r.URL.String(), true)
		if !again {
			fail(w)
		}
		return !again
	}
}

// perMinute allows n requests in each minute, and sends no Retry-After.
func perMinute(n int32) intercept {
	var counts sync.Map
	return func(w http.ResponseWriter, _ *http.Request) bool {
		count, _ := counts.LoadOrStore(time.Now().Unix()/60, new(atomic.Int32))
		return count.(*atomic.Int32).Add(1) > n && vaultFails(w, http.StatusTooManyRequests)
	}
}

// standbyOf redirects to an origin. Any host but the standby and https://active.test fails the test.
func standbyOf(t *testing.T, origin string) intercept {
	return func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Host == "standby.test" {
			http.Redirect(w, r, origin+r.URL.Path, http.StatusTemporaryRedirect)
			return true
		}
		if r.URL.Scheme != "https" || r.Header.Get("X-Vault-Token") != "the-token" {
			t.Errorf("a request went to %s with the token %q", r.URL, r.Header.Get("X-Vault-Token"))
		}
		return false
	}
}

// at answers the requests whose URL has a text.
func at(text string, status int, body string, header ...string) intercept {
	return func(w http.ResponseWriter, r *http.Request) bool {
		if !strings.Contains(r.URL.String()+"$", text) {
			return false
		}
		for pair := range slices.Chunk(header, 2) {
			w.Header().Set(pair[0], pair[1])
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
		return true
	}
}

func TestVaultImportReadsEverything(t *testing.T) {
	status := func(code int) intercept { return everyOther(func(w http.ResponseWriter) { vaultFails(w, code) }) }
	for name, f := range map[string]*fakeVault{
		"cut lists":                 {pageLimit: 7},
		"cut after each key":        {pageLimit: 1},
		"cut at the end":            {pageLimit: 25},
		"cut lists of version 1":    {pageLimit: 7, v1: true},
		"limit is required":         {pageLimit: 7, needsLimit: true, knowsMax: true},
		"limit must be a number":    {pageLimit: 7, needsLimit: true},
		"a policy, but no paging":   {pageLimit: 7, v1: true, ignoresAfter: true, ignoresLimit: true},
		"no paging":                 {ignoresAfter: true, ignoresLimit: true},
		"a limit, but no after":     {ignoresAfter: true},
		"after is repeated":         {pageLimit: 7, repeatsAfter: true},
		"child named from the root": {mount: "shop/kv/", named: "admin/shop/kv/"},
		"child named like parent":   {mount: "admin/kv/", named: "admin/admin/kv/"},
		"child not named":           {mount: "shop/kv/", named: "kv/"},
		"412":                       {before: status(412)},
		"429":                       {before: status(429), pageLimit: 7},
		"500":                       {before: status(500)},
		"502":                       {before: status(502)},
		"503":                       {before: status(503)},
		"broken connections":        {before: everyOther(func(w http.ResponseWriter) { w.(*httptest.ResponseRecorder).Code = 0 })},
		"a quota per minute":        {before: perMinute(10)},
		"a standby":                 {before: standbyOf(t, "https://active.test"), pageLimit: 7},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				values, notes, err := f.importApp(t)
				deepest := string(values["k1:k9"].Reveal())
				if err != nil || len(values) != fakeEntries || deepest != `{"at":"app/k1/k9"}` || strings.Contains(notes, "left out") {
					t.Errorf("%v, %s\n%s%q", err, deepest, notes, slices.Sorted(maps.Keys(values)))
				}
			})
		})
	}
}

func TestVaultImportFailsWithTheCause(t *testing.T) {
	const sealed = `{"errors":["1 error occurred:\n\t* Vault is sealed for the-token\n\n"]}`
	for want, f := range map[string]*fakeVault{
		"may be cut off":                      {pageLimit: 7, ignoresAfter: true},
		"403 Forbidden for kv/metadata/app/:": {pageLimit: 7, before: at("after=", 403, `{"errors":["permission denied"]}`)},
		"403 Forbidden for kv/metadata/app/k": {before: at("metadata/app/k1/", 403, "")},
		"404 Not Found for kv/metadata/app/":  {pageLimit: 7, before: at("after=", 404, "404 page not found")},
		"k2: no handler for route":            {before: at("/k2$", 404, `{"errors":["no handler for route"]}`)},
		"500 Internal Server Error":           {before: at("data/app$", 500, "")},
		"has no data":                         {before: at("/k2$", 200, "<html>")},
		"has no fields":                       {before: at("/k2$", 200, `{"data":{"data":null}}`)},
		"is not a list":                       {before: at("k1/?list", 200, `{"data":{"keys":"k"}}`)},
		": Vault is sealed for [token]. Gave": {before: at("/k2$", 503, sealed)},
		"429 Too Many Requests":               {before: perMinute(0)},
		"with Retry-After 1h0m0s":             {before: at("/k2$", 429, "", "Retry-After", "3600")},
		"redirects to http://active.test":     {before: standbyOf(t, "http://active.test")},
		"in a loop":                           {before: standbyOf(t, "https://standby.test")},
		"to another path":                     {before: at("standby.test", 307, "", "Location", "https://login.test/")},
		"not part of kv/app":                  {named: "other/"},
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				_, _, err := f.importApp(t)
				if err == nil || !strings.Contains(dsv.AsError(err).Error(), want) {
					t.Errorf("got %v", err)
				}
				if took := time.Since(began); took > rateLimitRetryTimeout {
					t.Errorf("it took %v", took)
				}
			})
		})
	}
}

func TestVaultImportNamesWhatItLeavesOut(t *testing.T) {
	f := &fakeVault{before: at("k1/?list", 404, `{"errors":[]}`)}
	if _, notes, err := f.importApp(t); err != nil || !strings.Contains(notes, "names the folder kv/app/k1") {
		t.Errorf("%v\n%s", err, notes)
	}
}

func TestVaultImportObeysRetryAfter(t *testing.T) {
	for _, header := range []string{"40", "Sat, 01 Jan 2000 00:00:40 GMT"} { // simulated time begins in 2000
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			var refused atomic.Bool
			f := &fakeVault{before: func(w http.ResponseWriter, _ *http.Request) bool {
				w.Header().Set("Retry-After", header)
				return !refused.Swap(true) && vaultFails(w, http.StatusServiceUnavailable)
			}}
			if _, _, err := f.importApp(t); err != nil || time.Since(began).Truncate(time.Second) != 40*time.Second {
				t.Errorf("Retry-After %s: %v after %v", header, err, time.Since(began))
			}
		})
	}
}

func TestVaultImportDoesNotWaitForAWrongAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		f := &fakeVault{before: func(w http.ResponseWriter, _ *http.Request) bool {
			w.(*httptest.ResponseRecorder).Code = 0
			return true
		}}
		_, _, err := f.importApp(t)
		if dsv.KindOf(err) != dsv.KindUnavailable || time.Since(began) > firstContactTimeout {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}
