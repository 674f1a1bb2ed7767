package vault

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"net/http"
	"net/url"
	"reflect"
	"testing"
)

func decoded(t *testing.T, text []byte) (v any) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return v
}

// mergeMaps is a merge patch on decoded values.
func mergeMaps(old, patch any) any {
	changes, isObject := patch.(object)
	if !isObject {
		return patch
	}
	merged, isObject := old.(object)
	if !isObject {
		merged = object{}
	}
	for name, change := range changes {
		merged[name] = mergeMaps(merged[name], change)
		if change == nil {
			delete(merged, name)
		}
	}
	return merged
}

func FuzzMergePatch(f *testing.F) {
	f.Add([]byte(` {"a":{"b":1.0,"c":null}, "\u0064":[ {} ]} `), []byte(`{"a":{"b":null,"n":{"m":null}},"d":"\""}`))
	f.Add([]byte(`[1]`), []byte(`{"":{}}`))
	f.Add([]byte(`{"a":1,"a":2}`), []byte(`{"a":}`))
	f.Fuzz(func(t *testing.T, a, b []byte) {
		if !json.Valid(entryOf(a, true)) {
			t.Errorf("%q gives no entry", a)
		}
		old, oldErr := parseJSON(a)
		changes, changesErr := parseJSON(b)
		if valid := jsontext.Value(a).IsValid(); valid != (oldErr == nil) {
			t.Fatalf("valid: %v, parsed: %v", valid, oldErr)
		}
		if oldErr != nil || changesErr != nil {
			return
		}
		got := mergePatch(old, changes).marshal()
		if want := mergeMaps(decoded(t, a), decoded(t, b)); !reflect.DeepEqual(decoded(t, got), want) {
			t.Errorf("got %s, want %v", got, want)
		}
	})
}

// A request gets a route of a KV engine only if its path names something there.
func FuzzMatch(f *testing.F) {
	for _, path := range []string{"a/data/b", "a/b/config/", "data", "sys/mounts/*", "auth/a/b/login", "/data/", ""} {
		f.Add("GET", "ns", path)
	}
	p := New(nil)
	f.Fuzz(func(t *testing.T, method, namespace, path string) {
		r := &http.Request{Method: method, URL: &url.URL{Path: prefix + path}, Header: http.Header{}}
		r.Header.Set(namespaceHeader, namespace)
		method, pattern, _ := p.Match(r, false)
		target := requestTarget(r)
		if route := p.route(method, pattern); route.Verbs != 0 && (target.mount == "" || target.pattern() != pattern) {
			t.Errorf("%s for %+v", pattern, target)
		}
	})
}
