// Package warnings holds every warning and note of the product to catalogue.txt, which says why going on is safe.
//
// Scripts and pods read only the exit code. So a command may warn and go on only if that leaves nobody with a wrong
// value, a loss or a leak. Otherwise it must refuse, or exit with 6.
//
// A warning is a string literal with the label "WARNING:", "warning:" or "note:", or a sentence in a function, call or
// variable that has "warn" in its name.
package warnings

import (
	_ "embed"
	"strings"
	"testing"
)

//go:embed catalogue.txt
var catalogue string

// readCatalogue returns the reasons by the first words of their warnings.
func readCatalogue(t *testing.T) map[string]string {
	t.Helper()
	reasons := map[string]string{}
	var beginning string
	for line := range strings.Lines(catalogue) {
		text := strings.TrimSpace(line)
		switch _, isKnown := reasons[text]; {
		case text == "" || strings.HasPrefix(line, "# "):
		case strings.HasPrefix(line, "\t"):
			reasons[beginning] += text
		case isKnown:
			t.Errorf("catalogue.txt has two entries %q", text)
		default:
			beginning = text
			reasons[beginning] = ""
		}
	}
	return reasons
}

func TestEachWarningSaysWhyGoingOnIsSafe(t *testing.T) {
	reasons := readCatalogue(t)
	covered := map[string]string{}
	for _, w := range findAll(t, "../../..") {
		entry := ""
		for beginning := range reasons {
			if strings.HasPrefix(w.text, beginning) && len(beginning) > len(entry) {
				entry = beginning
			}
		}
		// An entry covers one text, so that a new warning cannot hide behind the first words of an old one.
		if other, isUsed := covered[entry]; entry == "" || isUsed && other != w.text {
			t.Errorf("%s: %q needs an entry of its own in catalogue.txt. If going on is not safe, refuse instead", w.place, w.text)
			continue
		}
		covered[entry] = w.text
	}
	for beginning, reason := range reasons {
		if covered[beginning] == "" {
			t.Errorf("no warning begins with %q: delete that entry of catalogue.txt", beginning)
		}
		if !strings.HasSuffix(reason, ".") {
			t.Errorf("the entry %q needs a sentence that says why going on is safe", beginning)
		}
	}
}
