package node

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/recovery"
)

// The entries of a data directory.
const (
	storeName     = "store"              // of the driver badger
	sqliteName    = "sqlite"             // of the driver sqlite
	cleanMarkName = "store.note"         // marks a clean stop on a database
	serversName   = "databases.yaml"     // the database servers that have rows of this node
	checkName     = config.RootCheckFile // identifies the root key, and reveals nothing of it
	sharesName    = "people.shares"      // the custodians' encrypted shares of the root key
	keepersName   = config.KeepersFile   // the keepers of the last `dsvctl keepers reshare`
	retiredName   = "retired"            // the store, check and shares of the previous root key, during a rotation
	movingName    = "retired.part"       // the same while they are moved there
)

// dataDir defines the layout of a node's data directory. It guards writes against a full disk, and against another disk
// that is mounted in the directory's place.
type dataDir struct {
	path    string
	store   config.StoreConfig
	memory  bool  // the node has no directory, see Environment.Memory
	floor   int64 // free bytes below which the node takes no new writes
	ballast int64 // bytes that the store reserves for a full disk
	seal    *seal // shows callers when the node waits for free space
	logger  *slog.Logger

	key *keeper.Check // of the root key in use; nil before setRootKey
}

func (d *dataDir) storeDir() string      { return filepath.Join(d.path, storeName) }
func (d *dataDir) sqliteDir() string     { return filepath.Join(d.path, sqliteName) }
func (d *dataDir) cleanMarkFile() string { return filepath.Join(d.path, cleanMarkName) }
func (d *dataDir) serversFile() string   { return filepath.Join(d.path, serversName) }
func (d *dataDir) checkFile() string     { return filepath.Join(d.path, checkName) }
func (d *dataDir) sharesFile() string    { return filepath.Join(d.path, sharesName) }
func (d *dataDir) keepersFile() string   { return filepath.Join(d.path, keepersName) }
func (d *dataDir) rosterFile() string    { return filepath.Join(d.path, config.RosterFile) }
func (d *dataDir) retiredDir() string    { return filepath.Join(d.path, retiredName) }
func (d *dataDir) movingDir() string     { return filepath.Join(d.path, movingName) }

// backupFile is the backup from which a new node restores its store. `dsvctl backup get` puts it there.
func (d *dataDir) backupFile() string { return filepath.Join(d.path, recovery.RestoreFile) }

// create makes the directory if it does not exist.
func (d *dataDir) create() error { return os.MkdirAll(d.path, 0o700) }

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// obtainOptions reads which root key the directory belongs to, or that it is new and which key it had before.
func (d *dataDir) obtainOptions() (keeper.ObtainOptions, error) {
	if d.memory {
		return keeper.ObtainOptions{NewDirectory: true}, nil
	}
	var opt keeper.ObtainOptions
	check, err := keeper.ReadCheck(d.checkFile())
	switch {
	case err == nil:
		opt.Known = &check
	case !errors.Is(err, os.ErrNotExist):
		return opt, fmt.Errorf("node.data_dir: %w", err)
	}

	entries, err := os.ReadDir(d.storeDir())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return opt, fmt.Errorf("node.data_dir: %w", err)
	}
	opt.NewDirectory = len(entries) == 0 && !exists(d.backupFile()) && !d.hasSQLiteRows()
	if opt.Known == nil && !opt.NewDirectory {
		// The custodians' shares identify the key, too. Without this check the node could accept another key from the
		// keepers, and overwrite the only shares that decrypt its store.
		opt.Known, err = custodian.RootCheck(d.sharesFile())
		return opt, err
	}
	if !opt.NeedsNewKey() {
		return opt, nil
	}
	opt.Retired, err = d.retiredKey()
	return opt, err
}

// retiredKey returns the check of the root key that a rotation has retired, or nil if there is none.
func (d *dataDir) retiredKey() (*keeper.Check, error) {
	check, err := keeper.ReadCheck(filepath.Join(d.retiredDir(), checkName))
	if err != nil {
		return custodian.RootCheck(filepath.Join(d.retiredDir(), sharesName))
	}
	return &check, nil
}

// errOtherDisk stops a node from overwriting the key files of another store, which could not be decrypted without them.
var errOtherDisk = health.OtherDisk.Newf("node.data_dir now has the files of another root key, " +
	"for example because a disk was mounted there after the start. Do not restart this node yet")

// setRootKey sets the root key that checkSameDisk compares with. It must be called before other goroutines use the key.
func (d *dataDir) setRootKey(key keeper.Check) { d.key = &key }

// checkSameDisk returns errOtherDisk if the directory now belongs to another root key than the one in use, and another
// error if that cannot be determined. Before setRootKey it returns nil.
func (d *dataDir) checkSameDisk() error {
	if d.key == nil {
		return nil
	}
	now, err := d.obtainOptions()
	if err == nil && now.Known != nil && now.Known.Value != d.key.Value {
		return errOtherDisk
	}
	return err
}
