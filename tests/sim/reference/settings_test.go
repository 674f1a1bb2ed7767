package reference

import (
	"crypto/ed25519"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/tests/kit/core"
)

// Tokens are made and revoked by all sorts of authors, also by such that have expired. A node has the digest of the reference after each record.
func TestRandomSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a := core.New(t, core.Options{}), &author{Rand: rand.New(rand.NewPCG(1, 0))}
		keys := map[string]ed25519.PrivateKey{auth.Operator: c.Operator, c.Admin.ID: c.Admin.Key()}
		ids, digests := []string{auth.Operator}, map[int64][32]byte{}
		recent := func() string { return pick(a, ids[max(0, len(ids)-5):]...) }
		for i := range 100 * *seeds {
			key := ed25519.NewKeyFromSeed(a.random())
			token := &metapb.Token{Id: fmt.Sprintf("%016x", i), Key: key[32:], Name: "a", Prefixes: []string{""}, Verbs: []string{pick(a, "admin", "read")}, LifeUs: pick[int64](a, 0, 0, second/4)}
			a.sometimes(6, func() { token.Id = recent() }, func() { token.Verbs = []string{"fly"} }, func() { token.LifeUs = -1 })
			a.sometimes(4, func() { token.Key, token.EndToEndKey = nil, token.Key }, func() { token.EndToEndKey = a.random() })
			s := &metapb.Setting{Type: auth.TokenType, Id: token.Id, Value: marshal(token), Revision: 1}
			if a.odds(3) {
				s = auth.Revocation(pick(a, recent(), recent(), token.Id))
			}
			by, scope := pick(a, auth.Operator, auth.Operator, c.Admin.ID, recent(), recent()), auth.SigningScope(s, c.Config().Scope())
			a.sometimes(8, func() { s.Revision = 3 - s.Revision }, func() { s.Type = "other" }, func() { scope = c.Config().ClusterID }, func() { c.ActivateConfig(c.Config(), commitlog.Control) })
			if auth.SignAs(by, keys[by], scope, s); keys[token.Id] == nil {
				keys[token.Id], ids = key, append(ids, token.Id)
			}
			at := c.Append(commitlog.Control, &metapb.Record{Body: &metapb.Record_Setting{Setting: s}})
			time.Sleep(100 * time.Millisecond)
			c.Nodes[0].Applied(commitlog.Control, at)
			digests[at] = c.Nodes[0].Rep.Partitions.Head(commitlog.Control).Digest
		}
		m, seen := New(commitlog.Control, ""), map[string]int{}
		for _, r := range c.Records(commitlog.Control) {
			verdict, record := m.Apply(r), new(metapb.Record)
			if want, ok := digests[r.Offset]; ok && read(r.Body, record) {
				s := record.GetSetting()
				if seen[fmt.Sprint("revision ", s.Revision, ", operator ", s.Author == auth.Operator, ", void ", verdict.Void)]++; want != m.Digest() {
					t.Fatalf("the node has another digest after %v; the reference says %+v", s, verdict)
				}
			}
		}
		if len(seen) != 8 {
			t.Errorf("some kind of setting never came up: %v", seen)
		}
	})
}
