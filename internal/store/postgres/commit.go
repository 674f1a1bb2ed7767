package postgres

import (
	"context"
	"fmt"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
)

// commitAtOnce is a format for the schema's name. The writes of the rows depend on the update of the head, whose lock
// orders all writers.
const commitAtOnce = `
WITH head AS (
	UPDATE %[1]s.kv SET v = $1 WHERE k = $2 AND v = $3 RETURNING k
), deleted AS (
	DELETE FROM %[1]s.kv WHERE k = ANY($4) AND EXISTS (SELECT FROM head)
), put AS (
	INSERT INTO %[1]s.kv (k, v) SELECT * FROM unnest($5::bytea[], $6::bytea[]) WHERE EXISTS (SELECT FROM head)
	ON CONFLICT (k) DO UPDATE SET v = excluded.v
)
SELECT FROM head`

// Commit takes one round trip, where a transaction of several statements would take five.
func (db *database) Commit(ctx context.Context, old, head []byte, rows []store.Row) error {
	if old == nil {
		return db.Table.Commit(ctx, old, head, rows)
	}
	var deleted, keys, values [][]byte
	for _, row := range rows {
		if row.Value == nil {
			deleted = append(deleted, row.Key)
		} else {
			keys = append(keys, row.Key)
			values = append(values, row.Value)
		}
	}
	statement := fmt.Sprintf(commitAtOnce, db.schema)
	return db.CommitStatement(ctx, statement, head, []byte(driver.HeadKey), old, deleted, keys, values)
}
