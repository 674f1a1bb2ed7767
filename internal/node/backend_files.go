package node

// A node on a database server needs no volume, because the database has copies of the small files with which the node
// gets its root key. Without them, nobody could unseal it after a power cut.

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/store/driver"
	"github.com/dsvault/dsv/internal/store/sealed"
)

// copiedFiles are the files that the database has copies of. They contain no secret. They are restored in this order,
// so that a start can resume after a crash at any point.
var copiedFiles = []string{keepersName, sharesName, checkName, retiredName + "/" + sharesName, retiredName + "/" + checkName}

// fileCopies maps the names of files to their contents. The content of a missing file is nil.
type fileCopies = map[string][]byte

// saveFiles copies the files to the database, unless they equal saved. It returns what is saved now.
func (b *backend) saveFiles(ctx context.Context, db *sealed.Store, saved fileCopies) (fileCopies, error) {
	if !b.dir.store.OnServer() {
		return nil, nil
	}
	files := fileCopies{}
	for _, name := range copiedFiles {
		content, err := os.ReadFile(filepath.Join(b.dir.path, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return saved, err
		}
		files[name] = content
	}
	// Keep the saved copy of a missing file, because the copies must survive the loss or replacement of the directory.
	for _, name := range []string{checkName, sharesName} {
		if len(files[name]) == 0 {
			files[name] = saved[name]
		}
	}
	if len(files[keepersName]) == 0 && !exists(b.dir.checkFile()) {
		files[keepersName] = saved[keepersName]
	}
	if err := b.dir.checkSameDisk(); err != nil || maps.EqualFunc(files, saved, bytes.Equal) {
		return saved, err
	}
	if err := db.SetFiles(ctx, files); err != nil {
		return saved, err
	}
	return files, nil
}

// restoreFiles copies the files from the database into a data directory that has no trace of a root key. It waits until
// the database is reachable, and reports whether it has written a file.
func (b *backend) restoreFiles(ctx context.Context) (restored bool, err error) {
	d := b.dir
	markers := []string{d.checkFile(), d.retiredDir(), d.movingDir(), d.backupFile()}
	if !d.store.OnServer() || slices.ContainsFunc(markers, exists) {
		return false, nil
	}
	var files fileCopies
	err = b.withDatabase(ctx, func(db driver.DB) (err error) {
		defer db.Close()
		files, err = sealed.ReadFiles(ctx, db, b.owner, copiedFiles...)
		return err
	})
	if err != nil {
		return false, err
	}
	if shares, err := os.ReadFile(d.sharesFile()); err == nil && !bytes.Equal(shares, files[sharesName]) {
		return false, nil // The local shares may be the only ones of another key.
	}
	for _, name := range copiedFiles {
		path := filepath.Join(d.path, name)
		if files[name] == nil || exists(path) {
			continue
		}
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return false, err
		}
		if err := identity.WriteAtomic(path, files[name], 0o600); err != nil {
			return false, err
		}
		b.logger.Info("a file of the data directory is restored from the database", "file", path)
		restored = true
	}
	return restored, nil
}
