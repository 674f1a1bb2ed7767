package lookup

import "testing"

func TestSuggestOffersOtherCapitalsFirst(t *testing.T) {
	known := []string{"", "bea@example.com", "Bea@Example.com", "bee@example.com", "ci", "deploy", "deploy"}
	for name, want := range map[string]string{
		"BEE@example.com": "did you mean bee@example.com, or Bea@Example.com, or bea@example.com?",
		"bee":             "did you mean bee@example.com, or Bea@Example.com, or bea@example.com?",
		"delpoy":          "did you mean deploy?",
		"CI":              "did you mean ci?",
		"db":              "",
		"backup":          "",
	} {
		if got := Suggest(name, known); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
