package setup

import (
	"context"
	"crypto/ed25519"
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/tests/kit/faults"
)

func refuse(t *testing.T, o Options, kind dsv.Kind, words string) (told string) {
	t.Helper()
	var out strings.Builder
	err := Run(t.Context(), o, &out)
	if err == nil || dsv.KindOf(err) != kind || !strings.Contains(err.Error(), words) {
		t.Errorf("got %v, want kind %d with %q\n%s", err, kind, words, &out)
	}
	return out.String()
}

func topology(brokers ...string) Topology {
	t := Topology{Cluster: config.ClusterConfig{Name: "prod"}, Log: config.LogConfig{Brokers: brokers, Partitions: 3, TLS: true}}
	for i, id := range []dsv.NodeID{"n3", "n1", "n2", "n5", "n4"} {
		t.Nodes = append(t.Nodes, Node{ID: id, Host: "127.0.0.1", Names: []string{"vault.example.com"}, Ports: Ports{API: 8000 + 10*i}})
	}
	for i, id := range []dsv.NodeID{"k1", "k2", "k3"} {
		t.Keepers.Keepers = append(t.Keepers.Keepers, dsv.KeeperAddress{Keeper: id, Addr: net.JoinHostPort("localhost", strconv.Itoa(9000+i))})
	}
	return t
}

// broker starts an embedded broker that shows the identity init made in dir,
// at the address that was in the topology.
func broker(t *testing.T, l Layout, ln net.Listener) *faults.Broker {
	t.Helper()
	id, err := identity.Load(Identity(l.Broker()))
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

// begin makes a directory offline and a broker for it.
func begin(t *testing.T) Layout {
	t.Helper()
	l, _ := beginWithBroker(t)
	return l
}

func beginWithBroker(t *testing.T) (Layout, *faults.Broker) {
	t.Helper()
	l := Layout{filepath.Join(t.TempDir(), "cluster")}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	out := do(t, Options{Dir: l.Dir, Topology: topology(ln.Addr().String()), Offline: true})
	if !strings.Contains(out, "run init again without --offline") {
		t.Errorf("offline does not say what is left to do:\n%s", out)
	}
	return l, broker(t, l, ln)
}

func do(t *testing.T, o Options) string {
	t.Helper()
	var out strings.Builder
	if err := Run(t.Context(), o, &out); err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	return out.String()
}

func snapshot(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(p string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(p)
		rel, _ := filepath.Rel(dir, p)
		files[rel] = string(b)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// readLog is every record of the log by its place.
func readLog(t *testing.T, l Layout) map[string]*metapb.Record {
	t.Helper()
	r := &Runner{Options: Options{Dir: l.Dir}, lay: l, t: stored(t, l)}
	w, err := r.logWork()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	cfg, err := w.logConfig(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	lg, err := commitlog.Open(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = lg.Close() }()
	left := int64(0)
	for _, p := range lg.Partitions() {
		end, err := lg.EndOffset(ctx, p)
		if err != nil {
			t.Fatal(err)
		}
		left += end
	}
	if err := lg.Start(nil); err != nil {
		t.Fatal(err)
	}
	out := map[string]*metapb.Record{}
	for int64(len(out)) < left {
		b, err := lg.Poll(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for _, x := range b.Records {
			rec := meta.Decode(x.Body)
			if rec == nil {
				t.Fatal("a record cannot be read")
			}
			out[dsv.Position{Partition: x.Partition, Offset: x.Offset}.String()] = rec
		}
	}
	return out
}

func stored(t *testing.T, l Layout) Topology {
	t.Helper()
	top, err := LoadTopology(l.Topology())
	if err != nil {
		t.Fatal(err)
	}
	return top
}

func move(t *testing.T, from, to string) {
	t.Helper()
	b, err := os.ReadFile(from)
	if err == nil {
		err = os.WriteFile(to, b, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// private closes a copied tree to others again.
func private(t *testing.T, dir string) {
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

func edit(t *testing.T, path, old, new string) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	text := strings.Replace(string(b), old, new, 1)
	if text == string(b) {
		t.Fatalf("%s has no %q", path, old)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// toolOf is a command for a cluster, in a directory that remembers nothing.
func toolOf(cluster string) *Runner {
	r := new(Runner)
	r.t.Cluster.ID, r.t.Quorum.K = cluster, 3
	return r
}

// appendOne appends any bytes, as a stranger would.
func appendOne(ctx context.Context, l *commitlog.Log, body []byte, p dsv.Partition) error {
	done := make(chan error, 1)
	if err := l.Append(p, body, func(_ int64, err error) { done <- err }); err != nil {
		return err
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// signedIn runs a command as dsvctl does, with the operator's key in the file with.
func signedIn(dir, with string, out io.Writer, command func(*Runner, ed25519.PrivateKey) error) error {
	key, err := OperatorKey(with)
	if err != nil {
		return err
	}
	return in(dir, out, func(r *Runner) error { return command(r, key) })
}

func in(dir string, out io.Writer, command func(*Runner) error) error {
	r, err := Open(dir, out)
	if err != nil {
		return err
	}
	defer r.Close()
	return command(r)
}

func changeMembers(ctx context.Context, dir, with string, ch MemberChange, out io.Writer) error {
	return signedIn(dir, with, out, func(r *Runner, key ed25519.PrivateKey) error { return r.ChangeMembers(ctx, key, ch) })
}

func replaceOperator(ctx context.Context, dir, with string, out io.Writer) error {
	return signedIn(dir, with, out, func(r *Runner, key ed25519.PrivateKey) error { return r.ReplaceKey(ctx, key, "") })
}

func replaceMember(ctx context.Context, dir string, id dsv.NodeID, with string, out io.Writer) error {
	return signedIn(dir, with, out, func(r *Runner, key ed25519.PrivateKey) error { return r.ReplaceKey(ctx, key, id) })
}

func moveLog(ctx context.Context, dir, with string, brokers []string, out io.Writer) error {
	return signedIn(dir, with, out, func(r *Runner, key ed25519.PrivateKey) error { return r.MoveLog(ctx, key, brokers, Rebuilding{}) })
}

func setPeople(dir, asked string, out io.Writer) error {
	return in(dir, out, func(r *Runner) error { return r.SetPeople(asked) })
}

func appendConfig(ctx context.Context, l *commitlog.Log, pb *metapb.Config, to ...dsv.Partition) error {
	return appendConfigs(ctx, l, to, pb)
}
