package badger

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	badgerdb "github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/ristretto/v2"

	"github.com/dsvault/dsv/internal/store"
)

// indexCache holds the decrypted indexes of tables.
type indexCache = ristretto.Cache[uint64, *fb.TableIndex]

// verify checks the files of a directory before Badger opens it, and reports whether the directory holds a store.
// Badger itself would panic on a damaged table, in a goroutine of its own. Without MANIFEST it would ignore
// the tables. If KEYREGISTRY had lost a key, it would create a new one with the same id, and read garbage.
func verify(opt badgerdb.Options) (exists bool, err error) {
	defer recoverAsCorrupt(&err)
	files, errListing := dataFiles(opt.Dir, ".sst", ".vlog", ".mem")
	f, err := os.Open(filepath.Join(opt.Dir, badgerdb.ManifestFilename))
	noManifest := errors.Is(err, fs.ErrNotExist)
	switch {
	case noManifest && len(files) > 0:
		return false, fmt.Errorf("%w: there are data and no %s", store.ErrCorrupt, badgerdb.ManifestFilename)
	case noManifest:
		return false, errListing
	case err != nil:
		return false, err
	}
	defer f.Close()

	manifest, _, err := badgerdb.ReplayManifestFile(f, opt.ExternalMagicVersion, opt)
	if err != nil {
		return true, engineError(err)
	}
	keys, err := badgerdb.OpenKeyRegistry(badgerdb.KeyRegistryOptions{
		Dir:           opt.Dir,
		ReadOnly:      true,
		EncryptionKey: opt.EncryptionKey,
	})
	if err != nil {
		return true, engineError(err)
	}
	indexes, err := ristretto.NewCache(&ristretto.Config[uint64, *fb.TableIndex]{
		NumCounters: 1 << 10,
		MaxCost:     opt.IndexCacheSize,
		BufferItems: 64,
	})
	if err != nil {
		return true, err
	}
	defer indexes.Close()

	_, errMark := os.Stat(filepath.Join(opt.Dir, cleanMarkName))
	closedCleanly := errMark == nil
	newest := slices.Max(slices.AppendSeq([]uint64{0}, maps.Keys(manifest.Tables)))
	for _, path := range files {
		name := filepath.Base(path)
		id, isTable := table.ParseFileID(path)
		entry, listed := manifest.Tables[id]
		if isTable && id > newest && closedCleanly {
			// A clean close leaves no unfinished table, so MANIFEST is truncated.
			return true, fmt.Errorf("%w: %s ends before it names %s", store.ErrCorrupt, badgerdb.ManifestFilename, name)
		}
		if isTable && !listed {
			// A crash left this table, and Badger deletes it.
			continue
		}
		if err := verifyFile(path, isTable, entry.KeyID, keys, indexes); err != nil {
			return true, fmt.Errorf("%s: %w", name, err)
		}
	}
	return true, errListing
}

// verifyFile checks that the data key of a table or a log exists, and verifies all blocks of a table.
// The argument keyID is for a table. A log names its key itself.
func verifyFile(path string, isTable bool, keyID uint64, keys *badgerdb.KeyRegistry, indexes *indexCache) (err error) {
	defer recoverAsCorrupt(&err)
	var data []byte
	if isTable {
		data, err = os.ReadFile(path)
	} else {
		keyID, err = keyOfLog(path)
	}
	if err != nil {
		return err
	}
	key, err := keys.DataKey(keyID)
	if err != nil {
		return fmt.Errorf("%w: it is under key %d, which %s does not have",
			store.ErrCorrupt, keyID, badgerdb.KeyRegistryFileName)
	}
	if !isTable {
		return nil
	}

	id, _ := table.ParseFileID(path)
	t, err := table.OpenInMemoryTable(data, id, &table.Options{DataKey: key, IndexCache: indexes})
	if err != nil {
		return engineError(err)
	}
	indexes.Wait()        // Until the index is in the cache, it is decrypted again for each block.
	defer indexes.Clear() // The next table needs the space.
	if err := t.VerifyChecksum(); err != nil {
		return engineError(err)
	}
	return nil
}

// read runs a read from Badger, and treats ErrKeyNotFound as success.
//
// Badger takes a bad block for the end of its table, so the result is suspect if this process met one meanwhile.
// Then read verifies the tables. If they are intact, the block belongs to another store or was misread only once,
// and read calls do again. Without the patch bad blocks are not counted, so only errors and panics are noticed.
func (s *Store) read(do func() error) error {
	for {
		known := s.knownBadBlocks.Load()
		err := catchPanic(do)
		if err != nil && !errors.Is(err, badgerdb.ErrKeyNotFound) {
			return cmp.Or(s.verifyTables(), fmt.Errorf("%w: %w", store.ErrCorrupt, err))
		}
		if badBlocks(s.db) == known {
			return nil
		}
		if err := s.verifyTables(); err != nil {
			return err
		}
	}
}

// verifyTables verifies all blocks of the open store, and stops the store if one is damaged.
func (s *Store) verifyTables() error {
	seen := badBlocks(s.db)
	if catchPanic(s.db.VerifyChecksum) != nil {
		return s.fail(fmt.Errorf("%w: a block of a table does not match its checksum", store.ErrCorrupt))
	}
	s.knownBadBlocks.Store(seen)
	return nil
}

// catchPanic calls f, and returns a panic as ErrCorrupt.
func catchPanic(f func() error) (err error) {
	defer recoverAsCorrupt(&err)
	return f()
}

func (t *txn) Verify() error {
	if err := t.enter(false); err != nil {
		return err
	}
	defer t.leave()
	return t.s.verifyTables()
}

// logHeaderSize is the size of the header of a write-ahead log or value log: 8 bytes for the id of its data key, and 12
// for its base IV.
const logHeaderSize = 20

// keyOfLog returns the id of the data key of a log, or 0 if the log is empty.
func keyOfLog(path string) (uint64, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	header := make([]byte, logHeaderSize)
	_, err = f.ReadAt(header, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	id := binary.BigEndian.Uint64(header)
	empty := bytes.Equal(header, make([]byte, logHeaderSize))
	if id == 0 && !empty {
		return 0, fmt.Errorf("%w: the log has no key", store.ErrCorrupt)
	}
	return id, nil
}
