package badger

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/disk"
)

// Options of Open.
type Options struct {
	// Dir is the directory of the store. It is made if it is missing.
	Dir string
	// EncryptionKey is 32 bytes. The store keeps a copy until Close.
	EncryptionKey dsv.Secret

	// FreeFloor is the free space in bytes below which transactions that put get
	// ErrDiskFull; for ReadWriteReserve it is half of that. It is checked every 100 ms, so it
	// must be more than is written in that time. Merges of tables use half of it. 512 MiB is a good value. 0: no limit.
	FreeFloor int64
	// Ballast is the size in bytes of the file BALLAST in Dir. Open deletes it if the disk is
	// too full to open the store, and the store writes it again when there is room. 64 MiB is
	// a good value. 0: no such file.
	Ballast int64
	// Logger gets warnings; nil drops them.
	Logger *slog.Logger

	memTable int64                       // bytes of a table in memory; 0: memTableSize
	fsync    func(*os.File) error        // nil: fdatasync
	free     func(string) (int64, error) // free bytes for a directory; nil: disk.Free
}

// complete sets the defaults.
func (o Options) complete() (Options, error) {
	if n := o.EncryptionKey.Len(); n != 32 {
		return o, fmt.Errorf("the encryption key has %d bytes, not 32", n)
	}
	o.memTable = cmp.Or(o.memTable, memTableSize)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.fsync == nil {
		o.fsync = fdatasync
	}
	if o.free == nil {
		o.free = disk.Free
	}
	return o, nil
}
