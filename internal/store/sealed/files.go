package sealed

import (
	"context"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
)

const filesPrefix = "file/"

// SetFiles stores copies of small files by their names, and deletes those without content. The copies are not sealed,
// since they serve to get the encryption key: they must hold no secret.
func (s *Store) SetFiles(ctx context.Context, files map[string][]byte) error {
	var rows []store.Row
	for name, content := range files {
		row := store.Row{Key: []byte(filesPrefix + name)}
		if err := store.CheckRow(row.Key, content, store.MaxPortableKey); err != nil {
			return err
		}
		if len(content) > 0 {
			row.Value = content
		}
		rows = append(rows, row)
	}
	t, err := s.begin(ctx, store.ReadWriteReserve)
	if err != nil {
		return err
	}
	return t.commitWith(rows)
}

// ReadFiles returns what SetFiles has stored under some names, and nil for the others. It does not claim the namespace.
func ReadFiles(ctx context.Context, db driver.DB, owner string, names ...string) (map[string][]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	snapshot, err := db.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	defer snapshot.Close()
	if _, err := parseHead(snapshot.Head(), owner); err != nil {
		return nil, err
	}
	files := map[string][]byte{}
	for _, name := range names {
		files[name], err = snapshot.Get(ctx, []byte(filesPrefix+name))
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}
