package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/badger"
)

// The kinds of rows are named by their letters in the comments of the packages meta and state.
const (
	inSnapshots = "m"  // begins the kinds that a snapshot has
	tailKind    = "ry" // the newest records of the log
	// maxTail is the size of all rings in the tail of one partition.
	maxTail = 36 << 20
	// maxOtherGrowth bounds what any other kind gains in the whole drill, for example by the first write of each secret.
	maxOtherGrowth = 32 << 10
)

// perWrite has the kinds of which each write leaves a row, with the most bytes for that. All but the history expire
// only after the drill has ended.
var perWrite = map[string]struct {
	what  string
	bytes int64
}{
	"mv": {"history, kept for good", 400},
	"mt": {"outcomes, kept for a day", 200},
	"mi": {"idempotency keys, kept for a day", 70},
	"rs": {"shards, kept for an hour once trimmed", 180},
	"rb": {"the list of trimmed shards, kept as long", 100},
}

// rowCounts is what a store holds.
type rowCounts struct {
	byKind map[string]rowCount
	files  int64 // the space that the closed store takes
}

type rowCount struct{ rows, bytes int64 }

func (r rowCounts) add(row store.Row) error {
	kind := string(row.Key[:min(2, len(row.Key))])
	if strings.HasPrefix(kind, inSnapshots) {
		kind = inSnapshots + string(row.Key[3]) // The partition comes before the letter.
	}
	count := r.byKind[kind]
	count.rows++
	count.bytes += int64(len(row.Key) + len(row.Value))
	r.byKind[kind] = count
	return nil
}

// bytes returns the size of the kinds that begin with a prefix.
func (r rowCounts) bytes(prefix string) (sum int64) {
	for kind, count := range r.byKind {
		if strings.HasPrefix(kind, prefix) {
			sum += count.bytes
		}
	}
	return sum
}

// countRows returns a step that stops the first node for as long as it reads its store.
func (c *churn) countRows(counts *rowCounts) func(context.Context) error {
	return func(ctx context.Context) error {
		node := c.d.c.Node(0)
		if err := node.Stop(); err != nil {
			return err
		}
		*counts = rowCounts{byKind: map[string]rowCount{}, files: c.storeFiles()}
		st, err := c.openStore()
		if err != nil {
			return err
		}
		err = store.View(ctx, st, func(tx store.Txn) error { return store.Scan(tx, nil, counts.add) })
		if err := errors.Join(err, st.Close()); err != nil {
			return err
		}
		if err := node.Start(); err != nil {
			return err
		}
		return c.d.healthy(ctx)
	}
}

// openStore opens the store of the first node with the keys of two custodians.
func (c *churn) openStore() (*badger.Store, error) {
	site := c.d.c
	shares, err := os.ReadFile(filepath.Join(site.DataDir(0), "people.shares"))
	first, err1 := custodian.ReadKey(site.Layout().CustodianKey("person-1"))
	second, err2 := custodian.ReadKey(site.Layout().CustodianKey("person-2"))
	if err := errors.Join(err, err1, err2); err != nil {
		return nil, err
	}
	root, err := custodian.RecoverRoot(shares, first.Cluster.ID, site.NodeID(0), []*custodian.Key{first, second})
	if err != nil {
		return nil, err
	}
	defer root.Wipe()
	return badger.Open(badger.Options{Dir: filepath.Join(site.DataDir(0), "store"), EncryptionKey: root.Derive("store")})
}

// checkRows compares the live rows by kind. The sizes of files would mix them with the tail, which fills in steps, and
// with the rows that wait to be freed.
func (c *churn) checkRows(context.Context) error {
	writes := int64(*soakWrites)
	var errs []error
	for _, kind := range slices.Sorted(maps.Keys(c.after.byKind)) {
		before, after := c.before.byKind[kind], c.after.byKind[kind]
		rows, bytes := after.rows-before.rows, after.bytes-before.bytes
		allowed := int64(maxOtherGrowth)
		if each, ok := perWrite[kind]; ok {
			allowed += writes * each.bytes
			fmt.Printf("      %6d rows, %3d bytes a write: %s\n", rows, bytes/writes, each.what)
		}
		if kind == tailKind {
			allowed = maxTail
			fmt.Printf("      %6d rows, %d kB: the tail of the log\n", after.rows, after.bytes/1000)
		}
		if bytes > allowed {
			errs = append(errs, fmt.Errorf("the kind %q has gained %d rows and %d bytes, not at most %d", kind, rows, bytes, allowed))
		}
	}
	return errors.Join(errs...)
}
