package badger

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"syscall"
	"time"

	badgerdb "github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"

	"github.com/dsvault/dsv/internal/store"
)

// memTableSize is the size in bytes of Badger's table in memory. It limits a transaction to
// 15 % of it, 3.6 MiB and 39,000 rows, which is enough for the shards of the largest batch
// with k = 2, and for what the largest record changes (TestLargestRecordsFitATransaction). Up to
// four times as much memory is used: a table also has a mapped write-ahead log, and one can be
// filled while the one before is written to disk.
const memTableSize = 24 << 20

// valueThreshold is the size in bytes from which on Badger would put a value into a
// second file, whose damage it reports as an empty value. The store refuses those.
const valueThreshold = store.MaxValue + 1

// badgerOptions are chosen for a small resident size.
func badgerOptions(opt Options, key []byte) badgerdb.Options {
	o := badgerdb.DefaultOptions(opt.Dir)
	o.SyncWrites = !ownSync
	o.ChecksumVerificationMode = options.OnBlockRead // tables are verified before Open, see verify
	o.DetectConflicts = false                        // one transaction writes at a time
	o.Compression = options.None                     // shards are random bytes
	o.EncryptionKey = key
	o.EncryptionKeyRotationDuration = dataKeyLifetime()
	o.ExternalMagicVersion = formatVersion
	o.MetricsEnabled = false
	o.Logger = logger{opt.Logger}

	o.MemTableSize = opt.memTable
	o.NumMemtables = 2
	o.NumCompactors = 2
	// A merge copies the five newest tables and the base level, and has half of the floor for it. A large base level halves the work of a large store.
	o.BaseLevelSize = min(max(o.BaseLevelSize, opt.FreeFloor/2-5*opt.memTable), 256<<20)
	o.BlockCacheSize = 16 << 20
	// Where the indexes of the tables do not fit, each read decrypts one again. A million secrets need more than 16 MiB.
	// With 0 and encryption, Badger panics at the first flush.
	o.IndexCacheSize = 64 << 20
	o.ValueThreshold = min(valueThreshold, opt.memTable/10)
	o.ValueLogFileSize = 64 << 20
	return o
}

// dataKeyLifetime is so long that Badger never adds a second data key: a torn append to KEYREGISTRY would
// cost the store, and the old keys stay in that file anyway. It must not reach back to 1970, though. Badger dates
// the absent key of a new store to that year, would take it for valid, and would encrypt nothing.
func dataKeyLifetime() time.Duration {
	return time.Since(time.Unix(0, 0)) / 2
}

// formatVersion grows when rows that older versions wrote cannot be read any more.
const formatVersion = 3

// openEngine opens Badger.
func openEngine(opt badgerdb.Options) (db *badgerdb.DB, err error) {
	defer recovered(&err)
	if db, err = badgerdb.OpenManaged(opt); err != nil {
		return nil, engineError(err)
	}
	return db, nil
}

// recovered makes an error of a panic, which is what Badger does on much of the damage it finds.
func recovered(err *error) {
	if p := recover(); p != nil {
		text, _, _ := strings.Cut(strings.TrimSpace(fmt.Sprint(p)), "\n") // the rest is a dump
		*err = fmt.Errorf("%w: Badger gave up reading (%s)", store.ErrCorrupt, strings.Trim(text, "= "))
	}
}

// engineError turns what Badger says of a directory into an error of this package.
func engineError(err error) error {
	if _, machine := errors.AsType[syscall.Errno](err); machine {
		return err
	}
	text, _, _ := strings.Cut(err.Error(), "\n") // the rest sends to Badger's manual, which is no help here
	has := func(part string) bool { return strings.Contains(text, part) }
	for _, e := range []error{syscall.ENOSPC, syscall.EACCES, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.EROFS, syscall.EAGAIN,
		syscall.EDQUOT, syscall.EFBIG, syscall.EPERM, syscall.ENOLCK, syscall.ENODEV, syscall.ENOTSUP, syscall.ESTALE, syscall.EIO, syscall.ENXIO, syscall.ENOTCONN, syscall.ETIMEDOUT} {
		if has(e.Error()) { // Badger flattens its causes
			return fmt.Errorf("%w: %w", e, err)
		}
	}
	switch {
	case has(badgerdb.ErrEncryptionKeyMismatch.Error()):
		return fmt.Errorf("%w (or KEYREGISTRY is damaged)", store.ErrWrongKey)
	case has("unsupported version"), has("magic number doesn't match"):
		return fmt.Errorf("%w: %s", store.ErrVersion, text)
	}
	return fmt.Errorf("%w: %s", store.ErrCorrupt, text)
}

// logger gives Badger's warnings to slog.
type logger struct{ to *slog.Logger }

func (l logger) Errorf(format string, a ...any)   { l.to.Error("badger", "message", line(format, a)) }
func (l logger) Warningf(format string, a ...any) { l.to.Warn("badger", "message", line(format, a)) }
func (l logger) Infof(string, ...any)             {}
func (l logger) Debugf(string, ...any)            {}

// line formats a message without keys, which Badger prints after a failed read.
func line(format string, a []any) string {
	if strings.Contains(format, "Key: %v") {
		return "unable to read a value"
	}
	return strings.TrimSpace(fmt.Sprintf(format, a...))
}
