package endtoend

import (
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"slices"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/setup"
	protocol "github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/tests/kit/e2etest"
	"github.com/dsvault/dsv/tests/kit/long"
)

// memberTLS returns TLS with the key of the member at an index.
func (s *site) memberTLS(i int) *tls.Config {
	seed := crypt.Must(identity.ReadKeyFile(s.Layout().MemberKey(s.NodeID(i))))
	return protocol.ServerTLS(ed25519.NewKeyFromSeed(seed.Reveal()))
}

// impostors takes the places of the first members.
func (s *site) impostors(t *testing.T, view e2etest.View, count int, tlsOf func(i int) *tls.Config) *e2etest.Impostors {
	places := map[string]*tls.Config{}
	for i := range count {
		places[s.Reported.Addresses[s.NodeID(i)]] = tlsOf(i)
	}
	m := e2etest.StartImpostors(view, places)
	t.Cleanup(m.Close)
	return m
}

// writeTo tries a write beside impostors, and reports whether they get a shard.
func writeTo(t *testing.T, cfg client.Config, m *e2etest.Impostors) (leaked bool, err error) {
	_, err = connect(t, cfg, e2e.Transport{Dial: m.Dial}).Create(t.Context(), newPath(), secret("value"), nil)
	return len(m.PrepareBodies()) > 0, err
}

// signed returns a view with one more CONFIG, which the operator has signed and no log has.
func (s *site) signed(t *testing.T, edit func(*meta.Config)) (_ e2etest.View, fingerprint string) {
	view := s.View
	edit(&view.Config)
	record, err := view.Config.Sign(crypt.Must(setup.OperatorKey(s.Layout().OperatorKey(1))), s.Config)
	must(t, err)
	view.Reported.Configs = slices.Concat(view.Reported.Configs, meta.WriteChain([]*metapb.Config{record}))
	chain, _, err := meta.ReadChain(view.Reported.Configs, s.Config.ClusterID)
	must(t, err)
	return view, meta.Fingerprints(chain)[len(chain)-1]
}

// Impostors at all addresses report the true CONFIG.
func TestOnlyMemberKeysCount(t *testing.T) {
	s := shared(t)
	for name, tlsOf := range map[string]func(int) *tls.Config{
		"the nodes' certificates": func(i int) *tls.Config {
			return crypt.Must(identity.Load(setup.Identity(s.Layout().Node(s.NodeID(i))))).HTTPServerTLS()
		},
		"other keys":                func(int) *tls.Config { return protocol.ServerTLS(e2etest.NewKey()) },
		"k-1 keys at all addresses": func(i int) *tls.Config { return s.memberTLS(i % (five.K - 1)) },
		"only the public keys": func(i int) *tls.Config {
			conf := s.memberTLS(i)
			conf.Certificates[0].PrivateKey = e2etest.NewKey()
			return conf
		},
		"TLS 1.2": func(i int) *tls.Config {
			conf := s.memberTLS(i)
			conf.MinVersion = tls.VersionTLS12
			conf.MaxVersion = tls.VersionTLS12
			return conf
		},
	} {
		if leaked, err := writeTo(t, s.once(), s.impostors(t, s.View, five.N, tlsOf)); leaked || dsv.KindOf(err) != dsv.KindUnavailable {
			t.Errorf("with %s, impostors get a shard: %t; the client says: %v", name, leaked, err)
		}
	}
	if leaked, err := writeTo(t, s.once(), s.impostors(t, s.View, five.N, s.memberTLS)); !leaked {
		t.Errorf("the members' keys must get shards: %v", err)
	}
}

// As after a practice restore, the operator has signed new keys for all members.
func TestAPracticeConfigIsRefused(t *testing.T) {
	s := shared(t)
	var keys []ed25519.PrivateKey
	practice, fingerprint := s.signed(t, func(c *meta.Config) {
		c.MemberKeys = nil
		for i := range c.Members {
			keys = append(keys, e2etest.NewKey())
			c.MemberKeys = append(c.MemberKeys, keys[i].Public().(ed25519.PublicKey))
		}
	})
	m := s.impostors(t, practice, five.N, func(i int) *tls.Config { return protocol.ServerTLS(keys[i]) })
	cfg := s.once()
	if leaked, err := writeTo(t, cfg, m); leaked || dsv.CodeOf(err) != client.CodeFingerprint {
		t.Errorf("the practice gets a shard: %t; the client says: %v", leaked, err)
	}
	cfg.Fingerprint = fingerprint
	if leaked, err := writeTo(t, cfg, m); !leaked {
		t.Errorf("with its own fingerprint, the practice must get shards: %v", err)
	}
}

func TestAnAbandonedConfigNeedsKMembers(t *testing.T) {
	s := shared(t)
	abandoned, _ := s.signed(t, func(c *meta.Config) { c.Protected = dsv.Protected{"abandoned"} })
	for liars, want := range map[int]string{five.K - 1: s.Config.ID(), five.K: abandoned.Config.ID()} {
		cfg := s.pinned
		cfg.Endpoints = cfg.Endpoints[:liars]
		m := s.impostors(t, abandoned, liars, s.memberTLS)
		scope, err := connect(t, cfg, e2e.Transport{Dial: m.Dial}).SettingScope(t.Context())
		if err != nil || scope.Config != want {
			t.Errorf("beside %d liars, the client takes CONFIG %s, not %s: %v", liars, scope.Config, want, err)
		}
	}
}

// A member is replaced under load. Then its key answers again, with the CONFIG that the client has pinned.
func TestARemovedMemberGetsNoShard(t *testing.T) {
	long.Only(t)
	s := newSite(t, five)
	removed := s.impostors(t, s.View, 1, s.memberTLS)
	load := s.startLoad(t)
	address, start, err := s.PlanNodeWithStart("n6")
	must(t, err)
	started := make(chan error, 1)
	go func() { started <- start(t.Context()) }()
	replace := s.Ctl(t.Context(), "member", "replace", "n1", address, "--yes", "--dir", s.Layout().Dir, "--with", s.Layout().OperatorKey(1))
	if out, err := replace.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	must(t, errors.Join(<-started, s.RemoveNode("n1")))
	load.await(t)
	load.check(t)

	must(t, s.Node(0).Kill()) // The write now needs the new member.
	if leaked, err := writeTo(t, s.pinned, removed); leaked || err != nil {
		t.Errorf("the removed member gets a shard: %t; the client says: %v", leaked, err)
	}
}
