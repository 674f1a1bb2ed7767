package vault_test

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/api/vault"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/apitest"
	"github.com/dsvault/dsv/tests/kit/core"
)

// afterRead lets something happen between the read and the write of a patch.
type afterRead struct {
	*gateway.Secrets
	do func()
}

func (a afterRead) Entry(ctx context.Context, s *gateway.Session, p dsv.Path, version uint64) (gateway.Entry, error) {
	defer a.do()
	return a.Secrets.Entry(ctx, s, p, version)
}

func TestAnOvertakenPatchBeginsAgain(t *testing.T) {
	p := core.Path("app", "K")
	put := func(value string) dsv.Op {
		return dsv.Op{Kind: dsv.OpPut, Key: p.Key, Value: dsv.SecretOf([]byte(value)), JSON: true}
	}
	between := []dsv.Op{{Kind: dsv.OpPurge, Key: p.Key}, put(`{"theirs":"2"}`)}
	c := core.New(t, core.Options{})
	n := c.Nodes[0]
	write := func(ops ...dsv.Op) {
		for _, op := range ops {
			if _, err := n.Gateway.Secrets.Write(t.Context(), n.Session(), p.NS, op, gateway.Meta{}); err != nil {
				t.Error(err)
			}
		}
	}
	write(put(`{"first":"1"}`))
	gw := api.GatewayOf(n.Gateway)
	gw.Secrets = afterRead{n.Gateway.Secrets, sync.OnceFunc(func() { write(between...) })}
	server := apitest.ServeGateway(t, gw, func(cfg *api.Config) {
		cfg.Protocols = append(cfg.Protocols, vault.New(nil))
	})
	const route = "/v1/app/data/K"
	token := string(c.Token.Reveal())
	patched := apitest.Call(t, server, http.MethodPatch, route, token, `{"data":{"added":"3"}}`, "Content-Type: application/merge-patch+json")
	apitest.MustStatus(t, patched, http.StatusOK)
	got := apitest.Call(t, server, http.MethodGet, route, token, "").Text
	if !strings.Contains(got, "theirs") || !strings.Contains(got, "added") || strings.Contains(got, "first") {
		t.Errorf("the secret is %s", got)
	}
}
