package recovery

import (
	"bufio"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/placement"
	"github.com/dsvault/dsv/internal/protocol/proof"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// Backup is what a node needs for its backups, beside its store.
type Backup struct {
	Cluster string // name
	Node    dsv.NodeID
	Shares  func() ([]byte, error) // see Header.Shares
	Key     dsv.Secret             // 32 bytes, derived from the node's root key
	Member  dsv.Secret             // the seed of the node's member key
	Zones   func() placement.Zones // see Header.Zones; may be nil
}

// completeTimeout is how long a backup waits for a moment in which the node misses no shard. The shard of a recent
// write may still be in flight.
const completeTimeout = 10 * time.Second

var errNotCurrent = errors.New("this node cannot show that it has the present state, " +
	"so its backup might lack the newest secrets. Back up another node, and see docs/operate/backups.md")

var errPractice = errors.New("this cluster was restored for practice, and its backups would pass for those of the live one. " +
	"Give the job the people/cluster.yaml of the live cluster")

// errMidMove says that a node has applied the purge of a moved secret before its copy, which is in another partition.
var errMidMove = errors.New("the copy of a moved secret is not applied yet")

// sendBackup writes a backup to w. If the node may still miss shards after completeTimeout, the header says so. If it
// is not current then, sendBackup writes a refusal instead, and the header that it returns has no Shares.
func (s *Source) sendBackup(w io.Writer) (Header, error) {
	waitCtx, cancel := context.WithTimeout(context.Background(), completeTimeout)
	defer cancel()
	h := Header{
		Format:    backupFormat,
		Cluster:   s.Backup.Cluster,
		ClusterID: s.ClusterID,
		Node:      s.Backup.Node,
		Time:      time.Now().UTC(),
	}
	h.Behind = s.Replica != nil && !s.Replica.Fresh(true)
	for {
		retry := false
		err := store.View(context.Background(), s.Store, func(tx store.Txn) (err error) {
			h.Missing, err = state.CountMissing(tx)
			if err != nil {
				return err
			}
			h.Unsure = s.Replica != nil && !s.Replica.InSync()
			current := s.Replica == nil || s.Replica.Current()
			complete := h.Missing == 0 && current && !h.Unsure
			retry = !complete && waitCtx.Err() == nil
			switch {
			case retry:
				return nil
			case !current:
				return writeReport(w, Report{}, errNotCurrent)
			}
			return s.writeBackup(w, tx, &h, waitCtx.Err() == nil)
		})
		if errors.Is(err, errMidMove) {
			retry, err = true, nil
		}
		if err != nil || !retry {
			return h, err
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// writeBackup completes h, and writes it and the rows of tx to w. A store that fails its verification gets no seal, so
// no reader accepts that backup. With mayWait, it writes nothing and returns errMidMove if the copy of a moved secret
// is not applied yet.
func (s *Source) writeBackup(w io.Writer, tx store.Txn, h *Header, mayWait bool) error {
	r, err := s.Report()
	if err != nil {
		return err
	}
	h.Generation = r.Generation
	h.Configs = r.Configs
	conf, _ := h.Config() // Without a CONFIG, no reader accepts the backup.
	if conf.IsPractice() {
		return writeReport(w, Report{}, errPractice)
	}
	if s.Backup.Zones != nil {
		h.Zones = placement.Zones{}
		maps.Copy(h.Zones, s.Backup.Zones())
	}
	h.Shares, err = s.Backup.Shares()
	if err != nil {
		err = fmt.Errorf("without the key custodians' shares of the root key nobody could open a backup: %w", err)
		return writeReport(w, Report{}, err)
	}

	coverage, err := state.CoverageOfAll(tx, conf.Partitions)
	if err != nil {
		return err
	}
	lacksCopy := func(c state.Coverage) bool { return c.Needed > max(c.Offset, 0) }
	if mayWait && slices.ContainsFunc(coverage, lacksCopy) {
		return errMidMove
	}
	h.Coverage = state.EncodeCoverage(coverage...)

	var archive []byte
	if conf.Level.Has(format.AuditBackups) {
		archive, h.Audit = s.compressedArchive()
		defer clear(archive)
	}

	key := s.Backup.Key
	aead := backupCipher(key)
	digest := sha256.New()
	buffer := bufio.NewWriterSize(w, batchBytes)
	out := io.MultiWriter(buffer, digest)
	if err := writeJSON(out, h); err != nil {
		return err
	}
	writeChunk := func(plain []byte, purpose string) error {
		nonce := mac(key, purpose+"nonce", plain)[:nonceSize:nonceSize]
		return writeFrame(out, aead.Seal(nonce, nonce, plain, []byte(purpose)))
	}
	err = cutChunks(tx, key, func(rows []*metapb.Row) error {
		return writeChunk(crypt.Must(proto.Marshal(&metapb.Chunk{Rows: rows})), "")
	})
	if err != nil {
		return err
	}
	for piece := range slices.Chunk(archive, batchBytes) {
		if err := writeChunk(piece, archivePurpose); err != nil {
			return err
		}
	}
	if err := state.Verify(tx, conf.Partitions); err != nil {
		return err
	}

	// Flush returns the first error of these writes.
	_ = writeFrame(out, mac(key, "seal", digest.Sum(nil)))
	sum := digest.Sum(nil)
	_ = writeFrame(out, append(sum, s.sign(proof.Backup, sum)...))
	return buffer.Flush()
}

// cutChunks calls each with the rows of every chunk of a backup of tx.
func cutChunks(tx store.Txn, key dsv.Secret, each func([]*metapb.Row) error) error {
	var rows []*metapb.Row
	size := 0
	endsBefore := func(nextSize int) bool {
		if size > 0 && size+nextSize > batchBytes {
			return true
		}
		return size >= minChunkBytes && mac(key, "cut", rows[len(rows)-1].GetKey())[0]%cutOneIn == 0
	}
	err := state.EachBackupChunk(tx, func(page *metapb.Chunk) error {
		for _, row := range page.GetRows() {
			rowSize := proto.Size(row)
			if endsBefore(rowSize) {
				if err := each(rows); err != nil {
					return err
				}
				rows = nil
				size = 0
			}
			rows = append(rows, row)
			size += rowSize
		}
		return nil
	})
	if err != nil {
		return err
	}
	return each(rows)
}
