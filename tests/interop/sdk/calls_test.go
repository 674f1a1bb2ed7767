package sdk

import (
	"testing"

	"github.com/dsvault/dsv"
)

func TestVersionsAndCompareAndSwap(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		d := l.start(t)
		d.call(request{Op: "update", Key: "K", Value: "none"}, answer{Error: "not_found"})
		d.createAndRead("K")
		d.call(request{Op: "create", Key: "K", Value: "again"}, answer{Error: "conflict"})
		swap := request{Op: "update", Key: "K", Value: "größer\n", IfVersion: new(uint64(1))}
		d.call(swap, answer{Version: 2})
		d.call(swap, answer{Error: "precondition"})
		onlyNew := request{Op: "put", Key: "K", Value: "new", IfVersion: new(uint64(0))}
		d.call(onlyNew, answer{Error: "precondition"})
		d.call(request{Op: "get", Key: "K"}, answer{Value: "größer\n", Version: 2})
		d.call(request{Op: "get", Key: "K", Version: 1}, answer{Value: "v", Version: 1})
		d.call(request{Op: "delete", Key: "K"}, answer{})
		d.call(request{Op: "get", Key: "K"}, answer{Error: "not_found"})
		d.call(onlyNew, answer{Version: 3})
	})
}

func TestNamesArePlainText(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		d := l.start(t)
		d.ns += "/a@b.com ü/secrets"
		keys := []string{"%41", "'(*)!", ".env", "?a=b#c+d", "~"} // Their stored spellings ascend.
		values := map[string]string{}
		for _, key := range keys {
			d.createAndRead(key)
			values[key] = key
		}
		d.call(request{Op: "batch", Values: values}, answer{})
		d.call(request{Op: "list"}, answer{Keys: keys})
		d.call(request{Op: "environment"}, answer{Values: values})
		d.call(request{Op: "get", Key: "a/b"}, answer{Error: "invalid"})
	})
}

func TestAnEnvironmentHasItsLayers(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		d := l.start(t)
		d.call(request{Op: "batch", Values: map[string]string{"A": "base", "B": "base"}}, answer{})
		d.call(request{Op: "put", NS: "/prod", Key: "B", Value: "prod"}, answer{Version: 1})
		base, err := dsv.ParseNamespace(d.ns)
		check(t, err)
		prod, err := dsv.ParseNamespace(d.ns + "/prod")
		check(t, err)
		inherits := dsv.InheritsRequest{Inherits: []dsv.Namespace{base}}
		_, err = operator.SetInherits(t.Context(), prod, inherits, nil)
		check(t, err)
		want := map[string]string{"A": "base", "B": "prod"}
		d.call(request{Op: "environment", NS: "/prod"}, answer{Values: want})
	})
}

func TestACrowdStarts(t *testing.T) {
	for _, l := range languages() {
		t.Run(l.name, func(t *testing.T) {
			d := l.start(t)
			d.createAndRead("K")
			d.call(request{Op: "crowd", Key: "K", Count: 50}, answer{})
		})
	}
}
