package integration

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/long"
)

// The commands that replace the log change nothing while it is in use and the nodes name no other.
func TestTheLogIsNotReplacedByMistake(t *testing.T) {
	long.Slow(t)
	w := shared(t).patient(t)
	signed := " --yes --dir " + w.Layout().Dir + " --with " + w.Layout().OperatorKey(1)
	for line, says := range map[string]string{
		"log rebuild --newest":                               "the log still exists",
		"log move --brokers 127.0.0.1:1":                     "n5: its dsv.yaml names",
		"log move --brokers 127.0.0.1:1 --newest --trust n9": "must name some of these nodes",
	} {
		if out, code := exitOf(t, w.Ctl(t.Context(), strings.Fields(line+signed)...)); code == 0 || !strings.Contains(out, says) {
			t.Errorf("%s: exit code %d, want a refusal with %q\n%s", line, code, says, out)
		}
	}
	if _, err := w.at[0].Put(t.Context(), pathOf(t, "kept", "KEY"), secret("v"), nil); err != nil {
		t.Errorf("a write after the refusals: %v", err)
	}
}
