package gatewayenv_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/envfile"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
)

var ctx = context.Background()

func bubble(t *testing.T, opt core.Options, f func(*testing.T, *core.Cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { f(t, core.New(t, opt)) })
}

func path(key string) dsv.Path { return core.Path("app", key) }

// request is a request in the namespace of path, under an idempotency key or "".
func request(q dsv.EnvRequest, key string) envfile.Request {
	return envfile.Request{EnvRequest: q, Namespace: path("K").NS, Meta: gateway.Meta{IdempotencyKey: key}}
}

func plain(s string) envfile.Request { return request(dsv.EnvRequest{Text: []byte(s)}, "") }

func put(t *testing.T, n *core.Node, key, value string) dsv.Written {
	t.Helper()
	op := dsv.Op{Kind: dsv.OpPut, Key: path(key).Key, Value: dsv.SecretOf([]byte(value))}
	w, err := n.Gateway.Secrets.Write(ctx, n.Session(), path(key).NS, op, gateway.Meta{})
	if err != nil {
		t.Fatalf("put %s at %s: %v", key, n.ID, err)
	}
	return w
}

func remove(n *core.Node, key string) error {
	op := dsv.Op{Kind: dsv.OpDelete, Key: path(key).Key}
	_, err := n.Gateway.Secrets.Write(ctx, n.Session(), path(key).NS, op, gateway.Meta{})
	return err
}

func get(n *core.Node, key string) (dsv.Found, error) {
	return n.Gateway.Secrets.Get(ctx, n.Session(), path(key), dsv.ReadOptions{})
}

func kind(t *testing.T, what string, err error, k dsv.Kind) {
	t.Helper()
	if err == nil || dsv.KindOf(err) != k {
		t.Errorf("%s: %v, want kind %d", what, err, k)
	}
}
