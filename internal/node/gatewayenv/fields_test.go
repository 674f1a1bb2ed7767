package gatewayenv_test

import (
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/gatewayenv"
	"github.com/dsvault/dsv/tests/kit/core"
)

func TestANodeRendersFieldsAndEarlierVersions(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "db", `{"password": "old"}`)
		put(t, n, "db", `{"password": "new", "port": 5432}`)
		got, err := gatewayenv.Process(ctx, n.Gateway.Secrets, n.Session(), plain("A=secret(db#password@-1)\nB=secret(db#password)\nC=secret(db#port)\n"))
		if err != nil || got.Rendered != "A=old\nB=new\nC=5432\n" {
			t.Errorf("%q, %v", got.Rendered, err)
		}
		for text, want := range map[string]dsv.Kind{
			"A=secret(db#user)":   dsv.KindNotFound,
			"A=secret(db@-2)":     dsv.KindNotFound,
			"A=secret(db | file)": dsv.KindUnprocessable,
			"A=secret(db | raw)":  dsv.KindUnprocessable,
		} {
			_, err := gatewayenv.Process(ctx, n.Gateway.Secrets, n.Session(), plain(text))
			kind(t, text, err, want)
		}
	})
}

func TestANodeRendersNoWrappedValue(t *testing.T) {
	for level, want := range map[format.Level]dsv.Kind{format.SafeReads.Since() - 1: 0, format.SafeReads.Since(): dsv.KindUnprocessable} {
		bubble(t, core.Options{Level: level}, func(t *testing.T, c *core.Cluster) {
			n := c.Nodes[0]
			op := dsv.Op{Kind: dsv.OpPut, Key: path("PW").Key, Value: dsv.SecretOf([]byte(`{"value":"x"}`)), JSON: true}
			if _, err := n.Gateway.Secrets.Write(ctx, n.Session(), path("PW").NS, op, gateway.Meta{}); err != nil {
				t.Fatal(err)
			}
			_, err := gatewayenv.Process(ctx, n.Gateway.Secrets, n.Session(), plain("A=secret(PW)"))
			if dsv.KindOf(err) != want {
				t.Errorf("level %d: %v", level, err)
			}
			got, err := gatewayenv.Process(ctx, n.Gateway.Secrets, n.Session(), plain("A=secret(PW#value)\n"))
			if err != nil || got.Rendered != "A=x\n" {
				t.Errorf("level %d: %q, %v", level, got.Rendered, err)
			}
		})
	}
}

func TestANodeRendersNoLoaderVariable(t *testing.T) {
	const text = "PATH=/bin\nA=secret(K)\nLD_PRELOAD=${A}\n"
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "K", "x")
		_, err := gatewayenv.Process(ctx, n.Gateway.Secrets, n.Session(), plain(text))
		if e := dsv.AsError(err); e == nil || len(e.Faults) != 1 || e.Faults[0].Name != "LD_PRELOAD" {
			t.Errorf("%v", err)
		}
		for _, q := range []dsv.EnvRequest{{Allow: []string{"LD_PRELOAD"}}, {Dialect: "json"}, {Answer: dsv.AnswerValues}} {
			q.Text = []byte(text)
			if _, err := gatewayenv.Process(ctx, n.Gateway.Secrets, n.Session(), request(q, "")); err != nil {
				t.Errorf("%+v: %v", q, err)
			}
		}
	})
}

func TestAnOptionOfAValueIsNotIgnored(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		key, _ := dsv.ParseKey("A")
		q := plain("A=enc(A)\n")
		q.Values = []dsv.Op{{Key: key, Value: dsv.SecretOf([]byte("a")), TTLSeconds: 60}}
		_, err := gatewayenv.Process(ctx, n.Gateway.Secrets, n.Session(), q)
		kind(t, "ttl_seconds", err, dsv.KindInvalid)
	})
}
