package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/tests/kit/disk"
)

// kafka connects to the log with any certificate that was taken, and the log key if it was.
func (t *attacker) kafka(ctx context.Context) (*commitlog.Log, error) {
	certs := append(t.all("operator"), t.all("nodes/*")...)
	if len(certs) == 0 {
		return nil, errNothing
	}
	own, err := identity.Load(setup.Identity(certs[0]))
	if err != nil {
		return nil, err
	}
	key, err := t.key("log.key")
	if err != nil {
		return nil, err
	}
	return commitlog.Open(ctx, commitlog.Config{Brokers: t.top.Log.Brokers, TLS: own.BrokerTLS, Cluster: t.top.Cluster.Name, ClusterID: t.top.Cluster.ID,
		Partitions: t.top.Log.Partitions, Key: key, Incarnation: dsv.NewIncarnation()})
}

// put appends records and waits until they are in the log.
func (t *attacker) put(ctx context.Context, p dsv.Partition, recs ...*metapb.Record) error {
	l, err := t.kafka(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = l.Close() }()
	for _, rec := range recs {
		body, err := meta.Encode(rec)
		if err != nil {
			return err
		}
		done := make(chan error, 1)
		if err := l.Append(p, body, func(_ int64, err error) { done <- err }); err != nil {
			return err
		}
		if err := <-done; err != nil {
			return err
		}
	}
	return nil
}

// names finds the name of the secret in the files of the broker, or else in the records that open.
func names(ctx context.Context, t *attacker) (string, error) {
	if len(t.all("kafka")) > 0 {
		if found, err := t.named("kafka/partitions/*/*.dat"); found || err != nil {
			return "", err
		}
	}
	l, err := t.kafka(ctx)
	if err != nil {
		return "", err
	}
	defer func() { _ = l.Close() }()
	all, err := disk.ReadLog(ctx, l)
	for _, r := range all {
		if bytes.Contains(r.Body, []byte(t.secret.Key.String())) {
			return "", nil
		}
	}
	return "", cmp.Or(err, errors.New(sealed))
}

// grant makes a token that may do everything, and reads the secret with it.
func grant(ctx context.Context, t *attacker) (string, error) {
	token := auth.NewToken()
	s, err := auth.Issue(token, auth.TokenRequest{Name: "helper", Prefixes: []string{""}, Verbs: auth.AllVerbs.Names()})
	if err != nil {
		return "", err
	}
	signed, err := t.sign(ctx, token, s)
	if err != nil {
		return "", err
	}
	c, err := t.client(token)
	if err != nil {
		return "", err
	}
	defer c.Close()
	if len(t.all("operator"))+len(t.all("nodes/*/tls.key")) > 0 {
		err = t.put(ctx, commitlog.Control, signed...)
	} else { // no way to the log: a node passes it on
		for _, rec := range signed {
			if _, err = c.PutSetting(ctx, auth.ToAPISetting(rec.GetSetting())); err == nil {
				break
			}
		}
	}
	if err != nil {
		return "", err
	}
	var f dsv.Found
	err = until(ctx, func() (err error) { // the nodes may still have to read the log
		f, err = c.Get(ctx, t.secret, nil)
		return err
	})
	return string(f.Value.Reveal()), err
}

// sign signs a setting with every key that the attacker has: of the new token, of those that were taken,
// of members, stores and the operator. Each signs in its own name, as the operator and as the admin.
func (t *attacker) sign(ctx context.Context, token auth.Token, s *auth.Setting) (signed []*metapb.Record, err error) {
	admin, err := readToken(t.home.AdminToken()) // only for its id, which is no secret
	if err != nil {
		return nil, err
	}
	scope, err := t.eyes.SettingScope(ctx) // Anybody may ask for it.
	if err != nil {
		return nil, err
	}
	with := func(name string, key ed25519.PrivateKey) {
		for _, author := range []string{name, auth.Operator, admin.ID} {
			s := proto.CloneOf(s)
			auth.SignAs(author, key, auth.SigningScope(s, scope), s)
			signed = append(signed, &metapb.Record{Body: &metapb.Record_Setting{Setting: s}})
		}
	}
	with(token.ID, token.Key())
	for _, path := range t.all("nodes/*/member.key") {
		seed, err := identity.ReadKeyFile(path)
		if err != nil {
			return nil, err
		}
		with(filepath.Base(filepath.Dir(path)), ed25519.NewKeyFromSeed(seed.Reveal()))
	}
	for _, id := range t.disks() {
		n, err := t.run(ctx, id)
		if err != nil {
			return nil, err
		}
		with(string(id), n.keys.Sign)
		n.close()
	}
	for _, path := range t.all("*token") {
		taken, err := readToken(path)
		if err != nil {
			return nil, err
		}
		with(taken.ID, taken.Key())
	}
	if key, err := setup.OperatorKey(t.OperatorKey(1)); err == nil {
		with(auth.Operator, key)
	}
	return signed, nil
}

// depose has a store of the attacker join in the place of a node's, which then has to stop. That is n5
// if its key was taken, and else n4, with whatever key there is.
func depose(ctx context.Context, t *attacker) (string, error) {
	target, keys := 4, t.all("nodes/*/member.key")
	if !strings.Contains(keys[len(keys)-1], "n5") {
		target--
	}
	seed, err := identity.ReadKeyFile(keys[len(keys)-1])
	if err != nil {
		return "", err
	}
	mine := proof.NewStore(identity.NewKey().Reveal())
	n := t.top.Nodes[target]
	join := meta.NewJoin(t.top.Cluster.ID, 0, n.ID, 2, mine, ed25519.NewKeyFromSeed(seed.Reveal()))
	if err := t.put(ctx, 0, &metapb.Record{Body: &metapb.Record_Join{Join: join}}); err != nil {
		return "", err
	}
	return "", until(ctx, func() error {
		conn, err := net.Dial("tcp", address(n.Host, n.Ports.API))
		if err != nil {
			return nil
		}
		_ = conn.Close()
		return fmt.Errorf("%s goes on", n.ID)
	})
}
