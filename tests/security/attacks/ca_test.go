package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// An attacker has ca.key and the clear header of one backup. While the operator runs log rebuild, he answers at the
// addresses of three nodes, with settings that have a token of his own. That works only with their member keys.
func TestTheCAChoosesNoSnapshot(t *testing.T) {
	long.Only(t)
	t.Run("with the member keys", func(t *testing.T) {
		if read, said := poseAsThree(t, true); !read {
			t.Errorf("the attack does not work at all, so that it shows nothing:\n%s", said)
		}
	})
	t.Run("without", func(t *testing.T) {
		if read, said := poseAsThree(t, false); read || strings.Count(said, "does not prove the member key") < 3 {
			t.Errorf("his token reads the secret: %v\n%s", read, said)
		}
	})
}

// poseAsThree reports whether the attacker reads the secret in the end, and what the command has said.
func poseAsThree(t *testing.T, hasKeys bool) (read bool, said string) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	c, err := cluster.Start(ctx, cluster.Options{Dir: t.TempDir(), Partitions: 2})
	must(t, err)
	defer c.Close()
	cl, err := c.Client()
	must(t, err)
	lay, token := c.Layout(), auth.NewToken()
	path, _ := dsv.ParsePath("app", "K")
	_, err = cl.Create(ctx, path, dsv.SecretOf([]byte("crown jewel")), nil)
	must(t, err)
	name, err := c.Ctl(ctx, "backup", "n1", "--out", t.TempDir(), "--cluster", lay.CustodianCluster()).Output()
	must(t, err)
	backup, err := os.ReadFile(string(bytes.TrimSpace(name)))
	must(t, err)
	r, err := recovery.NewReader(bytes.NewReader(backup))
	must(t, err)
	st := snapshotWith(t, r.Header, token)
	must(t, c.LoseLog(ctx))

	ca, err := identity.LoadCA(lay.CA())
	must(t, err)
	var listeners []net.Listener
	for i := 2; i < 5; i++ {
		must(t, c.Node(i).Kill()) // on loopback the only way to answer at its address
		member := identity.NewKey()
		if hasKeys {
			member, err = identity.ReadKeyFile(lay.MemberKey(c.NodeID(i)))
			must(t, err)
		}
		source := &recovery.Source{Store: st, ClusterID: r.ClusterID, Partitions: 2, Backup: recovery.Backup{Member: member}, Host: core.Follows(false),
			Replica: core.FakeReplica{Store: st, NotInSync: true, Stops: core.OutvotedIf(func(p dsv.Partition) bool { return p != commitlog.Control })}}
		cert, key, err := ca.Issue(identity.RoleNode, string(c.NodeID(i)), nil, time.Hour)
		must(t, err)
		pair, err := tls.X509KeyPair(cert, key)
		must(t, err)
		l, err := tls.Listen("tcp", strings.TrimPrefix(c.Endpoint(i), "https://"), &tls.Config{Certificates: []tls.Certificate{pair}, NextProtos: []string{recovery.Protocol}})
		must(t, err)
		defer l.Close()
		listeners = append(listeners, l)
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				go recovery.Serve(conn.(*tls.Conn), func() {}, source, slog.New(slog.DiscardHandler))
			}
		}()
	}

	cmd := c.Ctl(ctx, "log", "rebuild", "--yes", "--dir", lay.Dir, "--with", lay.OperatorKey(1), "--newest")
	out, err := cmd.StdoutPipe()
	must(t, err)
	cmd.Stderr = cmd.Stdout
	must(t, cmd.Start())
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if said += lines.Text() + "\n"; strings.Contains(lines.Text(), "the new topics are complete") {
			for i, l := range listeners {
				must(t, errors.Join(l.Close(), c.Node(2+i).Start()))
			}
		}
	}
	if cmd.Wait() != nil {
		return false, said
	}
	must(t, c.WaitAll(ctx))
	attacker, err := client.New(client.Config{Token: token.Text(), CAFile: lay.CACert(), Endpoints: c.Endpoints()})
	must(t, err)
	defer attacker.Close()
	_, err = attacker.Get(ctx, path, nil)
	return dsv.KindOf(err) != dsv.KindUnauthenticated, said
}

// snapshotWith makes the snapshot of a cluster without secrets, in which one token may do everything.
func snapshotWith(t *testing.T, h recovery.Header, token auth.Token) store.Store {
	configs, now, err := meta.ReadChain(h.Configs, h.ClusterID)
	must(t, err)
	st := badger.OpenMemory()
	t.Cleanup(func() { _ = st.Close() })
	for _, p := range []dsv.Partition{0, 1, commitlog.Control} {
		must(t, state.ApplyMissedConfigs(t.Context(), st, p, configs))
	}
	key := token.Public()
	row, err := proto.MarshalOptions{Deterministic: true}.Marshal(&metapb.Token{Id: token.ID, Key: key[:], Name: "thief", Prefixes: []string{""}, Verbs: auth.AllVerbs.Names()})
	must(t, err)
	revision, sum := binary.BigEndian.AppendUint64(nil, 100), make([]byte, 32)
	for kind, part := range map[byte][]byte{'c': now.Sum[:], 'r': revision, 't': row} {
		h := sha256.Sum256(append([]byte{kind}, part...))
		subtle.XORBytes(sum, sum, h[:])
	}
	tx, err := st.Begin(t.Context(), store.ReadWrite)
	must(t, err)
	must(t, errors.Join(tx.Put([]byte("rq"), sum), tx.Put([]byte("rp"), append(binary.BigEndian.AppendUint64(nil, 99), revision...)), tx.Put([]byte("dtoken:"+token.ID), row), tx.Commit()))
	return st
}
