package repair_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/status"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/tests/kit/core"
)

// An operator destroys the version that status or the log names, so that must be the number which callers use.
func TestUnreadableVersionIsNamedAsCallersKnowIt(t *testing.T) {
	var log bytes.Buffer
	bubble(t, core.Options{Repair: true, Log: &log}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "A", "purged")
		_, err := n.Gateway.Secrets.Write(t.Context(), n.Session(), path("A").NS, dsv.Op{Kind: dsv.OpPurge, Key: path("A").Key}, gateway.Meta{})
		c.Must(err)
		put(t, n, "A", "lost")
		settle(c)
		lose(c, versionSet(c, "A", 2), 0, 1, 2)
		_, _ = n.Gateway.Secrets.Get(t.Context(), n.Session(), path("A"), dsv.ReadOptions{}) // A read notices the loss.
		time.Sleep(time.Minute)

		st := dsv.Status{Members: []dsv.MemberStatus{{Unreadable: 1}}, Findings: []dsv.Finding{{ID: health.Unreadable.ID()}}}
		status.NameUnreadable(&st, n.Repair.UnreadableVersions(), func(dsv.Path) bool { return true })
		if text := st.Findings[0].Text; !strings.HasSuffix(text, "app:A version 1") {
			t.Errorf("the finding does not name version 1: %s", text)
		}
	})
	if text := log.String(); !strings.Contains(text, "version=1 again_in") || !strings.Contains(text, "author=token:") {
		t.Errorf("the log does not name version 1 and its author:\n%s", text)
	}
}
