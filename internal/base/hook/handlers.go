package hook

import (
	"crypto/tls"
	"os"

	"github.com/dsvault/dsv"
)

// Handlers are what a test attaches. Each field serves the function of the same name, and may be nil.
type Handlers struct {
	FailPoint func(p Point, details ...any) (drop bool)

	ValueSealed     func(value, key []byte, keyShares [][]byte)
	ShareMasked     func(set dsv.ShareSet, helpers int, unmasked, masked []byte, secrets map[int][]byte)
	ShardEncrypted  func(shard []byte)
	MessageReceived func(encoded []byte, message any)
	RecordAppended  func(p dsv.Partition, body []byte)
	BeforeRecord    func(tx any, logScope string, record any)
	AfterRecord     func(tx, record, effects any)
	RowPut          func(key, value []byte)
	StoreCommitted  func()
	SnapshotDropped func()

	Override         func(l Limit, value int64) int64
	WrapApplyTxn     func(tx any) any
	WrapFsync        func(fsync func(*os.File) error) func(*os.File) error
	WrapTLS          func(conf *tls.Config) *tls.Config
	StoreLocationID  func(id string) string
	DiskFull         func() bool
	CloseOnFullDisk  bool
	ShowNewestDigest bool
	SkipRepairScan   bool
}

var handlers Handlers

// Attach lets a test set handlers. No other goroutine may reach a hook meanwhile. It panics unless Enabled is true.
func Attach(set func(*Handlers)) {
	if !Enabled {
		panic(`hook: this build lacks the tag "hooks"`)
	}
	set(&handlers)
}
