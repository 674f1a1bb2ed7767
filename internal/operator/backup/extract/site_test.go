package extract_test

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/operator/backup/extract"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
)

// site is a cluster in virtual time whose nodes have root keys and three custodians.
type site struct {
	*core.Cluster
	t      *testing.T
	roots  map[dsv.NodeID]*keeper.Root
	keys   []*custodian.Key
	dir    string
	behind bool // what the next backups say of themselves
}

func onSite(t *testing.T, opt core.Options, test func(*site)) {
	t.Parallel()
	inBubble(t, opt, test)
}

func inBubble(t *testing.T, opt core.Options, test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		opt.Stopped = true
		s := &site{Cluster: core.New(t, opt), t: t, roots: map[dsv.NodeID]*keeper.Root{}, dir: t.TempDir()}
		group := custodian.Group{Threshold: 2}
		for _, name := range []string{"alice", "bob", "carol"} {
			k := crypt.Must(custodian.NewKey(name))
			s.keys = append(s.keys, k)
			group.Custodians = append(group.Custodians, k.Custodian())
		}
		for _, n := range s.Nodes {
			root := s.newRoot(n.ID)
			s.roots[n.ID] = root
			_, err := custodian.WriteShares(s.sharesFile(n), s.Config().ClusterID, n.ID, root, group, func() error { return nil })
			s.Must(err)
			conf := n.Config()
			conf.ShardCipherKey = root.Derive(state.ShardKeyLabel)
			s.Must(n.Open(conf))
		}
		for _, n := range s.Nodes {
			n.Ready()
		}
		test(s)
	})
}

// newRoot makes the root key of a node, with keepers that end then.
func (s *site) newRoot(node dsv.NodeID) *keeper.Root {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	conf := keeper.ClientConfig{Cluster: s.Config().ClusterID, Node: node, Threshold: 2, Insecure: true, Dial: s.Net.DialFrom("10.0.2.9")}
	for id, addr := range map[dsv.NodeID]string{"k1": "10.0.2.1:8410", "k2": "10.0.2.2:8410"} {
		k, err := keeper.NewServer(keeper.ServerConfig{Listener: crypt.Must(s.Net.Listen("tcp", addr)), Insecure: true})
		s.Must(err)
		running.Go(func() { _ = k.Run(ctx) })
		conf.Keepers = append(conf.Keepers, dsv.KeeperAddress{Keeper: id, Addr: addr})
	}
	client, err := keeper.NewClient(conf)
	s.Must(err)
	defer client.Close()
	root, _, err := client.Obtain(ctx, keeper.ObtainOptions{NewDirectory: true})
	s.Must(err)
	s.t.Cleanup(root.Wipe)
	return root
}

func (s *site) sharesFile(n *core.Node) string { return filepath.Join(s.dir, string(n.ID)+".shares") }

// write does one operation on the secret NS:KEY.
func (s *site) write(name string, op dsv.Op) {
	s.t.Helper()
	op.Key = pathOf(name).Key
	n := s.Nodes[0]
	_, err := n.Gateway.Secrets.Write(s.t.Context(), n.Session(), pathOf(name).NS, op, gateway.Meta{})
	s.Must(err)
}

func (s *site) put(name string, values ...string) {
	s.t.Helper()
	for _, value := range values {
		s.write(name, dsv.Op{Kind: dsv.OpPut, Value: dsv.SecretOf([]byte(value))})
	}
}

// backUp returns new backups of the nodes with these numbers, from 1.
func (s *site) backUp(numbers ...int) (files []string) {
	s.t.Helper()
	time.Sleep(time.Second)
	for _, number := range numbers {
		n := s.Nodes[number-1]
		file := filepath.Join(s.dir, "test-"+string(n.ID)+time.Now().UTC().Format("-2006-01-02T150405.000Z")+".dsvbackup")
		s.fetch(n, file, nil)
		files = append(files, file)
	}
	return files
}

// backUpOn returns an incremental backup of a node.
func (s *site) backUpOn(number int, full string) string {
	time.Sleep(time.Second)
	f := crypt.Must(os.Open(full))
	defer f.Close()
	base := crypt.Must(crypt.Must(recovery.NewReader(f)).Index())
	file := full[:len(full)-len("dsvbackup")] + time.Now().UTC().Format("until-2006-01-02T150405.000Z") + ".dsvbackup"
	s.fetch(s.Nodes[number-1], file, base)
	return file
}

// fetch asks a node for a backup over the recovery protocol.
func (s *site) fetch(n *core.Node, file string, base recovery.Index) {
	s.t.Helper()
	source := &recovery.Source{
		Store:      n.Store,
		ClusterID:  s.Config().ClusterID,
		Partitions: s.Config().Partitions,
		Backups:    make(chan struct{}, 1),
		Host:       n.AsHost(),
		Replica:    core.FakeReplica{Replica: n.Rep, IsFresh: func(bool) bool { return !s.behind }},
		Backup: recovery.Backup{
			Cluster: "test",
			Node:    n.ID,
			Key:     s.roots[n.ID].Derive(recovery.KeyLabel),
			Member:  n.Config().MemberKey,
			Shares:  func() ([]byte, error) { return custodian.ReadShareFile(s.sharesFile(n)) },
		},
	}
	const addr = "10.0.3.1:8400"
	listener := crypt.Must(s.Net.Listen("tcp", addr))
	var serving sync.WaitGroup
	defer serving.Wait()
	defer listener.Close()
	serving.Go(func() {
		if conn, err := listener.Accept(); err == nil {
			recovery.Serve(serverTLS(conn), func() {}, source, slog.New(slog.DiscardHandler))
		}
	})
	client := recovery.Client{
		ID: n.ID, API: addr, Cluster: source.ClusterID, Author: auth.Operator, Key: s.Operator,
		TLS:  &tls.Config{InsecureSkipVerify: true, NextProtos: []string{recovery.Protocol}},
		Dial: s.Net.DialFrom("10.0.3.2"),
	}
	f := crypt.Must(os.Create(file))
	defer f.Close()
	s.Must(client.Backup(s.t.Context(), func(r *recovery.Reader) error { return r.Copy(f, base) }))
}

func serverTLS(conn net.Conn) *tls.Conn {
	public, key, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	cert := tls.Certificate{Certificate: [][]byte{crypt.Must(x509.CreateCertificate(nil, template, template, public, key))}, PrivateKey: key}
	return tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{cert}, NextProtos: []string{recovery.Protocol}})
}

// set returns backups with the keys of alice and carol.
func (s *site) set(files ...string) extract.Set {
	return extract.Set{
		Backups:     files,
		Fingerprint: s.Config().ClusterID,
		Keys:        []*custodian.Key{s.keys[2], s.keys[0]},
		Warn:        s.t.Logf,
		Progress:    func(extract.Progress) {},
	}
}
