package recovery

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/state"
)

// RestoreFile is the name of the backup from which a new node restores its store, in its data directory.
const RestoreFile = "restore.dsvbackup"

// Restore loads the backup at path into st, which then waits for a rebuilt log; see Follow. It refuses a store that is
// in use, and can be repeated after an error or a crash. When it returns nil, all rows are on disk, and the caller may
// delete the file after RestoreAudit.
func Restore(ctx context.Context, path string, st store.Store, key dsv.Secret) error {
	err := store.View(ctx, st, func(tx store.Txn) error {
		g, generationErr := state.ReadGeneration(tx)
		_, hasConfig, configErr := meta.ReadConfig(tx, commitlog.Control)
		if err := errors.Join(generationErr, configErr); err != nil {
			return err
		}
		if hasConfig && !g.Restored {
			return fmt.Errorf("this node has a store already, and %s would replace it: move the backup away", path)
		}
		return nil
	})
	if err != nil {
		return err
	}

	// The first pass only verifies, so that no row of a bad backup is written.
	h, err := decryptBackup(path, key, func(*metapb.Chunk) error { return nil })
	if err != nil {
		return fmt.Errorf("%s is damaged, or this node has another root key, since it began without the backup: "+
			"then delete its data directory, and put the backup there again: %w", path, err)
	}
	restored := state.Generation{Number: h.Generation, Restored: true, BackupTime: h.Time.UnixMicro()}
	if err := state.SetGeneration(ctx, st, restored, true); err != nil {
		return err
	}
	if err := state.DropBackupRows(ctx, st); err != nil { // An earlier attempt may have left some.
		return err
	}
	_, err = decryptBackup(path, key, func(rows *metapb.Chunk) error { return state.AddBackupChunk(ctx, st, rows) })
	if err != nil {
		return err
	}
	// An empty commit waits until all earlier ones are on disk.
	return store.Transact(ctx, st, store.ReadOnly, store.Txn.Commit, func(store.Txn) error { return nil })
}

// decryptBackup is Reader.Decrypt for the backup at path.
func decryptBackup(path string, key dsv.Secret, each func(*metapb.Chunk) error) (Header, error) {
	f, err := os.Open(path)
	if err != nil {
		return Header{}, err
	}
	defer f.Close()
	r, err := NewReader(f)
	if err != nil {
		return Header{}, err
	}
	return r.Header, r.Decrypt(key, each)
}

// Decrypt reads the backup to its end, and calls each with all its rows, in batches. The rows are authentic and
// complete only if it returns no error.
func (r *Reader) Decrypt(key dsv.Secret, each func(*metapb.Chunk) error) error {
	if err := r.decryptChunks(key, each); err != nil {
		return err
	}
	return r.Copy(io.Discard, nil) // This verifies the trailer.
}

// decryptChunks reads up to and including the seal, and calls each with the rows before it, in batches.
func (r *Reader) decryptChunks(key dsv.Secret, each func(*metapb.Chunk) error) error {
	aead := backupCipher(key)
	var plain []byte // Encoded messages that follow each other decode as one.
	flush := func() error {
		batch := new(metapb.Chunk)
		if err := proto.Unmarshal(plain, batch); err != nil {
			return err
		}
		plain = plain[:0]
		return each(batch)
	}
	for {
		digestBefore := r.digest.Sum(nil)
		frame, err := r.next()
		if err != nil {
			return err // Even io.EOF is an error here, since the seal is missing.
		}
		if len(frame) == sha256.Size && hmac.Equal(frame, mac(key, "seal", digestBefore)) {
			return flush()
		}
		if len(plain)+len(frame) > batchBytes {
			if err := flush(); err != nil {
				return err
			}
		}
		if len(frame) < nonceSize {
			return errors.New("a chunk is too short")
		}
		nonce, sealed := frame[:nonceSize], frame[nonceSize:]
		if withRows, err := aead.Open(plain, nonce, sealed, nil); err == nil {
			plain = withRows
			continue
		}
		piece, err := aead.Open(nil, nonce, sealed, []byte(archivePurpose))
		if err != nil {
			return err
		}
		if _, err := r.archive.Write(piece); err != nil {
			return err
		}
	}
}
