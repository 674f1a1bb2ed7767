package rescue

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/store"
)

// A backup is a header and then pieces of the store, each sealed with AES-256-GCM. Every part
// stands behind its length in 4 bytes. The key is HKDF-SHA256 of one from the node's root key, with
// the header's salt; the nonce is the number of the piece; the additional data is the SHA-256 of the
// header. The last piece says that it is the last, and behind it, in the clear, stands the SHA-256 of everything before.

const (
	backupFormat = "dsv-backup/1"
	maxHeader    = 16 << 20
)

// Header is the part of a backup that everybody can read.
type Header struct {
	Format     string     `json:"format"`
	Cluster    string     `json:"cluster"` // name
	ClusterID  string     `json:"cluster_id"`
	Node       dsv.NodeID `json:"node"`
	Time       time.Time  `json:"time"`
	Generation int        `json:"generation"` // of the log that the store followed
	Lacks      int        `json:"lacks"`      // how many of its shards the node did not have
	Configs    [][]byte   `json:"configs"`    // each CONFIG that has counted
	Shares     []byte     `json:"shares"`     // of the node's root key, sealed to the people who can open it
	Salt       []byte     `json:"salt"`
}

// Backup is what a node puts into its backups.
type Backup struct {
	Cluster string // name
	Node    dsv.NodeID
	Shares  func() ([]byte, error)
	Key     dsv.Secret // 32 bytes, derived from the node's root key
}

// holesFor is how long a backup waits for a moment in which the node lacks no shard: what was just
// written may still be on its way.
const holesFor = 10 * time.Second

func (s *Source) sendBackup(w io.Writer) error {
	for end := time.Now().Add(holesFor); ; time.Sleep(50 * time.Millisecond) {
		done := false
		err := view(context.Background(), s.Store, func(tx store.Txn) error {
			lacks, err := replica.Lacks(tx)
			if done = lacks == 0 || time.Now().After(end); err != nil || !done {
				return err
			}
			return s.sendCopy(w, tx, lacks)
		})
		if err != nil || done {
			return err
		}
	}
}

func (s *Source) sendCopy(w io.Writer, tx store.Txn, lacks int) error {
	r, err := s.Report()
	if err != nil {
		return err
	}
	h := Header{Format: backupFormat, Cluster: s.Backup.Cluster, ClusterID: s.ClusterID, Node: s.Backup.Node, Time: time.Now().UTC(),
		Generation: r.Generation, Lacks: lacks, Configs: r.Configs, Salt: make([]byte, 32)}
	if h.Shares, err = s.Backup.Shares(); err != nil {
		return fmt.Errorf("without the people's shares of the root key nobody could open a backup: %w", err)
	}
	_, _ = rand.Read(h.Salt)
	head, err := json.Marshal(h)
	if err != nil {
		return err
	}
	aead, err := h.aead(s.Backup.Key)
	if err != nil {
		return err
	}
	digest, sum := sha256.New(), sha256.Sum256(head)
	out := io.MultiWriter(w, digest)
	if err := writeFrame(out, head); err != nil {
		return err
	}
	var nonce [12]byte
	err = replica.EachOfCopy(tx, func(piece *metapb.State) error {
		b, err := proto.Marshal(piece)
		if err == nil {
			err = writeFrame(out, aead.Seal(nil, nonce[:], b, sum[:]))
		}
		binary.BigEndian.PutUint64(nonce[4:], binary.BigEndian.Uint64(nonce[4:])+1)
		return err
	})
	if err != nil {
		return err
	}
	return writeFrame(w, digest.Sum(nil))
}

func (h *Header) aead(key dsv.Secret) (cipher.AEAD, error) {
	k, err := hkdf.Key(sha256.New, key.Reveal(), h.Salt, backupFormat, 32)
	if err != nil {
		return nil, err
	}
	defer clear(k)
	block, err := aes.NewCipher(k)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// ReadHeader reads the first part of a backup.
func ReadHeader(r io.Reader) (h Header, sum [32]byte, err error) {
	b, err := readFrame(r, maxHeader)
	if err == nil {
		err = json.Unmarshal(b, &h)
	}
	if err != nil || h.Format != backupFormat {
		return h, sum, errors.New("this is not a backup of a node")
	}
	return h, sha256.Sum256(b), nil
}

// Backup writes a backup of a node to w. A file without an error is whole.
func (n *Node) Backup(ctx context.Context, w io.Writer) (Header, error) {
	conn, err := n.ask(ctx, question{Want: wantBackup})
	if err != nil {
		return Header{}, err
	}
	defer conn.Close()
	return Check(io.TeeReader(conn, w))
}

// Check reads a whole backup, and finds any damage. It needs no key.
func Check(r io.Reader) (Header, error) {
	digest := sha256.New()
	both := io.TeeReader(r, digest)
	first, err := readFrame(both, maxHeader)
	if err != nil {
		return Header{}, fmt.Errorf("the backup has no beginning: %w", err)
	}
	var refused Report
	if json.Unmarshal(first, &refused) == nil && refused.Error != "" {
		return Header{}, errors.New(refused.Error)
	}
	h, _, err := ReadHeader(io.MultiReader(bytes.NewReader(binary.BigEndian.AppendUint32(nil, uint32(len(first)))), bytes.NewReader(first)))
	if err != nil {
		return h, err
	}
	for {
		before := digest.Sum(nil)
		b, err := readFrame(both, maxFrame)
		if err != nil {
			return h, fmt.Errorf("the backup ends early, or is damaged: %w", err)
		}
		if bytes.Equal(b, before) {
			return h, nil
		}
	}
}

// Restore puts a backup into a store. The store then waits for a log that was made anew (see Follow).
func Restore(ctx context.Context, path string, st store.Store, key dsv.Secret) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	h, sum, err := ReadHeader(f)
	if err != nil {
		return err
	}
	aead, err := h.aead(key)
	if err != nil {
		return err
	}
	if err := view(ctx, st, func(tx store.Txn) error {
		g, err := replica.ReadGeneration(tx)
		_, has, err2 := meta.ReadConfig(tx, commitlog.Control)
		if err = errors.Join(err, err2); err == nil && has && !g.Restored {
			err = fmt.Errorf("this node has a store already, and %s would replace it: move the backup away", path)
		}
		return err
	}); err != nil {
		return err
	}
	if err := replica.SetGeneration(ctx, st, replica.Generation{Number: h.Generation, Restored: true}, true); err != nil {
		return err
	}
	if err := replica.DropCopy(ctx, st); err != nil { // what an earlier attempt has left
		return err
	}
	var nonce [12]byte
	for {
		b, err := readFrame(f, maxFrame)
		if err == nil {
			b, err = aead.Open(b[:0], nonce[:], b, sum[:])
		}
		piece := new(metapb.State)
		if err == nil {
			err = proto.Unmarshal(b, piece)
		}
		if err != nil {
			return fmt.Errorf("%s is damaged, or this node has another root key, since it began without the backup: then delete its data directory, and put the backup there again: %w", path, err)
		}
		if err := replica.AddRows(ctx, st, piece); err != nil {
			return err
		}
		if piece.GetLast() { // the caller deletes the file: all rows must be on the disk
			tx, err := st.Begin(ctx, store.ReadOnly)
			if err != nil {
				return err
			}
			return tx.Commit()
		}
		binary.BigEndian.PutUint64(nonce[4:], binary.BigEndian.Uint64(nonce[4:])+1)
	}
}
