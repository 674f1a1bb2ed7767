package recovery

import (
	"bufio"
	"context"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/crypt"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/proof"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store"
)

// A backup is a header, pieces of the store, a seal and an end. Every part stands behind its length in
// 4 bytes. A piece is a nonce and rows under AES-256-GCM. The nonce is an HMAC of the rows, so rows that
// have not changed give the same bytes in the next backup. The seal is an HMAC of the SHA-256 of everything
// before it: nobody without the key can drop pieces, or mix those of two backups. The end is the SHA-256 of
// everything before it, and the member's signature of that: whoever may write where backups lie could
// otherwise put one there that he has made under a root key of his own.

// RestoreFile is the name of a backup that a node begins with, in its data directory.
const RestoreFile = "restore.dsvbackup"

const (
	backupFormat = "dsv-backup/3"
	maxHeader    = 16 << 20
	nonceSize    = 12
	batchBytes   = 64 << 10 // are read or written at once; only a piece of one row has more

	// A piece of pieceBytes or more ends behind one key in cutOneIn. The keys decide which, so a new row
	// does not move the ends of all pieces behind it.
	pieceBytes = 512
	cutOneIn   = 4
)

// Header is the part of a backup that everybody can read.
type Header struct {
	Format     string     `json:"format"`
	Cluster    string     `json:"cluster"` // name
	ClusterID  string     `json:"cluster_id"`
	Node       dsv.NodeID `json:"node"`
	Time       time.Time  `json:"time"`
	Generation int        `json:"generation"`       // of the log that the store followed
	Lacks      int        `json:"lacks"`            // how many of its shards the node did not have
	Unsure     bool       `json:"unsure,omitempty"` // it may have lacked more: it had not ended its check, or could not trust the log
	Behind     bool       `json:"behind,omitempty"` // it could not read the log to its end
	Configs    [][]byte   `json:"configs"`          // each CONFIG that has counted
	Shares     []byte     `json:"shares"`           // of the node's root key, sealed to the people who can open it
}

// Gap tells what a backup may lack, in words that follow the node's name; "" if it has all.
func (h Header) Gap() string {
	switch {
	case h.Lacks > 0:
		return fmt.Sprintf("lacked %d shards or more", h.Lacks)
	case h.Behind:
		return "could not read the log to its end, and so may have missed the last writes"
	case h.Unsure:
		return "could not tell yet which shards it lacked"
	}
	return ""
}

// Owned returns how many partitions the node owned, of how many, and says what that means.
func (h Header) Owned() (owned, of int, text string) {
	c, _ := h.Config() // without one it owned none
	owned, _ = c.Work(h.Node)
	return owned, c.Partitions, fmt.Sprintf("%s owned %d of %d partitions, and a restore needs backups of %d owners of each", h.Node, owned, c.Partitions, c.Q.K)
}

// Config returns the newest CONFIG of a backup, or an error if its CONFIGs are not those of its cluster.
func (h Header) Config() (meta.Config, error) {
	_, now, err := meta.ReadChain(h.Configs, h.ClusterID)
	return now, err
}

// Proves reports whether a backup begins with the CONFIGs of a fingerprint. No key that had left by then can have signed it.
func (h Header) Proves(fingerprint string) bool {
	all, _, _ := meta.ReadChain(h.Configs, h.ClusterID)
	return slices.Contains(meta.Fingerprints(all), fingerprint)
}

// Backup is what a node puts into its backups.
type Backup struct {
	Cluster string // name
	Node    dsv.NodeID
	Shares  func() ([]byte, error)
	Key     dsv.Secret // 32 bytes, derived from the node's root key
	Member  dsv.Secret // seed of the node's key in CONFIG
}

// holesFor is how long a backup waits for a moment in which the node lacks no shard: what was just
// written may still be on its way.
const holesFor = 10 * time.Second

func (s *Source) sendBackup(w io.Writer) error {
	ctx, cancel := context.WithTimeout(context.Background(), holesFor)
	defer cancel()
	h := Header{Format: backupFormat, Cluster: s.Backup.Cluster, ClusterID: s.ClusterID, Node: s.Backup.Node, Time: time.Now().UTC()}
	for h.Behind = s.Fresh != nil && !s.Fresh(true); ; time.Sleep(50 * time.Millisecond) {
		done := false
		err := store.View(context.Background(), s.Store, func(tx store.Txn) (err error) {
			h.Lacks, err = state.CountMissing(tx)
			h.Unsure = s.Whole != nil && !s.Whole()
			current := s.Current == nil || s.Current()
			if done = h.Lacks == 0 && current && !h.Unsure || ctx.Err() != nil; err != nil || !done {
				return err
			}
			if !current {
				return answer(w, Report{}, errors.New("this node cannot store what the log brings, or the other nodes do not confirm that it has the present state, so its backup might lack the newest secrets: back up another node, and look at dsvctl status"))
			}
			return s.sendCopy(w, tx, h)
		})
		if err != nil || done {
			return err
		}
	}
}

func (s *Source) sendCopy(w io.Writer, tx store.Txn, h Header) error {
	r, err := s.Report()
	if err != nil {
		return err
	}
	h.Generation, h.Configs = r.Generation, r.Configs
	if h.Shares, err = s.Backup.Shares(); err != nil {
		return answer(w, Report{}, fmt.Errorf("without the people's shares of the root key nobody could open a backup: %w", err))
	}
	key := s.Backup.Key
	aead := backupCipher(key)
	digest, buffer := sha256.New(), bufio.NewWriterSize(w, batchBytes) // Flush returns the first error of a write
	out := io.MultiWriter(buffer, digest)
	if err := writeJSON(out, h); err != nil {
		return err
	}
	err = cut(tx, key, func(rows []*metapb.Row) error {
		b := crypt.Must(proto.Marshal(&metapb.State{Rows: rows}))
		nonce := mac(key, "nonce", b)[:nonceSize:nonceSize]
		return writeFrame(out, aead.Seal(nonce, nonce, b, nil))
	})
	if err != nil {
		return err
	}
	conf, _ := h.Config() // without one, no reader takes the backup
	if err := state.Verify(tx, conf.Partitions); err != nil {
		return err
	}
	_ = writeFrame(out, mac(key, "seal", digest.Sum(nil)))
	sum := digest.Sum(nil)
	_ = writeFrame(out, append(sum, s.sign(proof.Backup, sum)...))
	return buffer.Flush()
}

// cut calls each with the rows of every piece of a backup.
func cut(tx store.Txn, key dsv.Secret, each func([]*metapb.Row) error) error {
	var rows []*metapb.Row
	size := 0
	if err := state.EachBackupChunk(tx, func(page *metapb.State) error {
		for _, r := range page.GetRows() {
			n := proto.Size(r)
			if size > 0 && size+n > batchBytes || size >= pieceBytes && mac(key, "cut", rows[len(rows)-1].GetKey())[0]%cutOneIn == 0 {
				if err := each(rows); err != nil {
					return err
				}
				rows, size = nil, 0
			}
			rows, size = append(rows, r), size+n
		}
		return nil
	}); err != nil {
		return err
	}
	return each(rows)
}

func mac(key dsv.Secret, use string, b []byte) []byte {
	h := hmac.New(sha256.New, key.Reveal())
	h.Write([]byte(backupFormat + " " + use + "\x00"))
	h.Write(b)
	return h.Sum(nil)
}

func backupCipher(key dsv.Secret) cipher.AEAD {
	k := mac(key, "key", nil)
	defer clear(k)
	return crypt.GCM(k)
}

// Backup asks a node for a backup, which use reads.
func (n *Node) Backup(ctx context.Context, use func(*Reader) error) error {
	conn, err := n.ask(ctx, question{Want: wantBackup})
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	r, err := NewReader(steady{conn.Conn})
	if err != nil {
		return err
	} else if !conn.signedBy(r.member) {
		return errors.New("whoever answers does not prove the member key that the backup names, and may send an old one again. If the node got a new key, carry it there. Else somebody has its certificate or ca.key")
	}
	return use(r)
}

// unseal calls each with all rows of a backup, many at a time. They count only if it returns no error.
func unseal(path string, key dsv.Secret, each func(*metapb.State) error) (Header, error) {
	f, err := os.Open(path)
	if err != nil {
		return Header{}, err
	}
	defer f.Close()
	r, err := NewReader(f)
	if err != nil {
		return Header{}, err
	}
	aead := backupCipher(key)
	for rows := []byte(nil); err == nil; {
		before := r.digest.Sum(nil)
		var b []byte
		if b, err = r.next(); err != nil {
			break
		}
		sealed := len(b) == sha256.Size && hmac.Equal(b, mac(key, "seal", before))
		if sealed || len(rows)+len(b) > batchBytes {
			batch := new(metapb.State) // messages behind each other read as one
			if err = proto.Unmarshal(rows, batch); err == nil {
				err = each(batch)
			}
			if rows = rows[:0]; sealed || err != nil {
				break
			}
		}
		if len(b) < nonceSize {
			return r.Header, errors.New("a piece is too short")
		}
		rows, err = aead.Open(rows, b[:nonceSize], b[nonceSize:], nil)
	}
	if err == nil {
		err = r.Copy(io.Discard, nil) // the signature
	}
	return r.Header, err
}

// Restore puts a backup into a store. The store then waits for a log that was made anew (see Follow).
func Restore(ctx context.Context, path string, st store.Store, key dsv.Secret) error {
	if err := store.View(ctx, st, func(tx store.Txn) error {
		g, err := state.ReadGeneration(tx)
		_, has, err2 := meta.ReadConfig(tx, commitlog.Control)
		if err = errors.Join(err, err2); err == nil && has && !g.Restored {
			err = fmt.Errorf("this node has a store already, and %s would replace it: move the backup away", path)
		}
		return err
	}); err != nil {
		return err
	}
	h, err := unseal(path, key, func(*metapb.State) error { return nil }) // no row is written before the seal is checked
	if err != nil {
		return fmt.Errorf("%s is damaged, or this node has another root key, since it began without the backup: then delete its data directory, and put the backup there again: %w", path, err)
	}
	if err := state.SetGeneration(ctx, st, state.Generation{Number: h.Generation, Restored: true}, true); err != nil {
		return err
	}
	if err := state.DropBackupRows(ctx, st); err != nil { // what an earlier attempt has left
		return err
	}
	if _, err := unseal(path, key, func(rows *metapb.State) error { return state.AddBackupChunk(ctx, st, rows) }); err != nil {
		return err
	}
	return store.Transact(ctx, st, store.ReadOnly, store.Txn.Commit, func(store.Txn) error { return nil }) // the caller deletes the file: all rows must be on the disk
}
