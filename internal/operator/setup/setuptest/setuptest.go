// Package setuptest has what the tests of the operator's packages share: a cluster directory with an embedded broker, and
// ways to read and to manipulate its log. No node runs.
package setuptest

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/rekey"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/faults"
)

// Refuse runs init, and expects an error of a kind that has these words. It returns the output.
func Refuse(t *testing.T, o setup.Options, kind dsv.Kind, words string) (told string) {
	t.Helper()
	var out strings.Builder
	err := setup.Run(t.Context(), o, &out)
	if err == nil || dsv.KindOf(err) != kind || !strings.Contains(err.Error(), words) {
		t.Errorf("got %v, want kind %d with %q\n%s", err, kind, words, &out)
	}
	return out.String()
}

// Topology returns a cluster of five nodes and three keepers on this machine, with three partitions.
func Topology(brokers ...string) setup.Topology {
	t := setup.Topology{Cluster: config.ClusterConfig{Name: "prod"}, Log: config.LogConfig{Brokers: brokers, Partitions: 3, TLS: true}}
	for i, id := range []dsv.NodeID{"n3", "n1", "n2", "n5", "n4"} {
		t.Nodes = append(t.Nodes, setup.Node{ID: id, Host: "127.0.0.1", Names: []string{"vault.example.com"}, Ports: setup.Ports{API: 8000 + 10*i}})
	}
	for i, id := range []dsv.NodeID{"k1", "k2", "k3"} {
		t.Keepers.Keepers = append(t.Keepers.Keepers, dsv.KeeperAddress{Keeper: id, Addr: net.JoinHostPort("localhost", strconv.Itoa(9000+i))})
	}
	return t
}

// StartBroker starts an embedded broker that shows the identity init made in dir,
// at the address that was in the topology.
func StartBroker(t *testing.T, l setup.Layout, ln net.Listener) *faults.Broker {
	t.Helper()
	id, err := identity.Load(setup.Identity(l.Broker()))
	if err != nil {
		t.Fatal(err)
	}
	b, err := faults.StartBroker(commitlog.BrokerConfig{NetListen: func(string, string) (net.Listener, error) { return ln, nil }, Memory: true, TLS: id.ServerTLS(func(peer identity.ID) error {
		if peer.Role != identity.RoleOperator && peer.Role != identity.RoleNode {
			return errors.New("no client of the log")
		}
		return nil
	})})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Close() })
	return b
}

// Begin makes a directory offline and a broker for it.
func Begin(t *testing.T) setup.Layout {
	t.Helper()
	l, _ := BeginWithBroker(t)
	return l
}

// BeginWithBroker is Begin, and also returns the broker.
func BeginWithBroker(t *testing.T) (setup.Layout, *faults.Broker) {
	t.Helper()
	l := setup.Layout{Dir: filepath.Join(t.TempDir(), "cluster")}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	out := Init(t, setup.Options{Dir: l.Dir, Topology: Topology(ln.Addr().String()), Offline: true})
	if !strings.Contains(out, "run init again without --offline") {
		t.Errorf("offline does not say what is left to do:\n%s", out)
	}
	return l, StartBroker(t, l, ln)
}

// Init runs init, which must succeed, and returns its output.
func Init(t *testing.T, o setup.Options) string {
	t.Helper()
	var out strings.Builder
	if err := setup.Run(t.Context(), o, &out); err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	return out.String()
}

// Stored returns the topology in a directory.
func Stored(t *testing.T, l setup.Layout) setup.Topology {
	t.Helper()
	top, err := setup.LoadTopology(l.Topology())
	if err != nil {
		t.Fatal(err)
	}
	return top
}

// CopyFile copies a file, which only its owner may then read.
func CopyFile(t *testing.T, from, to string) {
	t.Helper()
	b, err := os.ReadFile(from)
	if err == nil {
		err = os.WriteFile(to, b, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// RunWithKey runs a command as dsvctl does, with the operator's key in the file with.
func RunWithKey(dir, with string, out io.Writer, command func(*setup.Directory, ed25519.PrivateKey) error) error {
	key, err := setup.OperatorKey(with)
	if err != nil {
		return err
	}
	return RunIn(dir, out, func(r *setup.Directory) error { return command(r, key) })
}

// RunIn runs a command in a locked directory.
func RunIn(dir string, out io.Writer, command func(*setup.Directory) error) error {
	r, err := setup.Open(dir, out)
	if err != nil {
		return err
	}
	defer r.Close()
	return command(r)
}

// ReplaceOperator runs dsvctl operator replace.
func ReplaceOperator(ctx context.Context, dir, with string, out io.Writer) error {
	return RunWithKey(dir, with, out, func(r *setup.Directory, key ed25519.PrivateKey) error { return rekey.Replace(ctx, r, key, "") })
}

// ReplaceMember runs dsvctl nodes new-key.
func ReplaceMember(ctx context.Context, dir string, id dsv.NodeID, with string, out io.Writer) error {
	return RunWithKey(dir, with, out, func(r *setup.Directory, key ed25519.PrivateKey) error { return rekey.Replace(ctx, r, key, id) })
}

// Must ends the test after an error.
func Must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// View opens a directory without its lock.
func View(t *testing.T, l setup.Layout, out io.Writer) *setup.Directory {
	return &setup.Directory{Dir: l.Dir, Topology: Stored(t, l), Out: out}
}

// Zoned returns a topology with so many nodes in each zone, like "2+2+1". Neighbours by name share a zone.
func Zoned(sizes string) setup.Topology {
	t := Topology("127.0.0.1:1")
	t.Nodes = nil
	t.Log.Partitions = 12
	for zone, size := range strings.Split(sizes, "+") {
		for range size[0] - '0' {
			id := dsv.NodeID(fmt.Sprint("n", len(t.Nodes)+1))
			t.Nodes = append(t.Nodes, setup.Node{ID: id, Host: "127.0.0.1", Ports: setup.Ports{API: 8000 + 10*len(t.Nodes)}})
			t.Zones = t.Zones.With(id, string(rune('a'+zone)))
		}
	}
	for i, k := range t.Keepers.Keepers {
		t.Zones = t.Zones.With(k.Keeper, t.Zones.Names()[i%len(t.Zones)])
	}
	return t
}

// Signer returns the private key of a seed.
func Signer(seed dsv.Secret) ed25519.PrivateKey { return ed25519.NewKeyFromSeed(seed.Reveal()) }

// Public returns the public key of a seed.
func Public(seed dsv.Secret) []byte { return Signer(seed).Public().(ed25519.PublicKey) }

// MakePrivate closes a copied tree to others again.
func MakePrivate(t *testing.T, dir string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(p string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		return os.Chmod(p, 0o600)
	})
	if err != nil {
		t.Fatal(err)
	}
}
