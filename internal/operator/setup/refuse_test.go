package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/identity"
)

func TestInitRefuses(t *testing.T) {
	l := begin(t)
	do(t, Options{Dir: l.Dir})
	top := stored(t, l)

	t.Run("a topology with other members", func(t *testing.T) {
		other := top
		other.Nodes = append([]Node{{ID: "n6", Host: "127.0.0.1", Ports: Ports{API: 7000}}}, top.Nodes...)
		refuse(t, Options{Dir: l.Dir, Topology: other}, dsv.KindConflict, "cannot change after")
	})
	t.Run("topics of another cluster", func(t *testing.T) {
		// Another directory, the same name: other keys, and a broker identity of
		// another CA, so it is given the first one's to get as far as the log.
		dir := filepath.Join(t.TempDir(), "other")
		do(t, Options{Dir: dir, Topology: topology(top.Log.Brokers...), Offline: true})
		for _, f := range []string{"ca.crt", "tls.crt", "tls.key"} {
			move(t, filepath.Join(l.Operator(), f), filepath.Join(Layout{dir}.Operator(), f))
		}
		refuse(t, Options{Dir: dir}, dsv.KindConflict, "the topics are another cluster's")
	})
	t.Run("a log with another CONFIG", func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "copy")
		if err := os.CopyFS(dir, os.DirFS(l.Dir)); err != nil {
			t.Fatal(err)
		}
		private(t, dir)
		edit(t, Layout{dir}.Topology(), "w: 4", "w: 5")
		refuse(t, Options{Dir: dir}, dsv.KindConflict, "is no longer what the cluster was made with")
	})
	t.Run("another number of partitions", func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "copy")
		if err := os.CopyFS(dir, os.DirFS(l.Dir)); err != nil {
			t.Fatal(err)
		}
		private(t, dir)
		edit(t, Layout{dir}.Topology(), "partitions: 3", "partitions: 4")
		refuse(t, Options{Dir: dir, Timeout: 5 * time.Second}, dsv.KindConflict, "partitions")
	})
	t.Run("a directory of something else", func(t *testing.T) {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "mine.txt"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		refuse(t, Options{Dir: dir, Topology: top, Offline: true}, dsv.KindConflict, "use an empty directory")
	})
	t.Run("two at once", func(t *testing.T) {
		unlock, err := disk.Lock(filepath.Join(l.Dir, lockFile))
		if err != nil {
			t.Fatal(err)
		}
		defer unlock()
		refuse(t, Options{Dir: l.Dir}, dsv.KindConflict, "in use by another dsvctl")
	})
	t.Run("another key in a node's folder", func(t *testing.T) {
		path := filepath.Join(l.Node("n3"), "log.key")
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		if err := identity.WriteKeyFile(path, identity.NewKey()); err != nil {
			t.Fatal(err)
		}
		refuse(t, Options{Dir: l.Dir}, dsv.KindConflict, "is not the key in")
	})
	t.Run("what the cluster has and the directory lost", func(t *testing.T) {
		for _, gone := range [][]string{{"ca"}, {"keys", "nodes"}, {"people", "nodes"}} {
			dir := filepath.Join(t.TempDir(), gone[0])
			if err := os.CopyFS(dir, os.DirFS(l.Dir)); err != nil {
				t.Fatal(err)
			}
			private(t, dir)
			for _, name := range gone {
				if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
					t.Fatal(err)
				}
			}
			refuse(t, Options{Dir: dir, Offline: true}, dsv.KindConflict, "is missing, and")
		}
	})
	t.Run("no broker", func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "lonely")
		told := refuse(t, Options{Dir: dir, Topology: topology("127.0.0.1:1"), Timeout: 300 * time.Millisecond}, dsv.KindUnavailable, "run the command again")
		if !strings.Contains(told, "asking 127.0.0.1:1, for up to 300ms") {
			t.Errorf("nobody knows what it waits for:\n%s", told)
		}
	})
	t.Run("no password", func(t *testing.T) {
		top := topology("127.0.0.1:1")
		top.Log.Kafka = config.KafkaConfig{Mechanism: "PLAIN", User: "dsv", PasswordFile: filepath.Join(t.TempDir(), "none")}
		refuse(t, Options{Dir: filepath.Join(t.TempDir(), "new"), Topology: top}, dsv.KindInvalid, "kafka.password_file: password file")
	})
	t.Run("no topology and no directory", func(t *testing.T) {
		refuse(t, Options{Dir: filepath.Join(t.TempDir(), "none")}, dsv.KindInvalid, "which has no cluster.yaml")
	})
}
