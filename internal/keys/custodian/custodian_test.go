package custodian

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/keys/keeper"
)

// site is a cluster that had its root keys and lost its keepers.
type site struct {
	t     *testing.T
	dir   string
	ca    *identity.CA
	group Group
	keys  []*Key // of a, b and c: two of them are needed

	rosters sync.Map // the *Roster that each node tells, by its ID
}

const clusterID = "c1"

func newSite(t *testing.T) *site {
	t.Helper()
	s := &site{t: t, dir: t.TempDir(), group: Group{Threshold: 2}}
	var err error
	if s.ca, err = identity.NewCA("prod", time.Hour); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "b", "c"} {
		k := s.newCustodian(name)
		s.keys, s.group.Custodians = append(s.keys, k), append(s.group.Custodians, k.Custodian())
	}
	return s
}

func (s *site) newCustodian(name string) *Key {
	s.t.Helper()
	k, err := NewKey(name)
	if err != nil {
		s.t.Fatal(err)
	}
	k.Cluster = &Cluster{Name: "prod", ID: clusterID, CA: string(s.ca.PEM())}
	return k
}

func (s *site) client(node dsv.NodeID, addr []string) *keeper.Client {
	s.t.Helper()
	c, err := keeper.NewClient(keeper.ClientConfig{Cluster: clusterID, Node: node, Threshold: 2, Insecure: true,
		Keepers: []dsv.KeeperAddress{{Keeper: "k1", Addr: addr[0]}, {Keeper: "k2", Addr: addr[1]}}})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(c.Close)
	return c
}

// root makes the root key of a node with keepers that stop afterwards.
func (s *site) root(node dsv.NodeID) *keeper.Root {
	s.t.Helper()
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	var addr []string
	for range 2 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			s.t.Fatal(err)
		}
		k, err := keeper.NewServer(keeper.ServerConfig{Listener: l, Insecure: true})
		if err != nil {
			s.t.Fatal(err)
		}
		go func() { _ = k.Run(ctx) }()
		addr = append(addr, l.Addr().String())
	}
	root, _, err := s.client(node, addr).Obtain(ctx, keeper.ObtainOptions{NewDirectory: true})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(root.Wipe)
	return root
}

func (s *site) file(node dsv.NodeID) string { return filepath.Join(s.dir, string(node)) }

func (s *site) renew(node dsv.NodeID, root *keeper.Root) {
	s.t.Helper()
	if _, err := WriteShares(s.file(node), clusterID, node, root, s.group, nil); err != nil {
		s.t.Fatal(err)
	}
}

// sealed starts a node that waits for its root key, finds no keeper, and is known to all custodians. The channel
// delivers the key with which it is unsealed.
func (s *site) sealed(node dsv.NodeID, known *keeper.Check, life time.Duration) (addr string, opened <-chan *keeper.Root) {
	s.t.Helper()
	cert, key, err := s.ca.Issue(identity.RoleNode, string(node), nil, life)
	if err != nil {
		s.t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		s.t.Fatal(err)
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}, NextProtos: []string{Protocol}})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = l.Close() })
	g := &Gate{File: s.file(node), Cluster: clusterID, Keepers: s.client(node, []string{"127.0.0.1:1", "127.0.0.1:2"}), Log: slog.New(slog.DiscardHandler)}
	g.Roster = func() *Roster {
		stored, _ := s.rosters.Load(node)
		roster, _ := stored.(*Roster)
		return roster
	}
	g.StartAccepting(known)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go g.Serve(c)
		}
	}()
	out := make(chan *keeper.Root, 1)
	go func() {
		if root, _, err := g.Keepers.Obtain(s.t.Context(), keeper.ObtainOptions{Known: known}); err == nil {
			out <- root
		}
	}()
	for _, k := range s.keys {
		k.Cluster.Nodes = append(k.Cluster.Nodes, Node{node, l.Addr().String()})
	}
	return l.Addr().String(), out
}

// submit lets a custodian submit a share to the only node.
func (s *site) submit(k *Key) NodeStatus { return k.QueryNodes(s.t.Context(), true)[0] }

func ptr[T any](v T) *T { return &v }

// TestCustodiansUnsealANode: two of three custodians unseal it, in any order, whatever others do before. Its
// certificate has expired.
func TestCustodiansUnsealANode(t *testing.T) {
	s := newSite(t)
	root := s.root("n1")
	s.renew("n1", root)
	addr, opened := s.sealed("n1", ptr(root.Check()), -time.Minute)

	if l := s.keys[2].QueryNodes(t.Context(), false)[0]; !l.ShareValid || !l.Sealed || l.Submitted || l.SharesNeeded != 2 || l.Threshold != 2 || l.Total != 3 || !strings.Contains(l.Warning, "certificate ended") {
		t.Errorf("a look: %+v", l)
	}
	outsider := s.newCustodian("d")
	outsider.Cluster = s.keys[0].Cluster
	if l := s.submit(outsider); l.ShareValid || !strings.Contains(l.Problem, "not among") {
		t.Errorf("a stranger: %+v", l)
	}
	for range 2 { // twice by the same one is once
		if l := s.submit(s.keys[2]); !l.ShareValid || !l.Sealed || !l.Submitted || l.SharesNeeded != 1 || l.Problem != "" {
			t.Errorf("the first person: %+v", l)
		}
	}
	s.disturb(addr)
	if l := s.submit(s.keys[0]); !l.ShareValid || l.Sealed || l.Problem != "" {
		t.Errorf("the second person: %+v", l)
	}
	if got := <-opened; !got.Derive("x").Equal(root.Derive("x")) {
		t.Error("it opened with another key")
	}
	if l := s.submit(s.keys[1]); !l.ShareValid || l.Sealed || l.Problem != "" {
		t.Errorf("one too many: %+v", l)
	}
}

// disturb opens more connections than the node has room for, and sends bad requests: a wrong share for this custodian,
// and noise.
func (s *site) disturb(addr string) {
	s.t.Helper()
	for i := range 3 * maxConns {
		c, err := tls.Dial("tcp", addr, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{Protocol}})
		if err != nil {
			s.t.Fatal(err)
		}
		s.t.Cleanup(func() { _ = c.Close() })
		if i%3 == 0 {
			continue
		}
		said := bytes.Repeat([]byte{byte(i)}, idSize+shareSize)
		if i%3 == 1 {
			copy(said, s.keys[i%2].Custodian().id())
		}
		if _, err := c.Write(said); err != nil {
			s.t.Fatal(err)
		}
		if answer, _ := io.ReadAll(c); !bytes.Contains(answer, []byte(`"problem"`)) {
			s.t.Errorf("a wrong share: %s", answer)
		}
	}
}

// TestSharesStayWhereTheyBelong: shares of another node, of an earlier root key or of another cluster unseal nothing
// and are not given away; a damaged one affects only one custodian.
func TestSharesStayWhereTheyBelong(t *testing.T) {
	s := newSite(t)
	first, other := s.root("n1"), s.root("n2")
	second := s.root("n1")
	s.renew("n1", first)
	s.renew("n2", other)
	old, err1 := os.ReadFile(s.file("n1"))
	foreign, err2 := os.ReadFile(s.file("n2"))
	s.renew("n1", second)
	now, err3 := os.ReadFile(s.file("n1"))
	if err := errors.Join(err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	s.sealed("n1", ptr(second.Check()), time.Hour)
	try := func(name string, content []byte, k *Key, want string) {
		t.Helper()
		if err := os.WriteFile(s.file("n1"), content, 0o600); err != nil {
			t.Fatal(err)
		}
		if l := s.submit(k); l.ShareValid || l.Submitted || !strings.Contains(l.Problem, want) {
			t.Errorf("%s: %+v", name, l)
		}
	}
	try("an earlier root key", old, s.keys[0], "another root key")
	try("another node's file", foreign, s.keys[0], "another root key")
	lines := bytes.SplitAfter(now, []byte("\n"))
	lines[1][100] ^= 1
	damaged := bytes.Join(lines, nil)
	try("a damaged line", damaged, s.keys[1], "damaged")
	wrong := *s.keys[0].Cluster
	wrong.ID = "c2"
	try("another cluster", damaged, &Key{Name: "a", key: s.keys[0].key, Cluster: &wrong}, "another cluster")
	if l := s.submit(s.keys[0]); !l.Submitted || l.SharesNeeded != 1 {
		t.Errorf("the line before the damaged one: %+v", l)
	}

	// A node that remembers no check value trusts its file, so it is the custodian who refuses.
	if err := os.WriteFile(s.file("n3"), foreign, 0o600); err != nil {
		t.Fatal(err)
	}
	s.sealed("n3", nil, time.Hour)
	if l := s.keys[0].QueryNodes(t.Context(), true)[1]; l.ShareValid || l.Submitted || !strings.Contains(l.Problem, "another node") {
		t.Errorf("a share that was sealed for another node: %+v", l)
	}
	// n2 stands where n1 should.
	s.keys[0].Cluster.Nodes[0].API = s.keys[0].Cluster.Nodes[1].API
	if l := s.submit(s.keys[0]); l.Reached || !strings.Contains(l.Problem, "not node n1") {
		t.Errorf("another node at its address: %+v", l)
	}
}

// TestANodeHangs: it keeps no other from its share.
func TestANodeHangs(t *testing.T) {
	defer func(d time.Duration) { clientTimeout = d }(clientTimeout)
	clientTimeout = time.Second
	s := newSite(t)
	l, err := net.Listen("tcp", "127.0.0.1:0") // nobody accepts
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	k := s.keys[0]
	k.Cluster.Nodes = []Node{{"n2", l.Addr().String()}}
	root := s.root("n1")
	s.renew("n1", root)
	s.sealed("n1", ptr(root.Check()), time.Hour)
	if found := k.QueryNodes(t.Context(), true); found[0].Reached || found[0].Problem == "" || !found[1].Submitted {
		t.Errorf("%+v", found)
	}
}

// TestKeyFiles: what is damaged is named, and nothing is overwritten.
func TestKeyFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := GenerateKeyFiles("alice"); err != nil {
		t.Fatal(err)
	}
	if err := GenerateKeyFiles("alice"); !errors.Is(err, os.ErrExist) {
		t.Errorf("made again: %v", err)
	}
	k, err := ReadKey("alice.key")
	if err != nil {
		t.Fatal(err)
	}
	g, err := ReadGroup("alice.pub")
	if err != nil || !bytes.Equal(g.Custodians[0].Public, k.Custodian().Public) {
		t.Errorf("the public key: %v", err)
	}
	clear(g.Custodians[0].Public[len(g.Custodians[0].Public)-32:]) // a point of low order, to which nothing can be sealed
	crafted, _ := yaml.Marshal(g)
	if err := os.WriteFile("crafted.pub", crafted, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadGroup("crafted.pub"); !strings.Contains(fmt.Sprint(err), "no public key") {
		t.Errorf("a crafted key: %v", err)
	}
	text, err := os.ReadFile("alice.key")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove("alice.key"); err != nil { // it lies in a safe
		t.Fatal(err)
	}
	if err := GenerateKeyFiles("alice"); err == nil {
		t.Error("a public key is overwritten")
	}
	if _, err := os.Stat("alice.key"); err == nil {
		t.Error("a private key lies beside the public one of another")
	}
	at := bytes.Index(text, []byte("\nkey: ")) + 20
	changed := bytes.Clone(text)
	if changed[at] = '+'; text[at] == '+' {
		changed[at] = '/'
	}
	for name, damaged := range map[string][]byte{"changed": changed, "cut": text[:at], "public": nil, "empty": {}} {
		if name == "public" {
			damaged, _ = os.ReadFile("alice.pub")
		}
		if err := os.WriteFile(name, damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadKey(name); err == nil || !strings.Contains(fmt.Sprint(err), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestCertificatesOfNodesExpire: a certificate that expired last year no longer proves that the server is a node.
func TestCertificatesOfNodesExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, err := identity.NewCA("prod", 2*identity.ExpiryGrace)
		if err != nil {
			t.Fatal(err)
		}
		text, _, err := ca.Issue(identity.RoleNode, "n1", nil, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		block, _ := pem.Decode(text)
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			t.Fatal(err)
		}
		conf, err := (&Cluster{Name: "prod", CA: string(ca.PEM())}).TLS("n1", Protocol)
		if err != nil {
			t.Fatal(err)
		}
		for _, good := range []bool{true, true, false} {
			if err := conf.VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{cert}}); (err == nil) != good {
				t.Errorf("at %v: %v", time.Now(), err)
			}
			time.Sleep(identity.ExpiryGrace)
		}
	})
}
