package reference

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/tests/kit/core"
)

// temporarySetting creates, updates or deletes a binding with one of few names. Most are temporary, and end soon.
func (a *author) temporarySetting(now *auth.Policy, tokens []string) (*auth.Setting, error) {
	fresh := auth.Item{Name: pick(a, "a", "b", "c", "d", "e", "f")}
	item := pick(a, append(itemsOf(now)[auth.BindingType], fresh, fresh, fresh, fresh)...)
	if item.ID != "" && a.odds(2) {
		return auth.Deletion(auth.BindingType, item.ID), nil
	}
	left := pick(a, -time.Second, 0, 30*time.Millisecond, 30*time.Millisecond, 200*time.Millisecond, time.Hour)
	b := dsv.Binding{
		PolicyItem: item, Issuer: pick(a, "sso", "sso", "none"), Role: pick(a, "r", "r", "r", "none"), TTLSeconds: 1,
		Claims: map[string][]string{"groups": {"on-call"}}, Expires: dsv.Time{Time: time.Now().Add(left)}, Reason: "incident",
	}
	switch a.IntN(8) {
	case 0:
		b.Expires = dsv.Time{}
		b.Audiences = []string{"dsv"}
	case 1, 2, 3:
		b.Issuer = auth.TokenIssuer
		b.Claims = nil
		b.Token = pick(a, tokens...)
	}
	return auth.BindingSetting(b)
}

// A node has the digest of the reference while temporary bindings come and go. Below their level they are void.
func TestRandomTemporaryBindings(t *testing.T) {
	for _, level := range []format.Level{format.Temporary.Since() - 1, format.Temporary.Since()} {
		synctest.Test(t, func(t *testing.T) {
			c, a := core.New(t, core.Options{Level: level}), &author{Rand: rand.New(rand.NewPCG(1, 0))}
			node := c.Nodes[0]
			digests := map[int64][32]byte{}
			var sent []*metapb.Record
			put := func(s *auth.Setting, err error) {
				c.Must(err)
				record := c.Signed(s)
				sent = append(sent, record)
				if len(sent) > 2 && a.odds(5) {
					record = pick(a, sent...)
				}
				at := c.Append(commitlog.Control, record)
				time.Sleep(10 * time.Millisecond)
				node.Applied(commitlog.Control, at)
				digests[at] = node.Rep.Partitions.Head(commitlog.Control).Digest
			}
			put(auth.RoleSetting(dsv.Role{PolicyItem: auth.Item{Name: "r"}, Rules: []dsv.Rule{{Verbs: []string{"read"}}}}))
			put(auth.IssuerSetting(dsv.Issuer{PolicyItem: auth.Item{Name: "sso"}, Kind: dsv.IssuerJWT, Issuer: "a", Keys: "{}"}))
			_, reader := c.Grant("reader", auth.Read, "a")
			_, backup := c.Grant("backup", auth.Backup, "")
			for range max(200, 100**seeds) {
				put(a.temporarySetting(node.Rep.Partitions.Tokens().Policy(), []string{reader, reader, backup, "0123456789abcdef"}))
			}

			m, made := New(commitlog.Control, ""), map[string]bool{}
			for _, r := range c.Records(commitlog.Control) {
				verdict := m.Apply(r)
				if want, ok := digests[r.Offset]; ok && want != m.Digest() {
					t.Fatalf("level %d: the node has another digest at %d; the reference says %+v", level, r.Offset, verdict)
				}
				for key, item := range m.items {
					if isTemporary(item.GetBinding()) {
						made[key] = true
					}
				}
			}
			if has := level.Has(format.Temporary); has && len(made) < 10 || !has && len(made) > 0 {
				t.Errorf("level %d had %d temporary bindings", level, len(made))
			}
		})
	}
}
