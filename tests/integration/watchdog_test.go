package integration

import (
	"crypto/tls"
	"io"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/setup"
)

func TestANodeTellsOnlyBrokersWhichOnesItReaches(t *testing.T) {
	embeddedOnly(t)
	w := quiet(t)
	w.healthy(t)
	node := w.Topology().Nodes[0]
	ask := func(folder string) string {
		id := crypt.Must(identity.Load(setup.Identity(folder)))
		conn, err := tls.Dial("tcp", node.Address(node.Ports.Peer), id.ClientTLS(id.ID().Peer(identity.RoleNode, node.ID)))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		answer, _ := io.ReadAll(conn) // A refusal shows as an empty answer.
		return string(answer)
	}
	// A log with a single broker has no contacts.
	if got := ask(w.Layout().Broker()); got != "[]" {
		t.Errorf("a broker gets %q", got)
	}
	if got := ask(w.Layout().Operator()); got != "" {
		t.Errorf("an operator gets %q", got)
	}
}
