package peer

import (
	"io"
	"log/slog"
	"strings"
	"testing"
)

// Nodes whose certificates have ended are refused several times a second, for as long as nobody
// renews them. Their refusals must not fill the disk that the log is on.
func TestRefusalsAreLoggedOnceAMinute(t *testing.T) {
	var out strings.Builder
	p := &Pool{ctx: t.Context(), log: slog.New(slog.NewTextHandler(&out, nil))}
	for range 3 {
		p.logRefusal("10.0.0.1:50001", io.EOF)
		p.logRefusal("10.0.0.2:50002", io.EOF)
	}
	if n := strings.Count(out.String(), "connection refused"); n != 2 {
		t.Errorf("two hosts, refused three times each, gave %d lines", n)
	}
}
