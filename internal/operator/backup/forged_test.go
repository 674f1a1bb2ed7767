package backup

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/backupset"
	"github.com/dsvault/dsv/internal/operator/restore"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/recovery"
)

// Each backup brings the CONFIGs that it is verified by. Only the fingerprint tells whose they are.
func TestTheFingerprintRefusesForgedBackups(t *testing.T) {
	everywhere(t, func(s *site) {
		chain := func(top setup.Topology) [][]byte {
			first, err := base64.StdEncoding.DecodeString(top.Config)
			s.must(err)
			return [][]byte{first}
		}
		newest := func(all [][]byte, cluster string) meta.Config {
			_, now, err := meta.ReadChain(all, cluster)
			s.must(err)
			return now
		}
		// next adds a CONFIG in which own is the key of n1, or else the second key of the operator.
		ownPublic, own, _ := ed25519.GenerateKey(nil)
		next := func(all [][]byte, operator int, member bool) [][]byte {
			before := newest(all, s.top.Cluster.ID)
			c := before
			if c.MemberKeys, c.Operators = slices.Clone(c.MemberKeys), slices.Clone(c.Operators); member {
				c.MemberKeys[0] = ownPublic
			} else {
				c.Operators[1], _, _ = ed25519.GenerateKey(nil)
			}
			pb, err := c.Sign(ed25519.NewKeyFromSeed(s.keys.Operators[operator].Reveal()), before)
			s.must(err)
			signed, err := proto.Marshal(pb)
			s.must(err)
			return append(slices.Clip(all), signed)
		}
		replaced := next(chain(s.top), 0, false)
		all, _, err := meta.ReadChain(replaced, s.top.Cluster.ID)
		s.must(err)
		fingerprint := meta.Fingerprints(all)[1]
		foreign := s.top
		foreignKeys := setup.NewKeys(&foreign)
		s.must(foreign.SignFirstConfig(foreignKeys))
		// graft signs the document that has replaced the key, which is public, into a cluster of the same age.
		his, doc := newest(chain(foreign), foreign.Cluster.ID), all[1].GetDocument()
		graft, err := proto.Marshal(&metapb.Config{Document: doc,
			Signature: proof.Sign(ed25519.NewKeyFromSeed(foreignKeys.Operators[0].Reveal()), proof.Config, his.ClusterID, his.Sum[:], doc)})
		s.must(err)
		key := func(k setup.Keys) ed25519.PrivateKey { return ed25519.NewKeyFromSeed(k.Members["n1"].Reveal()) }

		for name, c := range map[string]struct {
			cluster       string
			configs       [][]byte
			key           ed25519.PrivateKey
			byFirst, fits bool
		}{
			"true":                   {s.top.Cluster.ID, replaced, key(s.keys), true, true},
			"true, and later":        {s.top.Cluster.ID, next(replaced, 0, true), own, true, true},
			"from before":            {s.top.Cluster.ID, chain(s.top), key(s.keys), true, false},
			"forged by the old key":  {s.top.Cluster.ID, next(chain(s.top), 1, true), own, true, false},
			"grafted":                {foreign.Cluster.ID, append(chain(foreign), graft), key(s.keys), false, false},
			"of a stranger's making": {foreign.Cluster.ID, chain(foreign), key(foreignKeys), false, false},
		} {
			var out []byte
			add := func(b []byte) { out = append(binary.BigEndian.AppendUint32(out, uint32(len(b))), b...) }
			head, err := json.Marshal(recovery.Header{Format: "dsv-backup/3", Cluster: "prod", ClusterID: c.cluster, Node: "n1", Configs: c.configs})
			s.must(err)
			add(head)
			sum := sha256.Sum256(out)
			add(append(sum[:], proof.Sign(c.key, proof.Backup, c.cluster, sum[:])...))
			s.replace(s.Out+"/n1", out)
			for by, want := range map[string]bool{s.top.Cluster.ID: c.byFirst, fingerprint: c.fits, "": false} {
				if _, err := Verify(s.Context(), s.Out+"/n1", by); (err == nil) != want {
					s.Errorf("%s, by the fingerprint %q: %v", name, by, err)
				}
			}
		}
	})
}

// The node must begin with the very file that dsvctl restore has verified.
func TestASwappedBackupIsNotFetched(t *testing.T) {
	everywhere(t, func(s *site) {
		file, dir := s.backUp("n1", "abc"), s.TempDir()
		b, err := Verify(s.Context(), file, s.top.Cluster.ID)
		s.must(err)
		s.replace(file, s.stream("n1", "ab", chunk))
		err = Get(s.Context(), file, b.SHA256, dir)
		if left, _ := os.ReadDir(dir); err == nil || len(left) > 0 {
			s.Errorf("the data directory has %v: %v", left, err)
		}
	})
}

// dsvctl restore prints names in lines for a shell, and whoever may write there chooses them.
func TestANameThatATerminalObeys(t *testing.T) {
	everywhere(t, func(s *site) {
		name := func(text string) string {
			s.replace(s.Out+"/"+text, s.stream("n1", "a", chunk))
			return s.Out + "/" + text
		}
		for _, bad := range []string{"a\u202eb", "a\x9bb", `a\'b`} { // in fish, the last one ends the quotes
			if _, err := Verify(s.Context(), s.Out+"/"+bad, s.top.Cluster.ID); err == nil || !strings.Contains(err.Error(), "renamed") {
				s.Errorf("the name %q: %v", bad, err)
			}
		}
		var all []backupset.Backup
		for _, node := range []dsv.NodeID{"n1", "n2", "n3"} {
			file := name(string(node) + "$(id)'")
			s.replace(file, s.stream(node, "a", chunk))
			b, err := Verify(s.Context(), file, s.top.Cluster.ID)
			s.must(err)
			all = append(all, b)
		}
		said := new(strings.Builder)
		s.must(restore.ByHand(restore.Options{Options: setup.Options{Dir: s.TempDir(), Topology: s.top}, Backups: all}, said))
		if !strings.Contains(said.String(), `get '`+s.Out+`/n1$(id)'\'`+`'' --sha256`) {
			s.Error(said)
		}
	})
}
