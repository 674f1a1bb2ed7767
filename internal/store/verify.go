package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/table"
)

// verify reports whether the directory has a store, and checks that before Badger opens it.
// Badger would panic on a damaged table. Without MANIFEST it would ignore the tables. For a key
// that KEYREGISTRY has lost it would make a new one with the same number, and read nonsense.
func verify(opt badger.Options) (used bool, err error) {
	defer recovered(&err)
	files, _ := filepath.Glob(filepath.Join(opt.Dir, "[0-9]*.*")) // tables and logs; fails for a bad pattern only
	f, err := os.Open(filepath.Join(opt.Dir, badger.ManifestFilename))
	if errors.Is(err, fs.ErrNotExist) {
		if len(files) > 0 {
			return false, fmt.Errorf("%w: there are data and no %s", ErrCorrupt, badger.ManifestFilename)
		}
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer f.Close()
	manifest, _, err := badger.ReplayManifestFile(f, opt.ExternalMagicVersion, opt)
	if err != nil {
		return true, engineError(err)
	}
	keys, err := badger.OpenKeyRegistry(badger.KeyRegistryOptions{Dir: opt.Dir, ReadOnly: true, EncryptionKey: opt.EncryptionKey})
	if err != nil {
		return true, engineError(err)
	}
	for _, path := range files {
		id, isTable := table.ParseFileID(path)
		listed, ok := manifest.Tables[id]
		if isTable && !ok {
			continue // it is left from a crash, and Badger deletes it
		}
		f, err := os.Open(path)
		if err != nil {
			return true, err
		}
		key := listed.KeyID
		if isTable {
			err = verifyFooter(f)
		} else {
			key, err = keyOfLog(f)
		}
		if err = errors.Join(err, f.Close()); err != nil {
			return true, fmt.Errorf("%s: %w", filepath.Base(path), err)
		}
		if _, err := keys.DataKey(key); err != nil {
			return true, fmt.Errorf("%w: %s is under key %d, which %s does not have", ErrCorrupt, filepath.Base(path), key, badger.KeyRegistryFileName)
		}
	}
	if len(manifest.Tables) == 0 {
		return true, nil
	}
	return true, verifyTables(opt)
}

// keyOfLog returns the number of the key of a log, or 0 if the log is empty.
func keyOfLog(f *os.File) (uint64, error) {
	head := make([]byte, 20) // the number, and the start of the cipher
	if _, err := f.ReadAt(head, 0); err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	key := binary.BigEndian.Uint64(head)
	if key == 0 && !bytes.Equal(head, make([]byte, len(head))) {
		return 0, fmt.Errorf("%w: the log has no key", ErrCorrupt)
	}
	return key, nil
}

// verifyFooter checks the lengths at the end of a table, which Badger does not check:
// ... index, length of index, checksum of index, length of checksum.
func verifyFooter(f *os.File) error {
	end, err := f.Seek(0, io.SeekEnd)
	for range 2 {
		var length [4]byte
		if end -= 4; err == nil && end >= 0 {
			_, err = f.ReadAt(length[:], end)
		}
		if err != nil {
			return err
		}
		n := int64(binary.BigEndian.Uint32(length[:]))
		if end -= n; n == 0 || end < 0 {
			return fmt.Errorf("%w: the footer is wrong", ErrCorrupt)
		}
	}
	return nil
}

// verifyTables opens the store without compactions, which could remove damaged rows, checks
// all tables and closes it again.
func verifyTables(opt badger.Options) (err error) {
	opt.NumCompactors = 0
	db, err := openEngine(opt)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	defer recovered(&err)
	if err := db.VerifyChecksum(); err != nil {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return nil
}
