// Package sqlite is the store's driver for SQLite. A namespace is a directory with one database file.
package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"time"

	engine "modernc.org/sqlite"
	codes "modernc.org/sqlite/lib"

	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/sleep"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
	"github.com/dsvault/dsv/internal/store/sqltable"
)

// FileName is the name of the database in driver.Config.Dir.
const FileName = "store.db"

const (
	// With mode=rw, no connection makes an empty database in the place of a deleted one.
	options = "mode=rw&_pragma=busy_timeout(5000)&_pragma=synchronous(FULL)&_pragma=journal_size_limit(16777216)"

	createTable = "PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS kv (k BLOB NOT NULL PRIMARY KEY, v BLOB NOT NULL)"
)

var dialect = sqltable.Dialect{
	BeginRead:  "BEGIN",
	BeginWrite: "BEGIN IMMEDIATE",
	OnConflict: "ON CONFLICT (k) DO UPDATE SET v = excluded.v",
	IsFull:     func(err error) bool { return hasCode(err, codes.SQLITE_FULL) },
}

func hasCode(err error, code int) bool {
	e, ok := errors.AsType[*engine.Error](err)
	return ok && e.Code() == code
}

type database struct {
	*sqltable.Table
	path string
	file fs.FileInfo
}

// Open implements driver.Open.
func Open(ctx context.Context, cfg driver.Config) (driver.DB, error) {
	path := filepath.Join(disk.Abs(cfg.Dir), FileName)
	file, err := create(path)
	if err != nil {
		return nil, err
	}
	address := url.URL{Scheme: "file", Path: path, RawQuery: options}
	reads, readsErr := sql.Open("sqlite", address.String())
	writes, writesErr := sql.Open("sqlite", address.String())
	if err := errors.Join(readsErr, writesErr); err != nil {
		return nil, err
	}
	db := &database{Table: sqltable.New("kv", dialect, reads, writes), path: path, file: file}
	_, err = writes.ExecContext(ctx, createTable)
	if hasCode(err, codes.SQLITE_CORRUPT) || hasCode(err, codes.SQLITE_NOTADB) {
		err = fmt.Errorf("%w: %s: %w", store.ErrCorrupt, path, err)
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// create durably makes an empty file for its owner alone, unless the file exists. It must not open an existing one,
// since closing that would release SQLite's locks.
func create(path string) (fs.FileInfo, error) {
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err == nil {
		err = errors.Join(f.Close(), disk.SyncDir(dir), disk.SyncDir(filepath.Dir(dir)))
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	return os.Stat(path)
}

func (db *database) Server() string { return "" }

// Watch polls for the one change that the head does not show: the file was deleted or replaced, while open connections
// keep using the old one.
func (db *database) Watch(ctx context.Context, changed func()) error {
	for first := true; !db.gone(); first = false {
		if first {
			changed()
		}
		if !sleep.For(ctx, 100*time.Millisecond) {
			return ctx.Err()
		}
	}
	return store.ErrGone
}

func (db *database) gone() bool {
	now, err := os.Stat(db.path)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	return !os.SameFile(now, db.file)
}
