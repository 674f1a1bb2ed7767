package secretfile

import (
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/carried"
)

func FuzzAppendYAML(f *testing.F) {
	for _, value := range []string{
		"", "\n", " a\r\nb\r", "\x00\x1b\x7f", "\xff\xfe", "\ufeff\u0085\u00a0\u2028\ufffd\uffff\U0001f511\U0010ffff",
		`"\'#: {a}`, "null", "Secret", "a\n%YAML 1.2\n---\n", strings.Repeat("long line ", 500),
	} {
		f.Add([]byte(value), "")
		f.Add([]byte(value), `n: "ü", 1`)
	}
	f.Fuzz(func(t *testing.T, value []byte, label string) {
		var with Attributes
		labels, err := dsv.LabelsOf(map[string]string{label: label, "null": "1"})
		if err == nil {
			with = Attributes{Properties: carried.Properties{JSON: true, Expires: dsv.TimeOf(1800000000123456)}, Labels: labels}
		}
		names := []string{"apiVersion", "kind", "a/b:1", "true"}
		var text []byte
		for _, name := range names {
			text = AppendYAML(text, name, value, with)
		}
		if format, err := Detect("-", text); format != YAML {
			t.Errorf("%s is taken for %s: %v", text, format, err)
		}
		content, err := Read(text, YAML)
		if err != nil || len(content.Fields) != len(names) {
			t.Fatalf("%s gives %+v, %v", text, content, err)
		}
		for i, got := range content.Fields {
			if !slices.Equal(got.Path, names[i:i+1]) || got.Value != string(value) || got.Attributes != with || got.Fault != "" {
				t.Errorf("%s gives %+v", text, got)
			}
		}
	})
}

func TestMalformedAttributes(t *testing.T) {
	for _, rest := range []string{
		"v", "[v]", "{value: v}", "[[v], {}]", "[~, {}]", "[v, json]", "[v, {json: 7}]", "[v, {ttl: 1}]",
		"[v, {expires: soon}]", `[v, {labels: {"": a}}]`,
	} {
		content, err := Read([]byte("a: !dsv/secret "+rest), YAML)
		if err != nil || len(content.Fields) != 1 || content.Fields[0].Fault == "" {
			t.Errorf("%s gives %+v, %v", rest, content, err)
		}
	}
}
