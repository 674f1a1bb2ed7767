package backup

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/recovery"
)

// site is an empty place for backups of a cluster with k = 3.
type site struct {
	*testing.T
	Options
	storage
	top    setup.Topology
	keys   setup.Keys
	shares []byte
	audit  []byte // see recovery.Header
	remove func(file string) error
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func newSite(t *testing.T) *site {
	s := &site{T: t, Options: Options{Out: t.TempDir(), Note: t.Logf, Warn: t.Logf}, storage: directory{}, remove: os.Remove}
	s.top.Cluster.Name, s.top.Log.Brokers = "prod", []string{"kafka:1"}
	s.top.Nodes, _ = setup.ParseNodes("n1=a,n2=b,n3=c,n4=d,n5=e")
	s.top.Keepers.Keepers, _ = setup.ParseKeepers("k1=f,k2=g,k3=h")
	s.must(s.top.Check())
	s.keys = setup.NewKeys(&s.top)
	s.must(s.top.SignFirstConfig(s.keys))
	return s
}

// everywhere runs a test with a directory, and under `make test-s3` with a bucket.
func everywhere(t *testing.T, test func(*site)) {
	for _, kind := range []string{"directory", "s3"} {
		t.Run(kind, func(t *testing.T) {
			s := newSite(t)
			var err error
			if kind == "s3" {
				if os.Getenv("DSV_TEST_S3") == "" {
					t.Skip("make test-s3 runs this")
				}
				s.Out = "s3://" + strings.ToLower(rand.Text()) + "/a prefix"
				s.storage, err = storageOf(s.Out)
				s.must(err)
				b := s.storage.(bucket)
				s.must(b.MakeBucket(t.Context(), b.name, minio.MakeBucketOptions{}))
				s.remove = func(f string) error {
					return b.RemoveObject(t.Context(), b.name, b.key(f), minio.RemoveObjectOptions{})
				}
			}
			test(s)
		})
	}
}

// stream is what a node sends. Each letter stands for a chunk of size bytes.
func (s *site) stream(node dsv.NodeID, chunks string, size int) (out []byte) {
	add := func(b []byte) { out = append(binary.BigEndian.AppendUint32(out, uint32(len(b))), b...) }
	config, err := base64.StdEncoding.DecodeString(s.top.Config)
	s.must(err)
	head, err := json.Marshal(recovery.Header{Format: "dsv-backup/3", Cluster: "prod", ClusterID: s.top.Cluster.ID, Node: node, Configs: [][]byte{config}, Shares: s.shares, Audit: s.audit})
	s.must(err)
	add(head)
	for _, c := range []byte(chunks) {
		add(bytes.Repeat([]byte{c}, size))
	}
	sum := sha256.Sum256(out)
	add(append(sum[:], proof.Sign(ed25519.NewKeyFromSeed(s.keys.Members[node].Reveal()), proof.Backup, s.top.Cluster.ID, sum[:])...))
	return out
}

func (s *site) take(node dsv.NodeID, stream []byte, meanwhile func()) (string, error) {
	return s.store(s.Context(), &custodian.Cluster{Name: "prod", Fingerprint: s.top.Cluster.ID}, node, func(_ context.Context, use func(*recovery.Reader) error) error {
		r, err := recovery.NewReader(bytes.NewReader(stream))
		s.must(err)
		meanwhile()
		return use(r)
	})
}

const chunk = 10000

func (s *site) backUp(node dsv.NodeID, chunks string) string {
	s.Helper()
	file, err := s.take(node, s.stream(node, chunks, chunk), func() {})
	s.must(err)
	return file
}

func (s *site) content(file string) []byte {
	f, err := s.open(s.Context(), file)
	s.must(err)
	defer f.Close()
	b, err := io.ReadAll(f)
	s.must(err)
	return b
}

func (s *site) replace(file string, b []byte) {
	s.must(s.put(s.Context(), file, func(w io.Writer) error { _, err := w.Write(b); return err }))
}

func (s *site) gives(file string, want []byte) {
	s.Helper()
	dir := s.TempDir()
	b, err := Verify(s.Context(), file, s.top.Cluster.ID)
	s.must(err)
	s.must(Get(s.Context(), file, b.SHA256, dir))
	if got, err := os.ReadFile(filepath.Join(dir, recovery.RestoreFile)); err != nil || !bytes.Equal(got, want) {
		s.Errorf("%s is not what the node has sent: %v", file, err)
	}
	s.must(os.MkdirAll(filepath.Join(dir, "store", "data"), 0o700))
	if Get(s.Context(), file, b.SHA256, dir) == nil {
		s.Error("a backup is put beside the store of a node")
	}
}

func (s *site) has(want ...string) {
	s.Helper()
	if got, err := s.list(s.Context(), s.Out+"/"); err != nil || !slices.Equal(got.names(), want) {
		s.Errorf("there lie %q, want %q: %v", got, want, err)
	}
}

func TestIncrementalNeedsOnlyTheNewestWholeOne(t *testing.T) {
	everywhere(t, func(s *site) {
		old := s.Out + "/prod-n1-2001-01-01T000000.000Z.dsvbackup"
		s.replace(old, s.stream("n1", "abc", chunk))
		s.backUp("n1", "abcdef")
		s.Incremental = true
		other := s.backUp("n2", "abcdef")
		between := s.Out + "/prod-n1-2999-01-01T000000.000Z.until-2999-01-02T000000.000Z.dsvbackup"
		s.replace(between, nil)
		last := s.backUp("n1", "aXcef")
		for _, f := range []string{old, other, between} {
			s.must(s.remove(f))
		}
		if n := len(s.content(last)); n > 2*chunk {
			s.Errorf("one new piece takes %d bytes", n)
		}
		s.gives(last, s.stream("n1", "aXcef", chunk))
	})
}

// A rule that deletes by age relies on this, also after a clock was ahead.
func TestNothingBuildsOnABackupOlderThanAWeek(t *testing.T) {
	everywhere(t, func(s *site) {
		s.Incremental = true
		for _, hours := range []time.Duration{-1, 7*24 + 1, 7*24 - 1} {
			old := s.Out + "/prod-n1-" + time.Now().Add(-hours*time.Hour).UTC().Format(stamp) + suffix
			s.replace(old, s.stream("n1", "abc", chunk))
			next := s.backUp("n1", "abc")
			if strings.Contains(next, ".until-") != (hours == 7*24-1) {
				s.Errorf("after %s comes %s", old, next)
			}
			s.must(s.remove(next))
		}
	})
}

func TestVerifyFindsDamageInEitherFile(t *testing.T) {
	everywhere(t, func(s *site) {
		s.Incremental = true
		whole, next := s.backUp("n1", "abcd"), s.backUp("n1", "aXc")
		found := func(what, file string) {
			if _, err := Verify(s.Context(), next, s.top.Cluster.ID); err == nil || !strings.Contains(err.Error(), file) {
				s.Errorf("%s is %s: %v", file, what, err)
			}
		}
		for _, file := range []string{whole, next} {
			good := s.content(file)
			for _, at := range []int{20, len(good) / 2, len(good) - 37, len(good) - 36, len(good) - 1} {
				s.replace(file, good[:at])
				found("cut", file)
				s.replace(file, slices.Concat(good[:at], []byte{good[at] ^ 1}, good[at+1:]))
				found("altered", file)
			}
			s.replace(file, append(slices.Clone(good), 0))
			found("longer", file)
			s.must(s.remove(file))
			found("missing", file)
			s.replace(file, good)
			_, err := Verify(s.Context(), next, s.top.Cluster.ID)
			s.must(err)
		}
		s.replace(whole, s.stream("n1", "a", chunk))
		found("another one", whole)
		s.replace(whole, s.content(whole)[:chunk])
		s.gives(s.backUp("n1", "ab"), s.stream("n1", "ab", chunk)) // nothing builds on damage
	})
}

func TestTogether(t *testing.T) {
	everywhere(t, func(s *site) {
		files := []string{s.backUp("n1", "a")}
		refused := func(meanwhile func()) {
			if _, err := s.take("n3", s.stream("n3", "a", chunk), meanwhile); dsv.KindOf(err) != dsv.KindConflict {
				s.Errorf("the third node: %v", err)
			}
			s.has(files...)
		}
		refused(func() { files = append(files, s.backUp("n2", "a")) })
		if _, ok := s.storage.(bucket); ok {
			s.Out += "-other" // a bucket is one place
			files = nil
		}
		refused(func() {})
		s.backUp("n2", "b")
		s.Together = true
		s.backUp("n3", "a")
	})
}

func TestBrokenStreamLeavesNothing(t *testing.T) {
	everywhere(t, func(s *site) {
		large := s.stream("n1", strings.Repeat("a", 17), uploadPart/16)
		for _, bad := range [][]byte{large[:len(large)-36], large[:chunk], s.stream("n2", "a", chunk)} {
			if _, err := s.take("n1", bad, func() {}); err == nil {
				s.Error("it counts as a backup")
			}
			s.has()
		}
		file, err := s.take("n1", large, func() {})
		s.must(err)
		s.gives(file, large)
	})
}

// After a new root key or other custodians the earlier backups are to be deleted, so nothing builds on them.
func TestWholeAfterNewShares(t *testing.T) {
	everywhere(t, func(s *site) {
		old := s.Out + "/prod-n1-2001-01-01T000000.000Z.dsvbackup"
		s.replace(old, s.stream("n1", "abc", chunk))
		s.Incremental, s.shares = true, []byte("new")
		file := s.backUp("n1", "abc")
		s.must(s.remove(old))
		s.gives(file, s.stream("n1", "abc", chunk))
	})
}

// The backup would lie on this machine, while the operator believes that it is in a bucket.
func TestAMistypedBucketIsNoDirectory(t *testing.T) {
	for _, path := range []string{"s3:/bucket/x", "S3:bucket", "gs://bucket"} {
		if _, err := storageOf(path); dsv.KindOf(err) != dsv.KindInvalid {
			t.Errorf("%s: %v", path, err)
		}
	}
}
