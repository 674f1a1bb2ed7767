package gateway_test

import (
	"cmp"
	"errors"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/peer"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/tests/kit/core"
)

// Who may not do a thing is told so before anything is looked at: the same
// words whether it exists or not, and without a record or a question to peers.
func TestDeniedBeforeAnyLookup(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		put(t, n, "THERE", "v")
		tokens := map[string]dsv.Secret{}
		tokens["another namespace"], _ = c.Grant("a", auth.AllVerbs&^auth.Observe, "appendix")
		tokens["no verb that fits"], _ = c.Grant("b", auth.Watch, "app")
		for _, tok := range tokens {
			c.Eventually(time.Minute, func() error { _, err := n.Gateway.Auth.Authenticate(ctx, tok); return err })
		}
		c.WaitSettled(time.Minute)
		before, asked := n.Log.Stats().Appended, c.PeerRequests.Load()
		for name, tok := range tokens {
			s := n.As(tok)
			calls := map[string]func(dsv.Path) error{
				"create": func(p dsv.Path) error { _, err := send(n, dsv.OpCreate, s, request{Path: p}); return err },
				"update": func(p dsv.Path) error { _, err := send(n, dsv.OpUpdate, s, request{Path: p}); return err },
				"put":    func(p dsv.Path) error { _, err := send(n, dsv.OpPut, s, request{Path: p}); return err },
				"get":    func(p dsv.Path) error { _, err := n.Gateway.Secrets.Get(ctx, s, p, dsv.ReadOptions{}); return err },
				"version": func(p dsv.Path) error {
					_, err := n.Gateway.Secrets.Get(ctx, s, p, dsv.ReadOptions{Version: 1})
					return err
				},
				"local": func(p dsv.Path) error {
					_, err := n.Gateway.Secrets.Get(ctx, s, p, dsv.ReadOptions{Consistency: dsv.Local})
					return err
				},
				"head":     func(p dsv.Path) error { _, err := n.Gateway.Secrets.Head(ctx, s, p, dsv.ReadOptions{}); return err },
				"history":  func(p dsv.Path) error { _, err := n.Gateway.Secrets.History(ctx, s, p, dsv.ReadOptions{}); return err },
				"shards":   func(p dsv.Path) error { _, err := n.Gateway.Secrets.Shards(ctx, s, p); return err },
				"delete":   func(p dsv.Path) error { _, err := send(n, dsv.OpDelete, s, request{Path: p}); return err },
				"undelete": func(p dsv.Path) error { _, err := send(n, dsv.OpUndelete, s, request{Path: p}); return err },
				"destroy": func(p dsv.Path) error {
					_, err := send(n, dsv.OpDestroy, s, request{Path: p, All: true})
					return err
				},
				"list": func(p dsv.Path) error {
					_, err := n.Gateway.Secrets.List(ctx, s, p.NS, dsv.ListOptions{Limit: 1})
					return err
				},
				"batch": func(p dsv.Path) error {
					_, err := n.Gateway.Secrets.Batch(ctx, s, p.NS, []dsv.Op{{Kind: dsv.OpPut, Key: p.Key}}, gateway.Meta{})
					return err
				},
				"batch of reads": func(p dsv.Path) error {
					_, err := n.Gateway.Secrets.Batch(ctx, s, p.NS, []dsv.Op{{Kind: dsv.OpGet, Key: p.Key}}, gateway.Meta{})
					return err
				},
				"status": func(dsv.Path) error { _, err := n.Gateway.Cluster.Status(ctx, s); return err },
				"tokens": func(dsv.Path) error { _, err := n.Gateway.Access.ListTokens(ctx, s, dsv.TokenQuery{}); return err },
				"namespaces": func(p dsv.Path) error {
					_, err := n.Gateway.Secrets.Namespaces(ctx, s, dsv.ListOptions{Prefix: p.NS.String(), Limit: 1})
					return err
				},
			}
			for verb, call := range calls {
				there, none := call(path("THERE")), call(path("NONE"))
				kind(t, name+" "+verb, there, dsv.KindDenied)
				if dsv.AsError(there).Detail != dsv.AsError(none).Detail || dsv.CodeOf(there) != dsv.CodeOf(none) {
					t.Errorf("%s %s: %v where it exists, %v where not", name, verb, there, none)
				}
			}
		}
		if n.Log.Stats().Appended != before || c.PeerRequests.Load() != asked {
			t.Errorf("%d records and %d requests to other nodes for refusals", n.Log.Stats().Appended-before, c.PeerRequests.Load()-asked)
		}
		if _, err := n.Gateway.Auth.Authenticate(ctx, dsv.SecretOf([]byte("dsv.rubbish"))); dsv.KindOf(err) != dsv.KindUnauthenticated {
			t.Errorf("%v", err)
		}
	})
}

// A holder authorizes by itself: a gateway that lies about the verbs, or that
// comes with a revoked token, gets nothing.
func TestHoldersAuthorizeTheCaller(t *testing.T) {
	bubble(t, core.Options{Nodes: 6}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		reader, _ := c.Grant("reader", auth.List|auth.History, "app")
		gone, goneID := c.Grant("gone", auth.AllVerbs, "")
		away, _ := c.Grant("away", auth.AllVerbs&^auth.Observe, "elsewhere")
		var outsider, liar *core.Node
		for _, n := range c.Nodes {
			if n.Rank(path("K").NS) < 0 {
				outsider = n
			} else {
				liar = n
			}
			c.Eventually(time.Minute, func() error { _, err := n.Gateway.Auth.Authenticate(ctx, away); return err })
		}
		c.RevokeToken(goneID)
		for _, n := range c.Nodes {
			c.Eventually(time.Minute, func() error {
				if _, err := n.Gateway.Auth.Authenticate(ctx, gone); err == nil {
					return errors.New("not revoked yet")
				}
				return nil
			})
		}
		v, _ := c.Newest(0, path("K"))
		fetch := func(from *core.Node, p peer.Proof, q replica.FetchRequest) map[dsv.Kind]int {
			holders := slices.Clone(c.Config().HoldersOf(path("K").NS))
			holders = slices.DeleteFunc(holders, func(id dsv.NodeID) bool { return id == from.ID })
			g := from.Peers.Gather(ctx, holders, q, p)
			defer g.Close()
			g.More(len(holders))
			out := map[dsv.Kind]int{}
			for {
				r, ok := g.Next(ctx, time.Second)
				if !ok {
					return out
				}
				if r.Err == nil && q.Set.IsZero() {
					out[255]++ // an answer without a shard
				} else if r.Err == nil && len(r.Response.Shard) == 0 {
					out[254]++ // a probe
				} else {
					out[dsv.KindOf(r.Err)]++
				}
			}
		}
		shard := replica.FetchRequest{Path: path("K"), Set: v.ShareSet, Version: v.Number}
		c.Eventually(time.Minute, func() error { // the write has waited only for w holders
			if got := fetch(liar, peer.Proof{Signer: c.Signer(c.Token), Verbs: auth.Read}, shard); got[254] > 0 {
				return errors.New("a holder has no shard yet")
			}
			return nil
		})
		for name, x := range map[string]struct {
			from  *core.Node
			proof peer.Proof
			want  dsv.Kind
		}{
			"list, said to be list":       {liar, peer.Proof{Signer: c.Signer(reader), Verbs: auth.List}, dsv.KindDenied},
			"list, said to be read":       {liar, peer.Proof{Signer: c.Signer(reader), Verbs: auth.Read}, dsv.KindDenied},
			"no verb at all":              {liar, peer.Proof{Signer: c.Signer(c.Token)}, dsv.KindInternal},
			"revoked, at an old revision": {liar, peer.Proof{Signer: c.Signer(gone), Verbs: auth.Read, Revision: 1}, dsv.KindUnauthenticated},
			"another namespace":           {liar, peer.Proof{Signer: c.Signer(away), Verbs: auth.Read}, dsv.KindDenied},
			"no token":                    {liar, peer.Proof{Verbs: auth.Read}, dsv.KindUnauthenticated},
		} {
			got := fetch(x.from, x.proof, shard)
			if x.want == dsv.KindInternal { // a shard is read, whatever verbs were said
				if n := got[dsv.KindInternal]; n != 4 {
					t.Errorf("%s: %v", name, got)
				}
				continue
			}
			if len(got) != 1 || got[x.want] < 4 {
				t.Errorf("%s: %v, want only kind %d", name, got, x.want)
			}
		}
		if got := fetch(liar, peer.Proof{Signer: c.Signer(reader), Verbs: auth.History}, replica.FetchRequest{Path: path("K"), Set: v.ShareSet, Version: v.Number, Probe: true}); got[254] != 4 {
			t.Errorf("a probe for who may see the history: %v", got)
		}

		// PREPAREs.
		h := c.BeginAs(liar.ID, "app", core.Op{Kind: metapb.OpKind_PUT, Key: "K", Value: "w"})
		to := 0
		for i, n := range c.Nodes {
			if n != liar && n != outsider {
				to = i
			}
		}
		as := "" // who the write says it is of
		prepare := func(from *core.Node, p peer.Proof, kind metapb.OpKind) error {
			q := h.PrepareRequest(to)
			q.Msg.Gateway, q.Msg.Ops[0].Kind = string(from.ID), kind
			q.Msg.Caller = cmp.Or(as, "token:"+p.Signer.ID)
			b, err := proto.Marshal(q.Msg)
			c.Must(err)
			q.Prepare = meta.DecodePrepare(b)
			done := make(chan error, 1)
			from.Peers.Prepare(ctx, c.Nodes[to].ID, q, p, func(_ *metapb.Ack, err error) { done <- err })
			return <-done
		}
		writer, _ := c.Grant("updater", auth.Update, "app")
		c.Eventually(time.Minute, func() error { _, err := c.Nodes[to].Gateway.Auth.Authenticate(ctx, writer); return err })
		kind(t, "update only, for a put", prepare(liar, peer.Proof{Signer: c.Signer(writer), Verbs: auth.Update}, metapb.OpKind_PUT), dsv.KindDenied)
		kind(t, "revoked", prepare(liar, peer.Proof{Signer: c.Signer(gone), Verbs: auth.AllVerbs}, metapb.OpKind_PUT), dsv.KindUnauthenticated)
		kind(t, "an unknown kind", prepare(liar, peer.Proof{Signer: c.Signer(c.Token)}, 77), dsv.KindInvalid)
		as = "token:" + c.Signer(c.Token).ID
		kind(t, "in another caller's name", prepare(liar, peer.Proof{Signer: c.Signer(writer), Verbs: auth.AllVerbs}, metapb.OpKind_UPDATE), dsv.KindInvalid)
		as = ""
		if err := prepare(liar, peer.Proof{Signer: c.Signer(writer), Verbs: auth.AllVerbs}, metapb.OpKind_UPDATE); err != nil {
			t.Errorf("what it may: %v", err)
		}
		if n := c.Nodes[to].Rep.Inspector.Stats().Staged; n != 1 {
			t.Errorf("%d staged rows", n)
		}
		c.WaitSettled(time.Minute)
	})
}

// A caller's token is checked at the revision at which the gateway checked it:
// a holder that lags waits for that.
func TestHoldersWaitForTheRevision(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		put(t, c.Nodes[0], "K", "v")
		c.WaitSettled(time.Minute)
		for i := 1; i < 5; i++ {
			c.DelayLog(i, 60*time.Millisecond)
		}
		n := c.Nodes[0]
		token, _ := c.Grant("fresh", auth.AllVerbs&^auth.Observe, "app")
		c.Eventually(time.Second, func() error { _, err := n.Gateway.Auth.Authenticate(ctx, token); return err })
		f, err := n.Gateway.Secrets.Get(ctx, n.As(token), path("K"), dsv.ReadOptions{})
		value(t, "a token that the holders have not heard of", f, err, "v", 1)
		if _, err := send(n, dsv.OpPut, n.As(token), write("K", "w")); err != nil {
			t.Error(err)
		}
	})
}

// A token is revoked through a node that has not read yet that it was made.
func TestRevokeThroughANodeThatLags(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		c.DelayLog(1, 200*time.Millisecond)
		token, id := c.Grant("fresh", auth.AllVerbs, "app")
		revocation := auth.ToAPISetting(c.Signed(auth.Revocation(id)).GetSetting())
		if _, err := c.Nodes[1].Gateway.Access.PutSetting(ctx, revocation); err != nil {
			t.Error(err)
		}
		for _, n := range c.Nodes {
			_, err := n.Gateway.Auth.Authenticate(ctx, token)
			kind(t, "revoked", err, dsv.KindUnauthenticated)
		}
	})
}

// Whoever takes over a node cannot act for those who called it long ago.
func TestKeysOfCallersAreForgotten(t *testing.T) {
	bubble(t, tight, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		for range 2 {
			n.Session()
			before := n.Gateway.Auth.Signers()
			time.Sleep(time.Minute + time.Second)
			if after := n.Gateway.Auth.Signers(); before != 1 || after != 0 {
				t.Errorf("it has the keys of %d callers, and a minute later of %d", before, after)
			}
		}
	})
}

// An admin who is dismissed can neither make his successor nor hide his tokens.
func TestAnAdminCanBeDismissed(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		issue := func(r auth.TokenRequest) string {
			s, err := auth.Issue(auth.NewToken(), r)
			c.Must(err)
			c.Admin.Sign(c.Config().ID(), s)
			n.Applied(commitlog.Control, c.Append(commitlog.Control, &metapb.Record{Body: &metapb.Record_Setting{Setting: s}}))
			return s.Id
		}
		if n.Rep.Partitions.Tokens().Has(issue(auth.TokenRequest{Name: "successor", Verbs: auth.Admin.Names(), Prefixes: []string{""}})) {
			t.Error("an administrator has made another one")
		}
		for range 250 {
			issue(auth.TokenRequest{Name: "long", Verbs: slices.Repeat([]string{"read"}, 100), Prefixes: []string{""}})
		}
		page, err := n.Gateway.Access.ListTokens(ctx, n.Session(), dsv.TokenQuery{})
		c.Must(err)
		second, err := n.Gateway.Access.ListTokens(ctx, n.Session(), dsv.TokenQuery{After: page.Next})
		first, rest, last := page.Tokens, second.Tokens, second.Next
		if err != nil || len(first) != 200 || len(rest) != 52 || last != "" || slices.ContainsFunc(first, func(t dsv.Token) bool { return len(t.Verbs) > 20 }) {
			t.Errorf("%d and %d tokens, then %q: %v", len(first), len(rest), last, err)
		}
		if text, _ := dsv.TimeOf(1 << 58).MarshalJSON(); new(dsv.Time).UnmarshalJSON(text) != nil {
			t.Errorf("no client reads the end %s", text)
		}
	})
}

// A caller who waits for an offset of the log is authorized again when it has come.
func TestRevokedWhileItWaits(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n := c.Nodes[0]
		token, id := c.Grant("lister", auth.List, "app")
		c.Eventually(time.Minute, func() error { _, err := n.Gateway.Auth.Authenticate(ctx, token); return err })
		s, at := n.As(token), put(t, n, "A", "1").Position
		at.Offset++
		got := make(chan error)
		go func() {
			_, err := n.Gateway.Secrets.List(ctx, s, path("K").NS, dsv.ListOptions{Limit: 9, MinPosition: &at})
			got <- err
		}()
		c.RevokeToken(id)
		time.Sleep(time.Second)
		put(t, n, "LATER", "1")
		kind(t, "the list", <-got, dsv.KindUnauthenticated)
	})
}

func TestATokenExpiresWhileItWaits(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, token := c.Nodes[0], auth.NewToken()
		at := put(t, n, "A", "1").Position
		made, err := auth.Issue(token, auth.TokenRequest{Name: "lister", Prefixes: []string{"app"}, Verbs: []string{"list"}, TTL: 2 * time.Second})
		c.Must(err)
		c.Append(commitlog.Control, c.Signed(made))
		c.Eventually(time.Second, func() error { _, err := n.Gateway.Auth.Authenticate(ctx, token.Text()); return err })
		s, got := n.As(token.Text()), make(chan error)
		at.Offset++
		go func() {
			_, err := n.Gateway.Secrets.List(ctx, s, path("K").NS, dsv.ListOptions{Limit: 9, MinPosition: &at})
			got <- err
		}()
		time.Sleep(3 * time.Second)
		put(t, n, "LATER", "1")
		kind(t, "the list", <-got, dsv.KindUnauthenticated)
	})
}
