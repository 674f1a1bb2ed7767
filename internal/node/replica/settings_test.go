package replica_test

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/inspect"
)

// record is one that makes a token, which the admin has signed.
func record(c *core.Cluster, tok auth.Token, r auth.TokenRequest) *metapb.Record {
	s, err := auth.Issue(tok, r)
	c.Must(err)
	return c.Signed(s)
}

// Whoever may write to Kafka appends copies of old token records, without any
// key of DSV. A revoked token must not count again: not at a node that runs, nor
// after a restart, after the topic was read from its beginning, or on a new disk.
func TestCopiesOfOldTokenRecords(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		tok := auth.NewToken()
		made := record(c, tok, auth.TokenRequest{Name: "dismissed", Verbs: auth.AllVerbs.Names(), Prefixes: []string{""}})
		c.Append(commitlog.Control, made)
		c.RevokeToken(tok.ID)
		c.Append(commitlog.Control, made)
		c.RevokeToken(tok.ID)
		last := c.Append(commitlog.Control, made)

		caller := auth.NewSigner(c.Config().ClusterID, tok)
		for _, step := range []struct {
			name string
			do   func()
		}{
			{"running", func() {}},
			{"restarted", func() { n.Stop(); n.Start() }},
			{"read from the beginning", func() { n.Crash(); n.Start() }},
			{"on a new disk", func() { n.Wipe(); n.Start() }},
		} {
			step.do()
			n.Ready()
			n.Applied(commitlog.Control, last)
			if _, err := n.Rep.Partitions.Tokens().Authenticate(caller, time.Now().UnixMicro()); err == nil {
				t.Errorf("%s: a revoked token counts again", step.name)
			}
			if rev := n.Rep.Partitions.Tokens().Revision(); rev != 5 {
				t.Errorf("%s: revision %d after copies of old records, want 5", step.name, rev)
			}
		}
	})
}

// A setting counts only with the signature of an admin whose token was active where it stands in the log, over exactly
// what it says. So whoever has the log key makes no token with it.
func TestSettingsNeedAnAdmin(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		reader, _ := c.Grant("reader", auth.Read, "app")
		second, dismissed := auth.NewToken(), auth.NewToken()
		admin := auth.TokenRequest{Name: "administrator", Verbs: auth.Admin.Names(), Prefixes: []string{""}}
		c.Append(commitlog.Control, record(c, second, admin))
		c.Append(commitlog.Control, record(c, dismissed, admin))
		ended := auth.NewToken()
		short := admin
		short.TTL = time.Second
		c.Append(commitlog.Control, record(c, ended, short))
		c.RevokeToken(dismissed.ID)
		time.Sleep(2 * time.Second)

		everyday, err := auth.ParseToken(c.Token.Reveal())
		c.Must(err)
		outsider := auth.NewToken()
		for name, forge := range map[string]func(s *metapb.Setting){
			"unsigned":                func(s *metapb.Setting) { s.Author, s.Signature = second.ID, nil },
			"a key that is no token":  func(s *metapb.Setting) { outsider.Sign(c.Config().ClusterID, s) },
			"its own":                 func(s *metapb.Setting) { s.Author = s.Id },
			"an everyday token":       func(s *metapb.Setting) { everyday.Sign(c.Config().ClusterID, s) },
			"a dismissed one":         func(s *metapb.Setting) { dismissed.Sign(c.Config().ClusterID, s) },
			"one that has ended":      func(s *metapb.Setting) { ended.Sign(c.Config().ClusterID, s) },
			"another cluster":         func(s *metapb.Setting) { second.Sign("other", s) },
			"another author's name":   func(s *metapb.Setting) { second.Sign(c.Config().ClusterID, s); s.Author = c.Admin.ID },
			"another revision":        func(s *metapb.Setting) { s.Revision = 3; second.Sign(c.Config().ClusterID, s) },
			"another id":              func(s *metapb.Setting) { second.Sign(c.Config().ClusterID, s); s.Id = outsider.ID },
			"more rights than signed": func(s *metapb.Setting) { second.Sign(c.Config().ClusterID, s); s.Value = widened(c, s.Value) },
		} {
			s, err := auth.Issue(auth.NewToken(), auth.TokenRequest{Name: "forged", Verbs: []string{"read"}, Prefixes: []string{"app"}})
			c.Must(err)
			forge(s)
			at := c.Append(commitlog.Control, &metapb.Record{Version: 1, Body: &metapb.Record_Setting{Setting: s}})
			n.Applied(commitlog.Control, at)
			if n.Rep.Partitions.Tokens().Has(s.Id) {
				t.Errorf("signed by %s: it counts", name)
			}
		}
		s, err := auth.Issue(outsider, auth.TokenRequest{Name: "good", Verbs: []string{"read"}, Prefixes: []string{"app"}})
		c.Must(err)
		second.Sign(c.Config().ClusterID, s)
		at := c.Append(commitlog.Control, &metapb.Record{Version: 1, Body: &metapb.Record_Setting{Setting: s}})
		n.Applied(commitlog.Control, at)
		if !n.Rep.Partitions.Tokens().Has(outsider.ID) {
			t.Error("what the second administrator has signed does not count")
		}
		n.As(reader) // nothing of this has touched others
	})
}

// Anybody may send settings. A caller who is no admin does not learn from the answer which tokens there are, or were.
func TestUnauthenticatedClientsLearnOfNoToken(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		_, there := c.Grant("there", auth.Read, "app")
		_, gone := c.Grant("gone", auth.Read, "app")
		c.RevokeToken(gone)
		n, outsider := c.Nodes[0], auth.NewToken()
		time.Sleep(time.Second)
		if book := n.Rep.Partitions.Tokens(); !book.Has(there) || book.Has(gone) {
			t.Fatal("the tokens are not as the log has them")
		}
		for _, id := range []string{there, gone, outsider.ID} {
			made, err := auth.Issue(auth.Token{ID: id, Secret: outsider.Secret}, auth.TokenRequest{Name: "x", Verbs: []string{"read"}, Prefixes: []string{"app"}})
			c.Must(err)
			for _, s := range []*metapb.Setting{made, auth.Revocation(id)} {
				outsider.Sign(c.Config().ClusterID, s)
				if _, _, err := n.Rep.Settings.PutSetting(context.Background(), s, nil); dsv.KindOf(err) != dsv.KindDenied {
					t.Errorf("revision %d: %v", s.Revision, err)
				}
			}
		}
	})
}

// Where the last admin's token is lost, a key of the operator makes a new one. A key that CONFIG has replaced does not.
func TestOperatorStandsAboveTokens(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		c.RevokeToken(c.Admin.ID)
		n.Applied(commitlog.Control, 3)
		if _, _, err := n.Rep.Settings.PutSetting(context.Background(), c.Signed(auth.Revocation(c.Signer(c.Token).ID)).GetSetting(), nil); dsv.CodeOf(err) != dsv.CodeAdministration {
			t.Errorf("signed by who was dismissed: %v", err)
		}
		put := func(key ed25519.PrivateKey) bool {
			tok := auth.NewToken()
			s, err := auth.Issue(tok, auth.TokenRequest{Name: "new", Verbs: auth.Admin.Names(), Prefixes: []string{""}})
			c.Must(err)
			auth.SignAs(auth.Operator, key, n.Rep.Partitions.Config().ID(), s)
			n.Applied(commitlog.Control, c.Append(commitlog.Control, &metapb.Record{Version: 1, Body: &metapb.Record_Setting{Setting: s}}))
			return n.Rep.Partitions.Tokens().Has(tok.ID)
		}
		_, outsider, err := ed25519.GenerateKey(nil)
		c.Must(err)
		if put(outsider) || !put(c.Operator) {
			t.Error("the operator's key does not count, or another one does")
		}
		next := c.Config()
		public, fresh, err := ed25519.GenerateKey(nil)
		c.Must(err)
		next.Operators = [][]byte{public}
		config, err := next.Sign(c.Operator, c.Config())
		c.Must(err)
		n.Applied(commitlog.Control, c.Append(commitlog.Control, &metapb.Record{Body: &metapb.Record_Config{Config: config}}))
		for _, restart := range []func(){func() {}, func() { n.Crash(); n.Start(); n.Ready() }} {
			restart()
			if put(c.Operator) || !put(fresh) {
				t.Error("a replaced key of the operator counts, or the new one does not")
			}
		}
	})
}

// widened is a token's value with one right more.
func widened(c *core.Cluster, value []byte) []byte {
	t := new(metapb.Token)
	c.Must(proto.Unmarshal(value, t))
	t.Verbs = append(t.Verbs, "delete")
	b, err := proto.Marshal(t)
	c.Must(err)
	return b
}

// A new token costs the same however many there are, revoked ones too.
func TestSettingsReadFewRows(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		s := hook(n)
		var last string
		for i := range 100 {
			if _, last = c.Grant("t", auth.Read, "app"); i%2 == 0 {
				c.RevokeToken(last)
			}
		}
		until := func(known bool) {
			c.Eventually(time.Minute, func() error {
				if n.Rep.Partitions.Tokens().Has(last) != known {
					return fmt.Errorf("the last token: known is not %v", known)
				}
				return nil
			})
		}
		until(true)
		before := s.scanned.Load()
		c.RevokeToken(last)
		until(false)
		if rows := s.scanned.Load() - before; rows > 0 || len(inspect.TokenIDs(n.Rep.Partitions.Tokens())) != 51 {
			t.Errorf("%d rows scanned; %d tokens are left", rows, len(inspect.TokenIDs(n.Rep.Partitions.Tokens())))
		}
	})
}

// A cluster that was restored, or whose log was rebuilt, has another CONFIG, and may have forgotten a token and its
// revocation. The old record of that token does not count there. A revocation counts under any CONFIG.
func TestATokenIsSignedForOneConfig(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, tok := c.Nodes[0], auth.NewToken()
		_, there := c.Grant("there", auth.Read, "app")
		s, err := auth.Issue(tok, auth.TokenRequest{Name: "old", Verbs: []string{"read"}, Prefixes: []string{"app"}})
		c.Must(err)
		kept, revocation := c.Signed(s), c.Signed(auth.Revocation(there))
		c.ActivateConfig(c.Config(), commitlog.Control, 0)
		c.Append(commitlog.Control, kept)
		n.Applied(commitlog.Control, c.Append(commitlog.Control, revocation))
		if book := n.Rep.Partitions.Tokens(); book.Has(tok.ID) || book.Has(there) {
			t.Errorf("the old token counts: %v; the revoked one: %v", book.Has(tok.ID), book.Has(there))
		}
		n.Applied(commitlog.Control, c.Append(commitlog.Control, c.Signed(s)))
		if !n.Rep.Partitions.Tokens().Has(tok.ID) {
			t.Error("a token that is signed for the CONFIG in force does not count")
		}
	})
}

// An unauthenticated client cannot have a node make a long list of faults.
func TestUnsignedSettingIsNotRead(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		outsider := auth.NewToken()
		value, err := proto.Marshal(&metapb.Token{Id: outsider.ID, Prefixes: slices.Repeat([]string{"!"}, 16_000)})
		c.Must(err)
		s := &metapb.Setting{Type: auth.TokenType, Id: outsider.ID, Revision: 1, Value: value}
		outsider.Sign(c.Config().ID(), s)
		if _, _, err := c.Nodes[0].Rep.Settings.PutSetting(context.Background(), s, nil); dsv.KindOf(err) != dsv.KindDenied {
			t.Errorf("got %.200v", err)
		}
	})
}

// An attacker has revoked all tokens, and a node restarts. It must open, so that a key of the operator can make a new
// one.
func TestANodeOpensWithoutAnyToken(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		for _, id := range append([]string{c.Signer(c.Token).ID}, inspect.TokenIDs(n.Rep.Partitions.Tokens())...) { // the admin's own one last
			c.RevokeToken(id)
		}
		time.Sleep(time.Second)
		if left := inspect.TokenIDs(n.Rep.Partitions.Tokens()); len(left) > 0 {
			t.Fatalf("not revoked: %v", left)
		}
		for _, stop := range []func(){n.Stop, n.Wipe} {
			stop()
			n.Start()
			n.Ready()
		}
	})
}
