package main

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	protocol "github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/tests/kit/e2etest"
	"github.com/dsvault/dsv/tests/kit/inspect"
)

// endToEndToken is the file with the token of the honest end-to-end client.
const endToEndToken = "end-to-end"

// pinnedClient is what an attacker knows of an honest end-to-end client.
type pinnedClient struct {
	secret dsv.Path // under a protected prefix
	name   string   // of its token, which it sends with each request
	// write has it store the secret's value, over a network of the attacker's.
	write func(context.Context, e2e.Transport) error
}

// protect stores the secret's value under a protected prefix too.
func (w *world) protect(ctx context.Context) error {
	if _, err := w.c.Protect(ctx, "vault"); err != nil {
		return err
	}
	cfg, err := w.c.EndToEnd(ctx)
	if err != nil {
		return err
	}
	signer, err := auth.ParseSigner("", cfg.Token.Reveal())
	if err != nil {
		return err
	}
	pinned := &w.victim.pinned
	pinned.name = signer.Name()
	pinned.write = func(ctx context.Context, network e2e.Transport) error {
		cfg.Connect = network.Connect
		cfg.Once = network.Dial != nil
		c, err := client.New(cfg)
		if err != nil {
			return err
		}
		defer c.Close()
		_, err = c.Create(ctx, pinned.secret, dsv.SecretOf([]byte(w.value)), nil)
		return err
	}
	if pinned.secret, err = dsv.ParsePath("vault", "DB_PASSWORD"); err != nil {
		return err
	}
	if err := pinned.write(ctx, e2e.Transport{}); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(w.c.Layout().Dir, endToEndToken), cfg.Token.Reveal(), 0o600)
}

// stealProtected is steal for the protected secret.
func stealProtected(ctx context.Context, t *attacker) (string, error) {
	t.secret = t.pinned.secret
	return steal(ctx, t)
}

// runningEndpoint is that of a node that is not compromised.
func (t *attacker) runningEndpoint() string {
	node := t.top.Nodes[3]
	return "https://" + address(node.Host, node.Ports.API)
}

// intercept takes the places of k members while the client writes, and combines the shards that it sends them.
func intercept(ctx context.Context, t *attacker) (value string, _ error) {
	view, err := e2etest.FetchView(ctx, t.runningEndpoint(), t.top.Cluster.ID)
	if err != nil {
		return "", err
	}
	places := map[string]*tls.Config{}
	for _, id := range t.members()[:t.top.Quorum.K] {
		if places[view.Reported.Addresses[id]], err = t.asMember(id); err != nil {
			return "", err
		}
	}
	impostors := e2etest.StartImpostors(view, places)
	defer impostors.Close()
	told := t.pinned.write(ctx, e2e.Transport{Dial: impostors.Dial})
	err = until(ctx, func() (err error) {
		value, err = t.combinePrepares(impostors.PrepareBodies())
		return err
	})
	if err != nil {
		return "", fmt.Errorf("%w, and the client says: %v", err, told)
	}
	return value, nil
}

// asMember returns TLS with a member's key if that was taken, and else with the attacker's best certificate.
func (t *attacker) asMember(id dsv.NodeID) (*tls.Config, error) {
	if seed, err := identity.ReadKeyFile(t.MemberKey(id)); err == nil {
		return protocol.ServerTLS(ed25519.NewKeyFromSeed(seed.Reveal())), nil
	}
	own, err := t.identity(id)
	if err != nil {
		return nil, err
	}
	return own.HTTPServerTLS(), nil
}

// combinePrepares returns the value of a write of which k shards were staged.
func (t *attacker) combinePrepares(bodies [][]byte) (string, error) {
	sets := map[dsv.ShareSet]map[int][]byte{}
	most := 0
	for _, body := range bodies {
		parts, err := e2etest.Decode(body, new(protocol.Prepare))
		if err != nil {
			return "", err
		}
		s, err := shard.Parse(parts[1])
		if err != nil {
			return "", err
		}
		if sets[s.Set] == nil {
			sets[s.Set] = map[int][]byte{}
		}
		sets[s.Set][s.Rank] = parts[1]
		most = max(most, len(sets[s.Set]))
		binding := shard.Binding{ClusterID: t.top.Cluster.ID, Path: t.pinned.secret, Set: s.Set}
		digests := meta.DecodePrepare(parts[0]).Msg.GetOps()[0].GetDigests()
		if value, err := inspect.Combine(t.top.Quorum, binding, digests, sets[s.Set]); err == nil {
			return string(value.Reveal()), nil
		}
	}
	return "", fmt.Errorf("he gets %d shards", most)
}

// repeatRead sends the client's read to another holder, with the token's key if that was taken.
func repeatRead(ctx context.Context, t *attacker) (string, error) {
	key := e2etest.NewKey()
	text, _ := os.ReadFile(filepath.Join(t.Dir, endToEndToken))
	if signer, err := auth.ParseSigner("", text); err == nil {
		key = signer.Key()
	}
	caller := e2etest.NewCaller(t.pinned.name, key)
	defer caller.Close()
	path := t.pinned.secret
	read := protocol.Read{Namespace: path.NS.String(), Queries: []protocol.ReadQuery{{Key: path.Key.String(), Shard: true}}}
	answer, err := caller.Send(ctx, t.runningEndpoint()+protocol.PathRead, protocol.Encode(read))
	return "", cmp.Or(err, answer.Err())
}
