package restore

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv"
)

// byHand runs ByHand, which must succeed, and returns its output.
func byHand(t *testing.T, o Options) string {
	t.Helper()
	var out strings.Builder
	if err := ByHand(o, &out); err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	return out.String()
}

// refuse runs ByHand, and expects an error of a kind that has these words.
func refuse(t *testing.T, o Options, kind dsv.Kind, words string) {
	t.Helper()
	var out strings.Builder
	err := ByHand(o, &out)
	if err == nil || dsv.KindOf(err) != kind || !strings.Contains(err.Error(), words) {
		t.Errorf("got %v, want kind %d with %q\n%s", err, kind, words, &out)
	}
}
