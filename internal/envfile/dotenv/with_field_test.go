package dotenv

import (
	"testing"

	"github.com/dsvault/dsv"
)

func TestWithField(t *testing.T) {
	for _, c := range []struct {
		object, text, want string
		found              bool
	}{
		{`{}`, "x", `{"a":"x"}`, false},
		{"{\n  \"b\": 1e9\n}\n", "<\n", "{\n  \"b\": 1e9,\"a\":\"<\\n\"\n}\n", false},
		{bom + `{"\u0061" : {"a":1} ,"b":2}`, "x", bom + `{"\u0061" : "x" ,"b":2}`, true},
		{`{"a":null}`, "", `{"a":""}`, false},
		{`{"a":1,"a":2}`, "x", "", false},
		{`["a"]`, "x", "", false},
		{`{"a":1} x`, "x", "", false},
		{`{"a":1}`, "\xff", "", false},
	} {
		got, found, err := WithField(dsv.SecretOf([]byte(c.object)), "a", dsv.SecretOf([]byte(c.text)))
		if string(got.Reveal()) != c.want || found != c.found || (err != nil) != (c.want == "") {
			t.Errorf("%q: %q, %v, %v", c.object, got.Reveal(), found, err)
		}
	}
}
