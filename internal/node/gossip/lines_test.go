package gossip

import (
	"bytes"
	"fmt"
	"log/slog"
	"testing"
)

// Whoever has the gossip key can have memberlist tell of an address of any length, again and again.
func TestMemberlistFillsNoLog(t *testing.T) {
	var out bytes.Buffer
	lines := &logWriter{log: slog.New(slog.NewTextHandler(&out, nil))}
	for range 100 {
		fmt.Fprintf(lines, "[INFO] memberlist: Updating address to %x\n", make([]byte, 60_000))
	}
	if out.Len() == 0 || out.Len() > 5_000 {
		t.Errorf("%d bytes are logged", out.Len())
	}
}
