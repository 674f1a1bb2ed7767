package gateway_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/tests/kit/core"
)

func after(d time.Duration) dsv.Time { return dsv.TimeOf(time.Now().Add(d).UnixMicro()) }

func putOp(key, value string) dsv.Op {
	return dsv.Op{Kind: dsv.OpPut, Key: path(key).Key, Value: dsv.SecretOf([]byte(value))}
}

func writeBatch(t *testing.T, n *core.Node, s *gateway.Session, m gateway.Meta, ops ...dsv.Op) []dsv.Written {
	t.Helper()
	got, err := n.Gateway.Secrets.Batch(t.Context(), s, path("K").NS, ops, m)
	if err != nil {
		t.Errorf("a batch at %s: %v", n.ID, err)
		return make([]dsv.Written, len(ops))
	}
	return got.Written
}

func TestTheSameValueKeepsWhatTheWriteDoesNotGive(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		expires, due := after(time.Hour), after(time.Minute)
		object := putOp("K", "{}")
		object.JSON, object.Expires, object.Due = true, expires, due
		writeBatch(t, n, n.Session(), gateway.Meta{}, object)
		labels, err := dsv.LabelsOf(map[string]string{"team": "shop"})
		c.Must(err)
		for name, give := range map[string]func(*dsv.Op){
			"nothing":     func(*dsv.Op) {},
			"a condition": func(op *dsv.Op) { op.IfLastVersion = new(uint64(1)) },
			"labels":      func(op *dsv.Op) { op.Metadata = &dsv.MetadataChange{Labels: labels} },
			"an expiry":   func(op *dsv.Op) { expires = after(2 * time.Hour); op.Expires = expires },
			"a due date":  func(op *dsv.Op) { due = after(2 * time.Minute); op.Due = due },
		} {
			for _, key := range []string{"", name} {
				op := putOp("K", "{}")
				give(&op)
				w, err := n.Gateway.Secrets.Write(t.Context(), n.Session(), path("K").NS, op, gateway.Meta{IdempotencyKey: key})
				if err != nil || !w.Unchanged || w.Version != 1 || w.Expires != expires || w.Due != due {
					t.Errorf("with %s: %+v, %v", name, w, err)
				}
			}
			if f, err := get(c.Nodes[1], dsv.ReadOptions{}); err != nil || f.Version != 1 || !f.JSON || f.Expires != expires || f.Due != due {
				t.Errorf("after a write with %s: %+v, %v", name, f, err)
			}
		}
		if f, err := get(n, dsv.ReadOptions{}); err != nil || f.Labels != labels {
			t.Errorf("the labels are %v: %v", f.Labels, err)
		}
		forced := putOp("K", "{}")
		forced.Force = true
		if w := writeBatch(t, n, n.Session(), gateway.Meta{}, forced)[0]; w.Version != 2 || !w.Expires.IsZero() {
			t.Errorf("forced: %+v", w)
		}
	})
}

func TestTheSameValueRenewsATimeToLive(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		limits := dsv.LimitsChange{TTLSeconds: new(int64(60)), MaxVersions: new(int64(2))}
		_, err := n.Gateway.Secrets.SetLimits(t.Context(), n.Session(), path("K").NS, limits, gateway.Meta{})
		c.Must(err)
		put(t, n, "K", "previous")
		for range 3 {
			if w := put(t, n, "K", "v"); w.Version != 2 || time.Until(w.Expires.Time).Round(time.Second) != time.Minute {
				t.Fatalf("%+v", w)
			}
			time.Sleep(40 * time.Second)
		}
		if f, err := get(n, dsv.ReadOptions{}); err != nil || f.TTLSeconds != 60 {
			t.Errorf("the renewed version: %+v, %v", f, err)
		}
		f, err := get(n, dsv.ReadOptions{Version: 1})
		value(t, "the previous version", f, err, "previous", 1)
	})
}

func TestABatchMakesVersionsOnlyOfNewValues(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		for round, value := range []string{"first", "other", fmt.Sprintf("%500s", "long")} {
			var writers sync.WaitGroup
			for i, n := range c.Nodes {
				writers.Go(func() {
					renewed := putOp("RENEWED", "same")
					renewed.Expires = after(time.Hour)
					m := gateway.Meta{IdempotencyKey: []string{"", fmt.Sprint(round, "-", i)}[i%2]}
					got := writeBatch(t, n, n.Session(), m, putOp("KEPT", "same"), renewed, putOp("K", value))
					if got[0].Version != 1 || got[1].Version != 1 || got[1].Expires != renewed.Expires || got[2].Version != uint64(round+1) {
						t.Errorf("round %d at %s: %+v", round, n.ID, got)
					}
				})
			}
			writers.Wait()
		}

		n := c.Nodes[0]
		token, _ := c.Grant("blind", auth.Create|auth.Update, "app")
		c.Eventually(time.Minute, func() error { _, err := n.Gateway.Auth.Authenticate(t.Context(), token); return err })
		for _, w := range writeBatch(t, n, n.As(token), gateway.Meta{}, putOp("KEPT", "same"), putOp("RENEWED", "same")) {
			if w.Unchanged || w.Version != 2 {
				t.Errorf("a caller who may not read has tested a guess: %+v", w)
			}
		}
	})
}

func TestARenewalNeedsItsLevel(t *testing.T) {
	bubble(t, core.Options{Level: format.Renew.Since() - 1}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		do(t, n, n.Session(), dsv.Op{Kind: dsv.OpPut, TTLSeconds: 60}, "")
		if w := do(t, n, n.Session(), dsv.Op{Kind: dsv.OpPut}, ""); !w.Unchanged {
			t.Errorf("without an expiry: %+v", w)
		}
		if w := do(t, n, n.Session(), dsv.Op{Kind: dsv.OpPut, TTLSeconds: 60}, ""); w.Version != 2 {
			t.Errorf("with an expiry: %+v", w)
		}
	})
}

func TestEveryWriteDatesACertificate(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		end := time.Now().Add(5 * 24 * time.Hour).Truncate(time.Second)
		public, private, err := ed25519.GenerateKey(nil)
		c.Must(err)
		template := &x509.Certificate{NotAfter: end}
		der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
		c.Must(err)
		text := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))

		imported := putOp("IMPORTED", text)
		imported.Kind = dsv.OpImport
		imported.Import = &dsv.ImportedVersion{Version: 1, Last: true, Intervals: []dsv.Interval{{From: dsv.TimeOf(1)}}}
		written := writeBatch(t, n, n.Session(), gateway.Meta{}, putOp("DER", string(der)), imported)
		entry, _, err := n.Gateway.Secrets.WriteEntry(t.Context(), n.Session(), path("K").NS,
			putOp("ENTRY", fmt.Sprintf(`{"crt":%q}`, text)), gateway.PlainForm{}, gateway.Meta{})
		c.Must(err)
		for _, w := range append(written, entry, put(t, n, "K", text)) {
			if !w.Due.Equal(end) {
				t.Errorf("%s is due at %v, want %v", w.Key, w.Due, end)
			}
		}

		own := after(time.Hour)
		do(t, n, n.Session(), setDue(own), "")
		renewal := putOp("K", text)
		renewal.TTLSeconds = 60
		for _, op := range []dsv.Op{putOp("K", text), renewal} {
			if w := writeBatch(t, n, n.Session(), gateway.Meta{}, op)[0]; w.Version != 1 || w.Due != own {
				t.Errorf("the same certificate has not kept its own date: %+v", w)
			}
		}
		do(t, n, n.Session(), setDue(dsv.Time{}), "")
		if w := put(t, n, "K", text); w.Version != 1 || !w.Due.Equal(end) {
			t.Errorf("the same certificate has not got a date: %+v", w)
		}
	})
}

func TestAnEntryWithTheSameValueKeepsItsDatesInANewVersion(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		first := putOp("K", `{"a":"1"}`)
		first.Expires, first.Due = after(time.Hour), after(time.Minute)
		writeBatch(t, n, n.Session(), gateway.Meta{}, first)
		for i, value := range []string{`{"a":"1"}`, `{ "a": "1" }`, `{"a":"2"}`} {
			op := putOp("K", value)
			op.Force, op.JSON = true, true
			w, _, err := n.Gateway.Secrets.WriteEntry(t.Context(), n.Session(), path("K").NS, op, gateway.PlainForm{}, gateway.Meta{})
			if keeps := w.Expires == first.Expires && w.Due == first.Due; err != nil || w.Version != uint64(i+2) || keeps != (i < 2) {
				t.Errorf("%s: %+v, %v", value, w, err)
			}
		}
	})
}
