package peer

import (
	"fmt"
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
	for i := range 1000 { // an unauthenticated client chooses what the error quotes
		p.logRefusal("10.0.0.3:1", fmt.Errorf("%d %9999s", i, ""))
	}
	if out.Len() > 64<<10 {
		t.Errorf("a stranger has %d bytes logged", out.Len())
	}
}

// A member can make requests fail, and connect again and again. That must not fill the disk either.
func TestAMemberCausesFewLines(t *testing.T) {
	var out strings.Builder
	log := slog.New(slog.NewTextHandler(&out, nil))
	bubble(t, false, func(cfg *PoolConfig) { cfg.Logger = log }, pair, func(t *testing.T, c *cluster) {
		for range 1000 {
			_, _ = c.pool("n1").Call(t.Context(), "n2", kindPlain, nil)
		}
		c.kill("n1")
		for dial := range uint64(1000) {
			s := c.rawClient(1, dial, "n1")
			s.admitted()
			_ = s.Close()
		}
	})
	if failed, all := strings.Count(out.String(), "a request failed"), strings.Count(out.String(), "\n"); failed != 1 || all > 210 {
		t.Errorf("%d lines, of which %d tell of the one failure", all, failed)
	}
}
