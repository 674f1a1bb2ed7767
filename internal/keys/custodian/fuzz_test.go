package custodian

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/keeper"
)

func fixedKey(f *testing.F) *Key {
	k := &Key{Name: "a", Private: make([]byte, 32), Cluster: &Cluster{Name: "prod", ID: clusterID, Nodes: []Node{{"n1", "a:8400"}}, CA: "x"}}
	var err error
	if k.key, err = kem.NewPrivateKey(k.Private); err != nil {
		f.Fatal(err)
	}
	return k
}

// fuzzFile has some values as seeds, and gives each input to read as a file.
func fuzzFile(f *testing.F, seeds []any, read func(t *testing.T, path string)) {
	for _, v := range seeds {
		text, err := yaml.Marshal(v)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	file, err := os.Create(filepath.Join(f.TempDir(), "file"))
	if err != nil {
		f.Fatal(err)
	}
	defer file.Close()
	f.Fuzz(func(t *testing.T, text []byte) {
		if n, err := file.WriteAt(text, 0); err != nil || file.Truncate(int64(n)) != nil {
			t.Fatal("the input cannot be written: ", err)
		}
		read(t, file.Name())
	})
}

// FuzzPublicFiles reads any text as the public keys of custodians, and as a cluster.
func FuzzPublicFiles(f *testing.F) {
	k := fixedKey(f)
	fuzzFile(f, []any{Group{Threshold: 2, Custodians: []Custodian{k.Custodian()}}, map[string]any{"cluster": k.Cluster}}, func(_ *testing.T, path string) {
		if g, err := ReadGroup(path); err == nil {
			_, _ = g.Validate(), g.String()
		}
		if c, err := ReadCluster(path); err == nil {
			_, _ = c.TLS("n1", "any")
		}
	})
}

// FuzzUnsealFile reads any text as a custodian's key. A key that is accepted is the same when it is written and read again.
func FuzzUnsealFile(f *testing.F) {
	fuzzFile(f, []any{fixedKey(f)}, func(t *testing.T, path string) {
		k, err := ReadKey(path)
		if err != nil {
			return
		}
		if k.Cluster != nil {
			_, _ = k.Cluster.TLS("n1", "any")
		}
		k.Name, k.Cluster = "a", nil
		err = os.WriteFile(path, k.Encode(), 0o600)
		if again, unread := ReadKey(path); err != nil || unread != nil || !again.Custodian().SameKey(k.Custodian()) {
			t.Fatal(err, unread)
		}
	})
}

// FuzzShares has a sealed node read any lines, each with a good checksum, as its file of shares. Two custodians then
// send it arbitrary requests, and one decrypts its response. The node stays sealed.
func FuzzShares(f *testing.F) {
	k := fixedKey(f)
	var lines, said []byte
	for i, keyID := range [][]byte{k.Custodian().id(), make([]byte, idSize)} {
		share := bytes.Repeat([]byte{byte(i + 1)}, shareSize)
		digest := sha256.Sum256(share)
		line, err := json.Marshal(Share{Generation: 1, Check: make([]byte, 32), Threshold: 2, Total: 2, Index: i + 1, KeyID: keyID, Digest: digest[:], Ciphertext: share})
		if err != nil {
			f.Fatal(err)
		}
		lines, said = fmt.Appendf(lines, "%s\n", line), append(append(said, keyID...), share...)
	}
	f.Add(lines, said)
	keepers, err := keeper.NewClient(keeper.ClientConfig{Cluster: clusterID, Node: "n1", Threshold: 2, Insecure: true,
		Keepers: []dsv.KeeperAddress{{Keeper: "k1", Addr: "127.0.0.1:1"}, {Keeper: "k2", Addr: "127.0.0.1:2"}}})
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(keepers.Close)
	path := filepath.Join(f.TempDir(), "shares")
	f.Fuzz(func(t *testing.T, lines, said []byte) {
		var text []byte
		for line := range bytes.SplitSeq(lines, []byte("\n")) {
			sum := sha256.Sum256(line)
			text = fmt.Appendf(text, "%x %s\n", sum[:4], line)
		}
		if err := os.WriteFile(path, append(text, lines...), 0o600); err != nil {
			t.Fatal(err)
		}
		g := &Gate{File: path, Cluster: clusterID, Keepers: keepers, Log: slog.New(slog.DiscardHandler)}
		check, _ := RootCheck(path)
		g.StartAccepting(check)
		for ; len(said) >= idSize+shareSize; said = said[idSize+shareSize:] {
			a := g.respond(said[:idSize], said[idSize:][:shareSize])
			if !a.Sealed {
				t.Fatal("the node is open")
			}
			if a.Share == nil {
				continue
			}
			if _, err := a.Share.decrypt(k, k.Cluster.ID, "n1"); err == nil {
				t.Fatal("a share opens that nobody has sealed")
			}
		}
	})
}
