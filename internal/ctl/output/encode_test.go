package output

import (
	"encoding/json"
	"testing"
)

// TestYAMLKeepsTypes: what is a string stays one.
func TestYAMLKeepsTypes(t *testing.T) {
	v := struct {
		S string   `json:"s"`
		T string   `json:"t"`
		N int      `json:"n"`
		L []string `json:"l"`
		E []string `json:"e"`
	}{"123", "2026-01-31T00:00:00.000000Z", 5, []string{"true", "a: b", "NO", "on", "12:30:45", "\t\n"}, []string{}}
	text, _ := json.Marshal(v)
	got, err := yamlOf(text)
	want := "s: \"123\"\nt: \"2026-01-31T00:00:00.000000Z\"\n\"n\": 5\nl:\n  - \"true\"\n  - 'a: b'\n  - \"NO\"\n  - \"on\"\n  - \"12:30:45\"\n  - \"\\t\\n\"\ne: []\n"
	if err != nil || string(got) != want {
		b, _ := json.Marshal(v)
		t.Errorf("of %s\n got %s\nwant %s, %v", b, got, want, err)
	}
}
