package recovery

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/proof"
)

// FuzzBackup reads any bytes as a backup: whole, as one that builds on another, and with the root key. The fuzzer
// cannot sign, so what is taken has the header of the one good backup, and all its rows.
func FuzzBackup(f *testing.F) {
	must := func(b []byte, err error) []byte {
		if err != nil {
			f.Fatal(err)
		}
		return b
	}
	member, key := ed25519.NewKeyFromSeed(make([]byte, 32)), dsv.SecretOf(make([]byte, 32))
	public := []byte(member.Public().(ed25519.PublicKey))
	c := meta.Config{Cluster: "prod", Members: []dsv.NodeID{"n1", "n2", "n3"}, MemberKeys: [][]byte{public, public, public},
		Operators: [][]byte{public}, Q: dsv.Quorum{K: 2, N: 3, W: 3}, Partitions: 1}
	config, err := c.Sign(member, meta.Config{})
	must(nil, err)
	aead := backupCipher(key)

	var good, incremental bytes.Buffer
	_ = writeFrame(&good, must(json.Marshal(Header{Format: backupFormat, ClusterID: c.ClusterID, Node: "n1", Configs: [][]byte{must(proto.Marshal(config))}})))
	for _, row := range []string{"a", "b"} {
		nonce := mac(key, "nonce", []byte(row))[:nonceSize:nonceSize]
		_ = writeFrame(&good, aead.Seal(nonce, nonce, must(proto.Marshal(&metapb.Chunk{Rows: []*metapb.Row{{Key: []byte(row)}}})), nil))
	}
	sum := sha256.Sum256(good.Bytes())
	_ = writeFrame(&good, mac(key, "seal", sum[:]))
	sum = sha256.Sum256(good.Bytes())
	_ = writeFrame(&good, append(sum[:], proof.Sign(member, proof.Backup, c.ClusterID, sum[:])...))
	whole := func() *Reader {
		r, err := NewReader(bytes.NewReader(good.Bytes()))
		must(nil, err)
		return r
	}
	index, err := whole().Index()
	must(nil, err)
	must(nil, whole().Copy(&incremental, index))
	f.Add(good.Bytes())
	f.Add(incremental.Bytes())

	path := filepath.Join(f.TempDir(), RestoreFile)
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := NewReader(bytes.NewReader(b))
		if err != nil {
			return
		}
		r.Base, _ = NewReader(bytes.NewReader(good.Bytes()))
		var out bytes.Buffer
		if err := r.Copy(&out, nil); (err == nil) != bytes.Equal(out.Bytes(), good.Bytes()) {
			t.Fatalf("%v, and the copy is %q", err, out.Bytes())
		}
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		rows := 0
		_, err = decryptBackup(path, key, func(s *metapb.Chunk) error { rows += len(s.Rows); return nil })
		if (err == nil) != bytes.Equal(b, good.Bytes()) || err == nil && rows != 2 {
			t.Fatalf("%d rows, %v", rows, err)
		}
	})
}
