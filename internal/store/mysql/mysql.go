// Package mysql is the store's driver for MySQL and MariaDB. A namespace is an InnoDB table.
package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	client "github.com/go-sql-driver/mysql"

	"github.com/dsvault/dsv/internal/store/driver"
	"github.com/dsvault/dsv/internal/store/sqltable"
)

const (
	codeDiskFull  = 1021
	codeTableFull = 1114

	// minPacket holds the longest statement of package sqltable, even if every byte needs an escape.
	minPacket = 4 << 20

	// Without autocommit, a transaction needs no round trip to begin.
	setUpWriter = "SET SESSION wait_timeout = %.0f, autocommit = 0"

	createTable = "CREATE TABLE IF NOT EXISTS %s (k VARBINARY(%d) PRIMARY KEY, v MEDIUMBLOB NOT NULL) " +
		"ENGINE=InnoDB ROW_FORMAT=DYNAMIC"
)

var dialect = sqltable.Dialect{
	BeginRead:  "START TRANSACTION READ ONLY",
	OnConflict: "ON DUPLICATE KEY UPDATE v = VALUES(v)",
	IsFull: func(err error) bool {
		e, ok := errors.AsType[*client.MySQLError](err)
		return ok && (e.Number == codeDiskFull || e.Number == codeTableFull)
	},
}

type database struct {
	*sqltable.Table
	server string
}

// Open implements driver.Open.
func Open(ctx context.Context, cfg driver.Config) (driver.DB, error) {
	reader, readerErr := newConnector(cfg, "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ")
	writer, writerErr := newConnector(cfg, fmt.Sprintf(setUpWriter, sqltable.IdleWriterTimeout.Seconds()))
	if err := errors.Join(readerErr, writerErr); err != nil {
		return nil, err
	}
	table := "`" + cfg.Namespace + "`"
	pool := sql.OpenDB(reader)
	db := &database{Table: sqltable.New(table, dialect, pool, sql.OpenDB(writer))}
	err := db.checkSettings(ctx, pool)
	if err == nil {
		_, err = pool.ExecContext(ctx, fmt.Sprintf(createTable, table, driver.MaxKey))
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// checkSettings verifies the server's packet size and durability, and sets db.server.
func (db *database) checkSettings(ctx context.Context, pool *sql.DB) error {
	const query = "SELECT @@max_allowed_packet, @@innodb_flush_log_at_trx_commit, " +
		"CONCAT_WS(':', @@hostname, @@port, @@server_id)"
	var packet, flush int
	err := pool.QueryRowContext(ctx, query).Scan(&packet, &flush, &db.server)
	switch {
	case err != nil:
		return err
	case packet < minPacket:
		return fmt.Errorf("%w: max_allowed_packet is %d. Set it to at least %d", driver.ErrMisconfigured, packet, minPacket)
	case flush == 0 || flush == 2:
		return fmt.Errorf("%w: innodb_flush_log_at_trx_commit is %d, so it can lose commits. Set it to 1",
			driver.ErrMisconfigured, flush)
	}
	return nil
}

func (db *database) Server() string { return db.server }

func (db *database) Watch(context.Context, func()) error { return errors.ErrUnsupported }
