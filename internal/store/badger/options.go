package badger

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"

	badgerdb "github.com/dgraph-io/badger/v4"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/hook"
)

// Options are the options of Open.
type Options struct {
	// Dir is the directory of the store. Open creates it if it is missing.
	Dir string
	// EncryptionKey has 32 bytes. The store keeps a copy until Close.
	EncryptionKey dsv.Secret

	// FreeFloor is the free space in bytes below which a transaction that puts rows gets ErrDiskFull.
	// ReadWriteReserve and compactions may use half of it. Free space is measured every 100 ms, so FreeFloor must
	// exceed what is written in that time. 512 MiB is a good value, and 0 sets no limit.
	FreeFloor int64
	// ReserveFloor is a lower limit than half of FreeFloor, down to which ReadWriteReserve goes on within the newest
	// write-ahead log, and the store frees the space of deleted rows. 0 means half of FreeFloor.
	ReserveFloor int64
	// Ballast is the size in bytes of the file BALLAST in Dir. Open deletes that file if the disk is too full to open
	// the store, and the store writes it again when there is room. 64 MiB is a good value, and 0 means no file.
	Ballast int64
	// Logger gets warnings and errors. If it is nil, they are dropped.
	Logger *slog.Logger

	// Only tests set these fields.
	memTable int64                       // size of the memtable in bytes; defaults to memTableSize
	fsync    func(*os.File) error        // defaults to fdatasync
	free     func(string) (int64, error) // free bytes for a directory; defaults to disk.Free
	tune     func(*badgerdb.Options)     // may be nil
}

// withDefaults validates the options and returns them with the defaults set.
func (o Options) withDefaults() (Options, error) {
	if o.EncryptionKey.Len() != 32 {
		return o, fmt.Errorf("the encryption key has %d bytes, not 32", o.EncryptionKey.Len())
	}
	o.Ballast = hook.Override(hook.Ballast, o.Ballast)
	o.memTable = hook.Override(hook.MemTableSize, cmp.Or(o.memTable, memTableSize))
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.fsync == nil {
		o.fsync = hook.WrapFsync(fdatasync)
	}
	if o.free == nil {
		o.free = disk.Free
	}
	return o, nil
}
