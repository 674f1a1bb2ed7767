package setup_test

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
)

func TestInitRefuses(t *testing.T) {
	l := setuptest.Begin(t)
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	top := setuptest.Stored(t, l)

	t.Run("a topology with other members", func(t *testing.T) {
		other := top
		other.Nodes = append([]setup.Node{{ID: "n6", Host: "127.0.0.1", Ports: setup.Ports{API: 7000}}}, top.Nodes...)
		setuptest.Refuse(t, setup.Options{Dir: l.Dir, Topology: other}, dsv.KindConflict, "cannot change after")
	})
	t.Run("topics of another cluster", func(t *testing.T) {
		// Another directory, the same name: other keys, and a broker identity of
		// another CA, so it is given the first one's to get as far as the log.
		dir := filepath.Join(t.TempDir(), "other")
		setuptest.Init(t, setup.Options{Dir: dir, Topology: setuptest.Topology(top.Log.Brokers...), Offline: true})
		for _, f := range []string{"ca.crt", "tls.crt", "tls.key"} {
			setuptest.CopyFile(t, filepath.Join(l.Operator(), f), filepath.Join(setup.Layout{Dir: dir}.Operator(), f))
		}
		setuptest.Refuse(t, setup.Options{Dir: dir}, dsv.KindConflict, "the topics belong to another cluster")
	})
	t.Run("a log with another CONFIG", func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "copy")
		if err := os.CopyFS(dir, os.DirFS(l.Dir)); err != nil {
			t.Fatal(err)
		}
		setuptest.MakePrivate(t, dir)
		edit(t, setup.Layout{Dir: dir}.Topology(), "w: 4", "w: 5")
		setuptest.Refuse(t, setup.Options{Dir: dir}, dsv.KindConflict, "no longer matches the id, quorum and partitions")
	})
	t.Run("another number of partitions", func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "copy")
		if err := os.CopyFS(dir, os.DirFS(l.Dir)); err != nil {
			t.Fatal(err)
		}
		setuptest.MakePrivate(t, dir)
		edit(t, setup.Layout{Dir: dir}.Topology(), "partitions: 3", "partitions: 4")
		setuptest.Refuse(t, setup.Options{Dir: dir, Timeout: 5 * time.Second}, dsv.KindConflict, "partitions")
	})
	t.Run("a directory of something else", func(t *testing.T) {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "mine.txt"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		setuptest.Refuse(t, setup.Options{Dir: dir, Topology: top, Offline: true}, dsv.KindConflict, "use an empty directory")
	})
	t.Run("two at once", func(t *testing.T) {
		unlock, err := disk.Lock(filepath.Join(l.Dir, setup.LockFile))
		if err != nil {
			t.Fatal(err)
		}
		defer unlock()
		setuptest.Refuse(t, setup.Options{Dir: l.Dir}, dsv.KindConflict, "in use by another dsvctl")
	})
	t.Run("another key in a node's folder", func(t *testing.T) {
		path := filepath.Join(l.Node("n3"), "log.key")
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		if err := identity.WriteKeyFile(path, identity.NewKey()); err != nil {
			t.Fatal(err)
		}
		setuptest.Refuse(t, setup.Options{Dir: l.Dir}, dsv.KindConflict, "is not the key in")
	})
	t.Run("what the cluster has and the directory lost", func(t *testing.T) {
		for _, gone := range [][]string{{"ca"}, {"keys", "nodes"}, {"people", "nodes"}} {
			dir := filepath.Join(t.TempDir(), gone[0])
			if err := os.CopyFS(dir, os.DirFS(l.Dir)); err != nil {
				t.Fatal(err)
			}
			setuptest.MakePrivate(t, dir)
			for _, name := range gone {
				if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
					t.Fatal(err)
				}
			}
			setuptest.Refuse(t, setup.Options{Dir: dir, Offline: true}, dsv.KindConflict, "is missing, and")
		}
	})
	t.Run("no broker", func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "lonely")
		told := setuptest.Refuse(t, setup.Options{Dir: dir, Topology: setuptest.Topology("127.0.0.1:1"), Timeout: 300 * time.Millisecond}, dsv.KindUnavailable, "run the command again")
		if !strings.Contains(told, "asking 127.0.0.1:1, for up to 300ms") {
			t.Errorf("nobody knows what it waits for:\n%s", told)
		}
	})
	t.Run("no password", func(t *testing.T) {
		top := setuptest.Topology("127.0.0.1:1")
		top.Log.Kafka = config.KafkaConfig{Mechanism: "PLAIN", User: "dsv", PasswordFile: filepath.Join(t.TempDir(), "none")}
		setuptest.Refuse(t, setup.Options{Dir: filepath.Join(t.TempDir(), "new"), Topology: top}, dsv.KindInvalid, "kafka.password_file: password file")
	})
	t.Run("no topology and no directory", func(t *testing.T) {
		setuptest.Refuse(t, setup.Options{Dir: filepath.Join(t.TempDir(), "none")}, dsv.KindInvalid, "which has no cluster.yaml")
	})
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

// Somebody has copied the file that init was first given over cluster.yaml.
func TestInitFoundsNoSecondCluster(t *testing.T) {
	l := setuptest.Begin(t)
	setuptest.Init(t, setup.Options{Dir: l.Dir, Offline: true})
	top, err := setup.LoadTopology(l.Topology())
	setuptest.Must(t, err)
	top.Cluster.ID, top.Config = "", ""
	setuptest.Must(t, (&setup.Directory{Dir: l.Dir, Topology: top, Out: io.Discard}).WriteTopology())
	setuptest.Refuse(t, setup.Options{Dir: l.Dir, Offline: true}, dsv.KindConflict, "lacks the id of the cluster")
}

// The first tokens are the operator's. Without a key of the operator init makes none, and says so.
func TestFirstTokensNeedTheOperator(t *testing.T) {
	l, safe := setuptest.Begin(t), setup.Layout{Dir: t.TempDir()}
	carry := func(key int, from, to setup.Layout) {
		if err := os.Rename(from.OperatorKey(key), to.OperatorKey(key)); err != nil {
			t.Fatal(err)
		}
	}
	carry(1, l, safe)
	carry(2, l, safe)
	if err := setup.Run(t.Context(), setup.Options{Dir: l.Dir}, io.Discard); dsv.KindOf(err) != dsv.KindConflict || !strings.Contains(err.Error(), "operator-1.key") {
		t.Errorf("got %v", err)
	}
	setuptest.CopyFile(t, l.MemberKey("n1"), l.OperatorKey(1))
	if err := setup.Run(t.Context(), setup.Options{Dir: l.Dir}, io.Discard); dsv.KindOf(err) != dsv.KindConflict {
		t.Errorf("with another key: %v", err)
	}
	carry(2, safe, l)
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	carry(2, l, safe)
	setuptest.Init(t, setup.Options{Dir: l.Dir})
}
