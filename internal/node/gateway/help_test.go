package gateway_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
)

func bubble(t *testing.T, opt core.Options, f func(*testing.T, *core.Cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { f(t, core.New(t, opt)) })
}

// tight is a quorum where any k holders share exactly one with any w.
var tight = core.Options{Nodes: 4, Quorum: dsv.Quorum{K: 2, N: 4, W: 3}}

func path(key string) dsv.Path { return core.Path("app", key) }

// at is the secret K, unless another is named.
func at(p []dsv.Path) dsv.Path { return append(p, path("K"))[0] }

func get(n *core.Node, o dsv.ReadOptions, p ...dsv.Path) (dsv.Found, error) {
	return n.Gateway.Secrets.Get(context.Background(), n.Session(), at(p), o)
}

func head(n *core.Node, o dsv.ReadOptions, p ...dsv.Path) (dsv.Found, error) {
	return n.Gateway.Secrets.Head(context.Background(), n.Session(), at(p), o)
}

// request is one write with what goes with it.
type request struct {
	Path      dsv.Path
	Value     dsv.Secret
	Versions  []uint64
	All       bool
	IfVersion *uint64
	Meta      gateway.Meta
}

func send(n *core.Node, kind dsv.OpKind, s *gateway.Session, r request) (dsv.Written, error) {
	op := dsv.Op{Kind: kind, Key: r.Path.Key, Value: r.Value, Versions: r.Versions, All: r.All, IfVersion: r.IfVersion}
	return n.Gateway.Secrets.Write(context.Background(), s, r.Path.NS, op, r.Meta)
}

func write(key, value string) request {
	return request{Path: path(key), Value: dsv.SecretOf([]byte(value))}
}

func put(t testing.TB, n *core.Node, key, value string) dsv.Written {
	t.Helper()
	w, err := send(n, dsv.OpPut, n.Session(), write(key, value))
	if err != nil {
		t.Fatalf("put %s=%s at %s: %v", key, value, n.ID, err)
	}
	return w
}

// later is a read under way.
type later struct {
	done  chan struct{}
	found dsv.Found
	err   error
	took  time.Duration
}

func reading(n *core.Node, o dsv.ReadOptions) *later {
	l := &later{done: make(chan struct{})}
	began := time.Now()
	go func() {
		defer close(l.done)
		l.found, l.err = get(n, o)
		l.took = time.Since(began)
	}()
	return l
}

// stillReading fails if the read was answered within d.
func (l *later) still(t *testing.T, d time.Duration) {
	t.Helper()
	select {
	case <-l.done:
		t.Fatalf("it answered %q (version %d), %v after %v", l.found.Value.Reveal(), l.found.Version, l.err, l.took)
	case <-time.After(d):
	}
}

func (l *later) want(t *testing.T, value string, version uint64) {
	t.Helper()
	<-l.done
	if l.err != nil || string(l.found.Value.Reveal()) != value || l.found.Version != version {
		t.Fatalf("%q (version %d), %v; want %q (version %d)", l.found.Value.Reveal(), l.found.Version, l.err, value, version)
	}
}

func update(key, value string) core.Op {
	return core.Op{Kind: metapb.OpKind_UPDATE, Key: key, Value: value}
}

func create(key, value string) core.Op {
	return core.Op{Kind: metapb.OpKind_CREATE, Key: key, Value: value}
}

// alone leaves node 0 with node 1 only.
func alone(c *core.Cluster) {
	for i := range c.Nodes {
		for j := range i {
			if i > 1 {
				c.Cut(i, j)
			}
		}
	}
}

func together(c *core.Cluster) {
	for i := range c.Nodes {
		for j := range i {
			c.Heal(i, j)
		}
	}
}

var ctx = context.Background()

func kind(t *testing.T, what string, err error, k dsv.Kind) {
	t.Helper()
	if err == nil || dsv.KindOf(err) != k {
		t.Errorf("%s: %v, want kind %d", what, err, k)
	}
}

func value(t *testing.T, what string, f dsv.Found, err error, want string, version uint64) {
	t.Helper()
	if err != nil || string(f.Value.Reveal()) != want || f.Version != version {
		t.Errorf("%s: %q (version %d), %v; want %q (version %d)", what, f.Value.Reveal(), f.Version, err, want, version)
	}
}

func num(v uint64) *uint64 { return &v }
