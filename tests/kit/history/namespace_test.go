package history

import (
	"testing"

	"github.com/dsvault/dsv"
)

func TestNamespaces(t *testing.T) {
	op := func(kind dsv.OpKind, key, value string) dsv.Op {
		k, err := dsv.ParseKey(key)
		if err != nil {
			t.Fatal(err)
		}
		return dsv.Op{Kind: kind, Key: k, Value: dsv.SecretOf([]byte(value)), All: kind == dsv.OpDestroy}
	}
	type told struct {
		ops    []dsv.Op
		answer Answer
	}
	both := []dsv.Op{op(dsv.OpPut, "A", "a"), op(dsv.OpPut, "B", "b")}
	get, destroy := []dsv.Op{op(dsv.OpGet, "A", "")}, []dsv.Op{op(dsv.OpDestroy, "A", "")}
	for name, c := range map[string]struct {
		fits bool
		all  []told
	}{
		"a batch":                  {true, []told{{both, "v1 v1 "}, {get, "v1=a "}, {nil, "A:v1:true B:v1:true "}}},
		"an unknown one, late":     {true, []told{{both, Maybe}, {nil, ""}, {get, "v1=a "}}},
		"half a batch":             {false, []told{{both, Maybe}, {nil, "A:v1:true "}}},
		"an old state":             {false, []told{{both, "v1 v1 "}, {get, Refused(dsv.CodeNotFound)}}},
		"an effect after a 503":    {false, []told{{both, Nothing}, {get, "v1=a "}}},
		"a destroyed one, revived": {false, []told{{both, "v1 v1 "}, {destroy, "v1 "}, {[]dsv.Op{op(dsv.OpUndelete, "A", "")}, "v1 "}}},
	} {
		var h Namespaces
		for _, r := range c.all {
			h.Begin(Request{Ops: r.ops})(r.answer, "n1")
		}
		if err := h.Check(); (err == nil) != c.fits {
			t.Errorf("%s: %v", name, err)
		}
	}
}
