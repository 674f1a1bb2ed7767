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

// verify reports whether the directory has a store, and checks that before Badger opens it.
// Badger would panic on a damaged table, in a goroutine of its own. Without MANIFEST it would ignore
// the tables. For a key that KEYREGISTRY has lost it would make a new one with the same number,
// and read nonsense.
func verify(opt badgerdb.Options) (used bool, err error) {
	defer recovered(&err)
	files, unlisted := dataFiles(opt.Dir, ".sst", ".vlog", ".mem")
	f, err := os.Open(filepath.Join(opt.Dir, badgerdb.ManifestFilename))
	switch missing := errors.Is(err, fs.ErrNotExist); {
	case missing && len(files) > 0:
		return false, fmt.Errorf("%w: there are data and no %s", store.ErrCorrupt, badgerdb.ManifestFilename)
	case missing:
		return false, unlisted
	case err != nil:
		return false, err
	}
	defer f.Close()
	manifest, _, err := badgerdb.ReplayManifestFile(f, opt.ExternalMagicVersion, opt)
	if err != nil {
		return true, engineError(err)
	}
	keys, err := badgerdb.OpenKeyRegistry(badgerdb.KeyRegistryOptions{Dir: opt.Dir, ReadOnly: true, EncryptionKey: opt.EncryptionKey})
	if err != nil {
		return true, engineError(err)
	}
	indexes, err := ristretto.NewCache(&ristretto.Config[uint64, *fb.TableIndex]{NumCounters: 1 << 10, MaxCost: opt.IndexCacheSize, BufferItems: 64})
	if err != nil {
		return true, err
	}
	defer indexes.Close()
	_, noMark := os.Stat(filepath.Join(opt.Dir, markName))
	newest := slices.Max(slices.AppendSeq([]uint64{0}, maps.Keys(manifest.Tables)))
	for _, path := range files {
		id, isTable := table.ParseFileID(path)
		listed, ok := manifest.Tables[id]
		if isTable && id > newest && noMark == nil { // a clean close leaves no table that is only begun
			return true, fmt.Errorf("%w: %s ends before it names %s", store.ErrCorrupt, badgerdb.ManifestFilename, filepath.Base(path))
		} else if isTable && !ok {
			continue // it is left from a crash, and Badger deletes it
		}
		if err := verifyFile(path, isTable, listed.KeyID, keys, indexes); err != nil {
			return true, fmt.Errorf("%s: %w", filepath.Base(path), err)
		}
	}
	return true, unlisted
}

// verifyFile checks that the key of a table or log is there, and reads all blocks of a table.
func verifyFile(path string, isTable bool, keyID uint64, keys *badgerdb.KeyRegistry, indexes *ristretto.Cache[uint64, *fb.TableIndex]) (err error) {
	defer recovered(&err)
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
		return fmt.Errorf("%w: it is under key %d, which %s does not have", store.ErrCorrupt, keyID, badgerdb.KeyRegistryFileName)
	}
	if !isTable {
		return nil
	}
	id, _ := table.ParseFileID(path)
	t, err := table.OpenInMemoryTable(data, id, &table.Options{DataKey: key, IndexCache: indexes})
	if err == nil {
		indexes.Wait()        // else the index is decrypted again for each block
		defer indexes.Clear() // the next table needs the room
		err = t.VerifyChecksum()
	}
	if err != nil {
		return engineError(err)
	}
	return nil
}

// read runs a read from Badger, to which a bad block is the end of its table. So after a new one it checks the tables.
// If they are sound, the block is of another store, or was wrong only for a moment: then it reads again.
func (s *Store) read(do func() error) error {
	for {
		known := s.harmless.Load()
		if err := mayPanic(do); err != nil && !errors.Is(err, badgerdb.ErrKeyNotFound) {
			return cmp.Or(s.verifyTables(), fmt.Errorf("%w: %w", store.ErrCorrupt, err))
		} else if badBlocks(s.db) == known {
			return nil
		} else if err := s.verifyTables(); err != nil {
			return err
		}
	}
}

func (s *Store) verifyTables() error {
	seen := badBlocks(s.db)
	if mayPanic(s.db.VerifyChecksum) != nil {
		return s.fail(fmt.Errorf("%w: a block of a table does not match its checksum", store.ErrCorrupt))
	}
	s.harmless.Store(seen)
	return nil
}

func mayPanic(f func() error) (err error) { defer recovered(&err); return f() }

func (t *txn) Verify() error {
	if err := t.enter(false); err != nil {
		return err
	}
	defer t.leave()
	return t.s.verifyTables()
}

// keyOfLog returns the number of the key of a log, or 0 if the log is empty.
func keyOfLog(path string) (uint64, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	head := make([]byte, 20) // the number, and the start of the cipher
	if _, err := f.ReadAt(head, 0); err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	key := binary.BigEndian.Uint64(head)
	if key == 0 && !bytes.Equal(head, make([]byte, len(head))) {
		return 0, fmt.Errorf("%w: the log has no key", store.ErrCorrupt)
	}
	return key, nil
}
