package request

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"
)

func FuzzIsJSONObjectAgreesWithEncodingJSON(f *testing.F) {
	for _, seed := range []string{
		``, `{}`, " {}\n", `[]`, `null`, `{}{}`, `{"a":1,}`, `{"a":1,"a":2}`, `{"a":"\ud800"}`, "{\"a\":\"\xff\"}",
		"{\"a\":\"\n\"}", `{"a":1e999}`, "\ufeff{}", "\u00a0{}",
	} {
		f.Add(seed)
	}
	for _, depth := range []int{10_000, 10_001} {
		f.Add(strings.Repeat(`{"a":`, depth) + "1" + strings.Repeat("}", depth))
	}
	f.Fuzz(func(t *testing.T, text string) {
		want := strings.HasPrefix(strings.TrimSpace(text), "{") && json.Valid([]byte(text)) && utf8.ValidString(text)
		if got := isJSONObject([]byte(text)); got != want {
			t.Errorf("%.40q: %v, want %v", text, got, want)
		}
	})
}
