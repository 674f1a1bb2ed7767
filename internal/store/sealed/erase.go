package sealed

import (
	"context"
	"errors"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
)

// ErrReopened means that a namespace was opened or emptied since the caller has used it.
var ErrReopened = errors.New("store: the namespace is no longer as this node has left it")

// Erase deletes all rows and files of a store that is closed, under any key. location is the LocationID that the store
// had when it was last open. If it has been opened since, it may be in use, so Erase returns ErrReopened and deletes
// nothing. It can be repeated after any other error.
func Erase(ctx context.Context, db driver.DB, owner, location string) error {
	for _, prefix := range []string{rowsPrefix, filesPrefix} {
		end := prefixEnd([]byte(prefix))
		for from := []byte(prefix); from != nil; {
			var err error
			from, err = erasePage(ctx, db, owner, location, from, end)
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// erasePage deletes the first rows of a range, and returns the key of the last one, or nil if there was none.
func erasePage(ctx context.Context, db driver.DB, owner, location string, from, to []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	snapshot, err := db.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	defer snapshot.Close()
	found, err := parseHead(snapshot.Head(), owner)
	if err != nil || found.Process != location {
		return nil, errors.Join(ErrReopened, err)
	}
	rows, err := snapshot.Scan(ctx, from, to, store.PageRows)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	for i := range rows {
		rows[i].Value = nil
	}
	return rows[len(rows)-1].Key, db.Commit(ctx, found.raw, found.at(found.Commit+1).raw, rows)
}
